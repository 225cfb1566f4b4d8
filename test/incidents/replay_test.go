package incidents

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// compacted has a cache stand at offset 10 of a compacted topic, deletes three of its keys, and
// writes until the cleaner has removed the record at an offset.
func compacted(s *site, keepDeletes string, until int64) (group, topic string) {
	group, topic = s.name("cache"), s.topic("t", 1, "cleanup.policy=compact", "delete.retention.ms="+keepDeletes,
		"segment.ms=100", "min.cleanable.dirty.ratio=0.01", "max.compaction.lag.ms=200")
	s.send(topic, ids("k", 10))
	s.consume(group, topic, 10)
	s.send(topic, ids("k", 3), func(r *kgo.Record) { r.Value = nil })
	filler := s.client()
	s.await("the cleaner", func() bool {
		s.sendWith(filler, topic, []string{"filler"})
		return s.firstFrom(topic, until) > until
	})
	return group, topic
}

// firstFrom returns the offset of the first record of partition 0 at or after an offset.
func (s *site) firstFrom(topic string, offset int64) int64 {
	s.t.Helper()
	cl := s.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}), kgo.FetchMaxWait(100*time.Millisecond))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for {
		if records := cl.PollRecords(ctx, 1).Records(); len(records) > 0 {
			return records[0].Offset
		}
		s.must(ctx.Err())
	}
}

func TestPositionSavedAfterItsDeletesAreGoneMissesThem(t *testing.T) {
	onOne(t, func(s *site) {
		group, topic := compacted(s, "3000", 10)
		s.tm("offsets %s --save position --group %s", topic, group).wants(0)
		s.both("offsets %s --from position", topic).wants(2, "DELETES MISSING")
	})
}

func TestPositionWhoseDeletesAreKeptRestoresAState(t *testing.T) {
	onOne(t, func(s *site) {
		group, topic := compacted(s, "3600000", 0)
		s.tm("offsets %s --save position --group %s", topic, group).wants(0)
		s.both("offsets %s --from position", topic).wants(0, "LATEST ONLY")
	})
}
