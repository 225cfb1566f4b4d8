package mirror

import "testing"

func TestALeaderReportsWhereItWentOnWithoutAComparison(t *testing.T) {
	for interrupted, want := range map[bool]int64{false: 0, true: 5} {
		p := copied(2, 3)
		p.source.start = p.source.end
		if interrupted {
			p.Interrupted()
		}
		p.settle()
		p.source.write(1, "later")
		p.settle()
		if r := p.report(); r.UncomparedBelow != want || p.copy.end != 6 {
			t.Errorf("interrupted=%v: the copy ends at %d, and is uncompared below %d", interrupted, p.copy.end, r.UncomparedBelow)
		}
	}
}
