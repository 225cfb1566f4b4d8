package lateness

import (
	"testing"

	"pgregory.net/rapid"
)

func TestPeakRemembersOneWindowAndForgetsAfterTwo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p Peak
		var notes [][2]int64
		nowMs := int64(0)
		for range 30 {
			nowMs += rapid.Int64Range(0, 3*windowMs).Draw(t, "step")
			lateMs := rapid.Int64Range(-10, 2*outageMs).Draw(t, "late")
			if p.NoteOwn(nowMs, lateMs); lateMs < outageMs {
				notes = append(notes, [2]int64{nowMs, lateMs})
			}
			worstWithin := func(ms int64) (worst int64) {
				for _, n := range notes {
					if nowMs-n[0] <= ms {
						worst = max(worst, n[1])
					}
				}
				return worst
			}
			if got, least, most := p.Ms(nowMs), worstWithin(windowMs), worstWithin(2*windowMs); got < least || got > most {
				t.Fatalf("the peak is %d ms, want %d to %d", got, least, most)
			}
		}
	})
}
