package obstacle

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestMergeGivesOneRowForEachProblemAndLosesNothing(t *testing.T) {
	word := rapid.SampledFrom([]string{"a", "b", "c"})
	some := rapid.SliceOfN(word, 0, 3)
	one := rapid.Custom(func(t *rapid.T) Obstacle {
		return Obstacle{
			Level: rapid.SampledFrom(levels).Draw(t, "level"), Kind: word.Draw(t, "kind"), Problem: word.Draw(t, "problem"),
			Names: some.Draw(t, "names"), Commands: some.Draw(t, "commands"), Details: some.Draw(t, "details"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.SliceOf(one).Draw(t, "obstacles")
		merged := Merge(all)
		for _, o := range all {
			rows := slices.DeleteFunc(At(merged, o.Level), func(m Obstacle) bool { return m.Kind != o.Kind || m.Problem != o.Problem })
			if len(rows) != 1 {
				t.Fatalf("%+v has the rows %+v", o, rows)
			}
			for _, lists := range [][2][]string{{o.Names, rows[0].Names}, {o.Commands, rows[0].Commands}, {o.Details, rows[0].Details}} {
				if slices.ContainsFunc(lists[0], func(text string) bool { return !slices.Contains(lists[1], text) }) {
					t.Fatalf("%+v lacks a part of %+v", rows[0], o)
				}
			}
		}
		if !slices.IsSortedFunc(merged, func(a, b Obstacle) int { return slices.Index(levels, a.Level) - slices.Index(levels, b.Level) }) {
			t.Fatalf("the levels are out of order: %+v", merged)
		}
	})
}
