package replica

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The leader's own setting is strict. It says so only after the follower has the record.
func TestRelaxedFollowerFsyncsForAStrictLeader(t *testing.T) {
	l := newFakeLeader(t, vfs.NewMem())
	cfg := config.DefaultTopicConfig()
	cfg.Durability = config.Relaxed
	l.cfg["t"] = cfg
	l.addPartition(0, 2)
	l.next().answer(l.records(0))
	waiting := l.next()
	promise := recordschema.NewPartitionChange()
	promise.TopicID, promise.Fsynced = topicID(1), recordschema.FsyncedSet
	l.apply(promise)
	l.apply(&recordschema.ConfigRecord{ResourceType: 2, ResourceName: "t", Name: "retention.ms", Value: new("-1")})
	waiting.answer()

	second := l.records(0)
	record.Batch(second.RecordBatches).SetBaseOffset(1)
	l.awaitDurable(1).answer(second)
	l.awaitDurable(2)
}

func TestLacksRecords(t *testing.T) {
	batch := func(first, last int64, values ...string) []byte {
		b := record.Batch(batchOf(t, 1, values...))
		b.SetBaseOffset(first)
		b[26] = byte(last - first) // the lowest byte of the last offset's delta
		return b
	}
	whole := slices.Concat(batch(5, 6, "a", "b"), batch(7, 7, "c"))
	for name, tc := range map[string]struct {
		batches []byte
		want    bool
	}{
		"no batch":                 {nil, false},
		"whole batches":            {whole, false},
		"an answer that is cut":    {whole[:len(whole)-3], false},
		"a hole before the first":  {batch(6, 6, "b"), true},
		"a hole between two":       {slices.Concat(batch(5, 5, "a"), batch(7, 7, "c")), true},
		"a batch that lost a part": {slices.Concat(whole, batch(8, 9, "d")), true},
	} {
		if got := lacksRecords(tc.batches, 5); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
