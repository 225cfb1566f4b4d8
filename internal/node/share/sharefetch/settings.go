package sharefetch

import (
	"context"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
)

// settings are those of a group in one image. They never change.
type settings struct {
	im            *image.Image
	queue         sharepartition.Config
	readCommitted bool
	// reset is share.auto.offset.reset.
	reset       string
	letterTopic string
	copyLetters bool
	// letterReader is errors.deadletterqueue.set.by, and letterWriter errors.deadletterqueue.topic.set.by.
	letterReader, letterWriter string
}

func (m *Manager) settingsOf(im *image.Image, group string) *settings {
	r := im.Configs.Group(m.opts.Node, group)
	return &settings{
		im: im, readCommitted: strings.TrimSpace(r.String("share.isolation.level")) == "read_committed",
		reset: strings.TrimSpace(r.String("share.auto.offset.reset")), copyLetters: r.Bool("errors.deadletterqueue.copy.record.enable"),
		letterTopic:  strings.TrimSpace(r.String("errors.deadletterqueue.topic.name")),
		letterReader: r.String("errors.deadletterqueue.set.by"), letterWriter: r.String("errors.deadletterqueue.topic.set.by"),
		queue: sharepartition.Config{
			LockMs: r.Long("share.record.lock.duration.ms"), DeliveryLimit: int16(r.Long("share.delivery.count.limit")),
			MaxLocks: r.Long("share.partition.max.record.locks"), BackoffMs: r.Long("share.redelivery.backoff.ms"),
			MayRenew: r.Bool("share.renew.acknowledge.enable"), StoreArchiving: im.Features.Level(image.FeatureShareVersion) >= 2,
		},
	}
}

// forTopic returns the settings of a queue. A group that reads its own dead letters writes no letters about
// them, which would never end.
func (s *settings) forTopic(name string) sharepartition.Config {
	c := s.queue
	c.DeadLetters = s.letterTopic != "" && s.letterTopic != name
	return c
}

// arrival is the moment at which a group first asks for a partition, with the ends of its log at that time.
type arrival struct {
	wallMs                          int64
	highWatermark, lastStableOffset int64
}

func arrivalAt(led replica.Led, wallMs int64) (arrival, error) {
	_, lastStableOffset, err := led.Bounds(true)
	if err != nil {
		return arrival{}, err
	}
	_, highWatermark, err := led.Bounds(false)
	return arrival{wallMs: wallMs, highWatermark: highWatermark, lastStableOffset: lastStableOffset}, err
}

// start returns where a group begins in a partition that it has never read. It may wait for tiered storage.
func (s *settings) start(ctx context.Context, led replica.Led, arrived arrival) (int64, error) {
	if ageMs, ok := config.ResetAgeMs(s.reset); ok {
		return led.OffsetAt(ctx, max(0, arrived.wallMs-ageMs))
	}
	logStart, _, err := led.Bounds(s.readCommitted)
	switch {
	case s.reset == "earliest":
		return logStart, err
	case s.readCommitted:
		return max(logStart, arrived.lastStableOffset), err
	}
	return max(logStart, arrived.highWatermark), err
}
