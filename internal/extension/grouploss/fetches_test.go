package grouploss

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
)

// A broker that has restarted since may have sent anything below offset 110. Only a jump after that proves a gap.
func TestANeighborWithTheSameClientIDProvesNoGap(t *testing.T) {
	before := readerreport.Run{From: 101, To: 109, BeganMs: 2000, LastMs: 2000}
	stillOpen := before
	stillOpen.Open = true
	earlier := readerreport.Run{From: 110, To: 110, BeganMs: 1100, LastMs: 1100, Open: true}
	further := readerreport.Run{From: 120, To: 126, BeganMs: 1100, LastMs: 1100, Open: true}
	later := readerreport.Run{From: 110, To: 126, BeganMs: 3000, LastMs: 4000, Open: true}
	for name, c := range map[string]struct {
		runs   []readerreport.Run
		proven bool
	}{
		"one consumer jumps":                  {[]readerreport.Run{before, later}, true},
		"the group was already past the gap":  {[]readerreport.Run{before, earlier, later}, false},
		"the group was further ahead":         {[]readerreport.Run{before, further, later}, false},
		"the other consumer is still reading": {[]readerreport.Run{stillOpen, later}, false},
	} {
		f := fetches{known: true, Sent: readerreport.Sent{All: readerreport.Horizon{Offset: 110, SinceMs: 1000}}}
		for _, r := range c.runs {
			f.add(r)
		}
		if gaps := f.gaps(104, 126); len(gaps) != 1 || gaps[0].from != 109 || gaps[0].proven != c.proven {
			t.Errorf("%s: gaps %+v, want one from 109 with proven=%v", name, gaps, c.proven)
		}
	}
}
