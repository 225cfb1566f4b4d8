package producerstate

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func drawEntry(t *rapid.T) Entry {
	long := func() int64 { return rapid.Int64().Draw(t, "long") }
	e := Entry{
		Epoch: int16(long()), CoordinatorEpoch: int32(long()), LastTimestampMs: long(), CurrentTxnFirstOffset: long(), appendedMs: long(),
		marked: lastMarker{offset: long(), serial: long(), commit: long() > 0, ownEpoch: long() > 0},
		count:  rapid.Int8Range(0, WindowBatches).Draw(t, "batches"),
	}
	for i := range e.count {
		e.batches[i] = BatchMeta{LastSequence: int32(long()), OffsetDelta: int32(long()), LastOffset: long(), TimestampMs: long()}
	}
	return e
}

func wantTable(t *rapid.T, got *table, want map[int64]Entry) {
	var inOrder []Entry
	for _, id := range slices.Sorted(maps.Keys(want)) {
		inOrder = append(inOrder, want[id])
		for _, asked := range []int64{id, id + 1} {
			wanted, exists := want[asked]
			if e, found := got.get(asked); found != exists || e != wanted {
				t.Fatalf("producer %d is %+v, want %+v", asked, e, wanted)
			}
		}
	}
	if got.count != len(want) || !slices.Equal(slices.Collect(got.all), inOrder) {
		t.Fatalf("the table counts %d, and has %+v, want %+v", got.count, slices.Collect(got.all), inOrder)
	}
}

func TestATableAndItsCloneEqualMaps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var got, gotClone table
		want, wantClone := map[int64]Entry{}, map[int64]Entry{}
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				e := drawEntry(t)
				for _, id := range rapid.SliceOfN(rapid.Int64(), 10, 30).Draw(t, "ids") {
					e.ProducerID = id
					got.set(&e)
					want[id] = e
				}
			},
			"delete": func(t *rapid.T) {
				divisor := rapid.Int64Range(1, 9).Draw(t, "divisor")
				got.deleteFunc(func(e Entry) bool { return e.ProducerID%(10-divisor) == 0 })
				maps.DeleteFunc(want, func(id int64, _ Entry) bool { return id%(10-divisor) == 0 })
			},
			"clone": func(*rapid.T) { gotClone, wantClone = got.clone(), maps.Clone(want) },
			"": func(t *rapid.T) {
				wantTable(t, &got, want)
				wantTable(t, &gotClone, wantClone)
			},
		})
	})
}
