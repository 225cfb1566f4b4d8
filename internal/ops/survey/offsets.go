package survey

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/types"
)

// Offsets contains the commits of a group and the bounds of the logs. They cannot be read
// at the same moment, and a change in between must not look like a problem. So
// ReadOffsets reads the commits before the log ends. If a commit then seems to be below
// the log start, it reads both again.
type Offsets struct {
	Committed kadm.OffsetResponses
	// Since is the time since which each offset has been the committed one, in Unix
	// milliseconds by the clock of the coordinator. Only Tidemark reports it.
	Since   map[string]map[int32]int64
	Logs    *logbounds.Bounds
	LogsErr error // set if no bounds could be read
}

// ReadOffsets reads the offsets of a group. It also reads the logs of the assigned
// topics. A group that does not exist has no commits.
func ReadOffsets(ctx context.Context, cl *kgo.Client, group string, assigned []string) (Offsets, error) {
	var o Offsets
	if err := o.read(ctx, cl, group, assigned); err != nil || !o.expired() {
		return o, err
	}
	// A commit below a log start that was read after it may be harmless: Kafka Streams
	// commits and then deletes the records up to that offset. Read again. Only a commit
	// that is still below the old log start has expired.
	starts := o.Logs.LogStart
	err := o.read(ctx, cl, group, assigned)
	if o.LogsErr == nil {
		for topic, partitions := range starts {
			for partition, start := range partitions {
				if start.Err == nil && o.Logs.LogStart[topic] != nil {
					o.Logs.LogStart[topic][partition] = start
				}
			}
		}
	}
	return o, err
}

// read reads the commits first and then the log ends. In this order the end cannot be
// below the commit (kafka_exporter#76).
func (o *Offsets) read(ctx context.Context, cl *kgo.Client, group string, assigned []string) error {
	var err error
	if err = o.fetch(ctx, cl, group); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	topics := map[string]bool{}
	for _, topic := range assigned {
		topics[topic] = true
	}
	o.Committed.Each(func(c kadm.OffsetResponse) { topics[c.Topic] = true })
	names := make([]string, 0, len(topics))
	for topic := range topics {
		names = append(names, topic)
	}
	if o.Logs = (&logbounds.Bounds{}); len(names) > 0 {
		o.Logs, o.LogsErr = logbounds.Read(ctx, cl, names...)
	}
	return nil
}

// fetch reads the commits.
func (o *Offsets) fetch(ctx context.Context, cl *kgo.Client, group string) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	g.UnknownTags.Set(types.CommittedSinceTag, nil)
	req.Groups = append(req.Groups, g)
	resp, err := req.RequestWith(ctx, cl)
	if err == nil && len(resp.Groups) != 1 { // before Kafka 3.0 there is one group in a request
		o.Committed, err = kadm.NewClient(cl).FetchOffsets(ctx, group)
		return err
	}
	if err != nil {
		return err
	}
	o.Committed, o.Since = kadm.OffsetResponses{}, map[string]map[int32]int64{}
	for _, t := range resp.Groups[0].Topics {
		since := map[int32]int64{}
		for _, p := range t.Partitions {
			c := kadm.OffsetResponse{Err: kerr.ErrorForCode(p.ErrorCode)}
			c.Topic, c.TopicID, c.Partition, c.At, c.LeaderEpoch = t.Topic, t.TopicID, p.Partition, p.Offset, p.LeaderEpoch
			if p.Metadata != nil {
				c.Metadata = *p.Metadata
			}
			o.Committed.Add(c)
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == types.CommittedSinceTag && len(value) == 8 {
					since[p.Partition] = int64(binary.BigEndian.Uint64(value))
				}
			})
		}
		o.Since[t.Topic] = since
	}
	return kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}

// expired reports whether a commit is below the log start.
func (o *Offsets) expired() bool {
	found := false
	o.Committed.Each(func(c kadm.OffsetResponse) {
		start, ok := o.Logs.LogStart.Lookup(c.Topic, c.Partition)
		found = found || ok && start.Err == nil && c.Err == nil && c.At >= 0 && c.At < start.Offset
	})
	return found
}

// bounds copies the log start, high watermark and last stable offset into the readings.
func (o *Offsets) bounds(readings map[string]map[int32]*line.Reading) {
	for _, list := range []struct {
		name   string
		listed kadm.ListedOffsets
		field  func(*line.Reading) *boundary.Offset
	}{
		{"log start", o.Logs.LogStart, func(r *line.Reading) *boundary.Offset { return &r.LogStart }},
		{"last stable offset", o.Logs.LastStable, func(r *line.Reading) *boundary.Offset { return &r.LastStable }},
		{"high watermark", o.Logs.HighWatermark, func(r *line.Reading) *boundary.Offset { return &r.HighWatermark }},
	} {
		for topic, partitions := range readings {
			for partition, r := range partitions {
				at, failed := o.Logs.Find(list.listed, topic, partition)
				switch cause := cmp.Or(o.LogsErr, failed); {
				case cause == nil:
					*list.field(r) = boundary.At(at.Offset)
				case errors.Is(cause, kerr.LeaderNotAvailable): // its text promises an election, which may never come
					r.Problems = slices.Compact(append(r.Problems, "the partition has no leader"))
				default:
					r.Problems = append(r.Problems, list.name+": "+cause.Error())
				}
			}
		}
	}
}
