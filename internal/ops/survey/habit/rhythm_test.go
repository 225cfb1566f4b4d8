package habit

import (
	"testing"

	"pgregory.net/rapid"
)

// TestARhythmNeverGrowsAndNeedsThreePauses lets a consumer pause for random times.
func TestARhythmNeverGrowsAndNeedsThreePauses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var r Rhythm
		var s Sample
		var inARow int
		for _, steps := range rapid.SliceOfN(rapid.SampledFrom([]int{1, 2, 10, 30, 300}), 1, 30).Draw(t, "pauses") {
			before := r.Every()
			s.Upset = rapid.IntRange(0, 4).Draw(t, "upset") == 4
			inARow++
			if s.Upset || steps < 10 {
				inARow = 0
			}
			for i := range steps {
				s.Ms += 10_000
				s.End += 100
				if i == steps-1 {
					s.Committed = s.End
				}
				r.Add(s)
			}
			now := r.Every()
			learned := now != before && now > 0
			if Best(now, before) != now || now > maxEveryMs || learned && inARow < enoughPauses {
				t.Fatalf("%d became %d after %d calm pauses", before, now, inARow)
			}
		}
	})
}
