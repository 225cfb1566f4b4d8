package sorted

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// pair is a map and a set with the same keys, and what they must hold.
type pair struct {
	byKey Map[int, int]
	keys  Set[int]
	want  map[int]int
}

func TestACopyAndItsOriginalChangeApart(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		changing := []pair{{NewMap[int, int](), NewSet(cmp.Less[int]), map[int]int{}}}
		var frozen []pair
		for step := range 100 {
			i := rapid.IntRange(0, len(changing)-1).Draw(t, "pair")
			p := changing[i]
			key := rapid.IntRange(0, 20).Draw(t, "key")
			switch rapid.SampledFrom([]string{"set", "set", "set", "delete", "copy", "fork"}).Draw(t, "step") {
			case "set":
				p.byKey.Set(key, step)
				p.keys.Set(key)
				p.want[key] = step
			case "delete":
				p.byKey.Delete(key)
				p.keys.Delete(key)
				delete(p.want, key)
			case "copy":
				changing = append(changing, pair{p.byKey.Copy(), p.keys.Copy(), maps.Clone(p.want)})
			case "fork":
				frozen = append(frozen, p)
				changing[i] = pair{p.byKey.Fork(), p.keys.Fork(), maps.Clone(p.want)}
			}
		}
		for _, p := range slices.Concat(changing, frozen) {
			if got := maps.Collect(p.byKey.Scan); !maps.Equal(got, p.want) {
				t.Fatalf("the map has %v, want %v", got, p.want)
			}
			if got, want := slices.Collect(p.keys.Scan), slices.Sorted(maps.Keys(p.want)); !slices.Equal(got, want) {
				t.Fatalf("the set has %v, want %v", got, want)
			}
		}
	})
}
