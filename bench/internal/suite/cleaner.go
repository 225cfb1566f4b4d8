package suite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

// How much is written to the compacted topic. Nearly everything there is replaced soon, so
// the cleaner never gets to rest.
const (
	feedBytes = 10 << 20 // a second
	feedKeys  = 10_000
)

// cleaner measures produce latency at a fixed rate while a compacted topic beside it is
// cleaned. It is compared with the same load on a topic that is not compacted.
func (r *Run) cleaner() error {
	r.up()
	for range r.rounds("cleaner", r.o.Pairs) {
		for _, p := range r.running {
			if isCeiling(p) {
				continue
			}
			for _, policy := range []string{"delete", "compact"} {
				if r.over("cleaner on " + p.Name()) {
					return nil
				}
				if err := r.besideCleaner(p, policy); err != nil {
					r.fail(fmt.Sprintf("cleaner %s on %s", policy, p.Name()), err)
				}
			}
		}
	}
	return nil
}

func (r *Run) besideCleaner(p peer.Peer, policy string) error {
	fed, topic := r.topic(), r.topic()
	err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: 1}, load.Topic{Name: fed, Partitions: 1, Configs: map[string]string{
		"cleanup.policy": policy, "segment.bytes": "8388608", "min.cleanable.dirty.ratio": "0.01",
	}})
	if err != nil {
		return err
	}
	defer func() { _ = errors.Join(load.DeleteTopic(p.Addr(), topic), load.DeleteTopic(p.Addr(), fed)) }()
	ctx, cancel := context.WithCancel(context.Background())
	fail := make(chan error, 1)
	go func() {
		fail <- load.Feed(ctx, load.FeedOptions{
			Addr: p.Addr(), Topic: fed, PerSecond: feedBytes, Shape: load.Shape{RecordBytes: 100, BatchBytes: 64 << 10, Keys: feedKeys},
		})
	}()
	time.Sleep(2 * time.Second) // until there is something to clean
	long := 10 * time.Second
	if r.short() {
		long /= 2
	}
	defer r.profile(p, "cleaner "+policy)()
	lat, err := load.OpenLoop(load.OpenLoopOptions{
		Addr: p.Addr(), Topic: topic, RecordBytes: 100, PerSecond: 20_000, For: long, Skip: time.Second, InFlight: inFlight,
	})
	cancel()
	if err := errors.Join(err, <-fail); err != nil {
		return err
	}
	what := "20000 msg/s of 100 B beside a topic with cleanup.policy=" + policy
	for _, q := range report.Quantiles {
		r.add(report.Series{Row: "cleaner", Case: what, Metric: q, Unit: "ms", System: p.Name(), Less: true},
			lat.Produce.Quantile(quantiles[q]).Seconds()*1e3)
	}
	return nil
}
