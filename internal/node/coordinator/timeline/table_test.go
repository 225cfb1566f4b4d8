package timeline

import (
	"cmp"
	"maps"
	"testing"

	"pgregory.net/rapid"
)

func TestATableIsAMapWhoseMemoryFollowsItsContent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var compare func(int, int) int
		if rapid.Bool().Draw(t, "sorted") {
			compare = cmp.Compare[int]
		}
		var got table[int, int]
		want := map[int]int{}
		for round := range 10 {
			first := rapid.IntRange(0, maxSorted).Draw(t, "first")
			sets := rapid.Bool().Draw(t, "sets")
			for i := range rapid.IntRange(0, 2*maxSorted).Draw(t, "keys") {
				k := (first + i) * 37 % (2 * maxSorted)
				old, has := want[k]
				if v, found := got.get(compare, k); v != old || found != has {
					t.Fatalf("key %d has %d, %t", k, v, found)
				}
				if sets {
					got.set(compare, k, round)
					want[k] = round
				} else {
					got.remove(compare, k)
					delete(want, k)
				}
			}
			if !maps.Equal(maps.Collect(got.all), want) || got.size() != len(want) || cap(got.few)+got.peak > 8*len(want) {
				t.Fatalf("got %+v, want %v", got, want)
			}
		}
	})
}

func TestAListGrowsInSmallSteps(t *testing.T) {
	var got table[int, int]
	for k := range maxSorted {
		got.set(cmp.Compare[int], k, k)
		if cap(got.few) > got.size()*5/4 {
			t.Fatalf("%d entries have room for %d", got.size(), cap(got.few))
		}
	}
}
