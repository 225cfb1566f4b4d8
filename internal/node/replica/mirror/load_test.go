package mirror

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// pairAt returns a batch of two records.
func pairAt(t *testing.T, base int64) record.Batch {
	records := record.NewBuilder(record.BuilderOptions{})
	records.Append(1, nil, []byte("a"))
	records.Append(1, nil, []byte("b"))
	batch, err := records.Build()
	if err != nil {
		t.Fatal(err)
	}
	batch.SetBaseOffset(base)
	return batch
}

func TestLoadsThatAreRepeatedOrOutOfOrderAppendEachBatchOnce(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var loads []mirroring.Load
		var want, got []int64
		start := random.Int64N(3)
		var end int64
		for range 6 {
			load := mirroring.Load{Start: start, After: end}
			for range 1 + random.IntN(3) {
				base := max(end, start) + random.Int64N(3)
				load.Batches = append(load.Batches, pairAt(t, base)...)
				want = append(want, base)
				end = base + 2
			}
			loads = append(loads, load)
		}
		l := Local{State: mirroring.Stopped}
		for range 1000 {
			step, err := NextOfLoad(loads[random.IntN(len(loads))], l, 1)
			switch {
			case err != nil || step.Action == Nothing || !step.Fits(l):
			case step.Action == StartAgain:
				l.Start = step.Start
				l.End = step.Start
			default: // the log takes only the first batch
				got = append(got, record.Batch(step.Batches).BaseOffset())
				l.End = record.Batch(step.Batches).NextOffset()
			}
		}
		if !slices.Equal(got, want) || l.Start != start {
			t.Fatalf("seed %d: the log has %v from %d on, want %v from %d on", seed, got, l.Start, want, start)
		}
	}
}

func TestALoadNeverRemovesRecordsOrAppendsDamage(t *testing.T) {
	flipped := pairAt(t, 4)
	flipped[len(flipped)-1] ^= 1
	for name, load := range map[string]mirroring.Load{
		"a later start":         {Start: 9},
		"a batch over the end":  {Batches: pairAt(t, 3)},
		"a flipped bit":         {Batches: flipped},
		"a batch that is cut":   {Batches: pairAt(t, 4)[:30]},
		"offsets that go back":  {Batches: slices.Concat(pairAt(t, 6), pairAt(t, 0))},
		"an offset without end": {Batches: pairAt(t, maxLoadedOffset)},
	} {
		if step, err := NextOfLoad(load, Local{State: mirroring.Stopped, End: 4}, 1); err == nil {
			t.Errorf("%s: %+v", name, step)
		}
	}
}
