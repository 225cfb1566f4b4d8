package sharestate

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A leader repeats a write until it is answered, and the first attempts may still be on their way.
func TestQueueTrap03_LateCopiesOfWritesChangeNothing(t *testing.T) {
	one := func(offset int64, state recordschema.DeliveryState, deliveries int16) []batch {
		return []batch{{First: offset, Last: offset, State: state, Deliveries: deliveries}}
	}
	writes := []Change{
		{Batches: one(3, recordschema.Available, 1)},
		{Batches: one(1, recordschema.Acknowledged, 1), Finished: 1},
		{Start: 2},
		{Start: 2, Batches: one(3, recordschema.Available, 2)},
		{Start: 2, Batches: one(3, recordschema.Acknowledged, 3), Finished: 1},
		{Start: 2, Batches: one(5, recordschema.Archived, 1), Finished: 2},
		{Start: 4, Finished: 1},
	}
	rapid.Check(t, func(t *rapid.T) {
		l, k := newLogged(t), types.QueueKey{Group: "g"}
		l.do(l.Initialize(now, k, 0, 0))
		for i, w := range writes {
			l.do(l.Write(now, k, w))
			want, _ := l.latest(k)
			for _, late := range rapid.SliceOfN(rapid.SampledFrom(writes[:i+1]), 0, 3).Draw(t, "late") {
				l.do(l.Write(now, k, late))
			}
			if got, _ := l.latest(k); got.StartOffset != w.Start || got.Finished != w.Finished || !slices.Equal(got.Batches, want.Batches) {
				t.Fatalf("after write %d the state goes from %+v to %+v", i, want, got)
			}
		}
	})
}
