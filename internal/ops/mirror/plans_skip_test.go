package mirror

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

func TestASkipIsBlockedUnlessItCanShowAllThatItDrops(t *testing.T) {
	gone := &mirroring.Report{Hold: mirroring.Gone, Link: mirroring.LinkUp, End: 5, HoldNumber: 3}
	well, silent := &mirroring.Report{Link: mirroring.LinkUp}, &mirroring.Report{Link: mirroring.LinkSilent}
	for _, c := range []struct {
		state         mirroring.State
		first, second *mirroring.Report
		blocked       bool
	}{
		{mirroring.Following, gone, well, false},
		{mirroring.Following, gone, silent, true},
		{mirroring.Following, well, well, true},
		{mirroring.Stopped, gone, well, true},
	} {
		topic := Topic{Name: "t", Mirror: mirroring.Settings{Source: "old", State: c.state}, Partitions: []Partition{{Report: c.first}, {Report: c.second}}}
		if plan := PlanSkip(nil, topic); (plan.Blocked != "") != c.blocked {
			t.Errorf("%s with %+v and %+v: blocked by %q", c.state, c.first, c.second, plan.Blocked)
		}
	}
}
