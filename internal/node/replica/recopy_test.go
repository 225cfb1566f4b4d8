package replica

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The leader does not know of its damage, as one of an older release.
func TestFollowerEmptiesItsLogOnlyIfNoLastCopyGoes(t *testing.T) {
	for name, tc := range map[string]struct {
		isDamaged  bool
		spareBytes int64
		goesOnAt   int64
		strays     int
	}{
		"an intact leader, and no room": {false, 0, 0, 0},
		"a damaged leader":              {true, 1 << 30, 0, 1},
		"a damaged leader, and no room": {true, 0, 1, 0},
	} {
		var nowMs atomic.Int64
		l := newFakeLeader(t, vfs.NewMem(), func(o *Options) {
			o.SpareBytes = func(string) int64 { return tc.spareBytes }
			o.SteadyMs = func() int64 { return steadyStartMs + nowMs.Load() }
		})
		l.addPartition(0, 2)
		l.next().answer(l.records(0))
		l.awaitDurable(1)
		away := recordschema.NewPartitionChange()
		away.TopicID, away.Leader, away.ISR = topicID(1), -1, []int32{2}
		l.apply(away)
		l.changeLeader(topicID(1), 0, 2)

		oldest, compacted := l.records(0), l.records(0)
		record.Batch(compacted.RecordBatches).SetBaseOffset(5)
		if tc.isDamaged {
			oldest.RecordBatches[record.HeaderSize] ^= 1
		}
		f := l.next()
		for fetches := 0; fetches < 3 && f.offset() == 1; fetches++ {
			f.answer(compacted)
			for f = l.next(); apis.HasTag(&f.UnknownTags, MendsTag); f = l.next() {
				nowMs.Add(time.Minute.Milliseconds())
				f.answer(oldest)
			}
		}
		if f.offset() != tc.goesOnAt || len(l.logs.Strays()) != tc.strays {
			t.Errorf("%s: it goes on at offset %d, with the strays %v", name, f.offset(), l.logs.Strays())
		}
	}
}
