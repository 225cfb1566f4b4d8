package admin

import (
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

func TestALossWaitsForACoordinatorThatMovesButNotForEver(t *testing.T) {
	for name, c := range map[string]struct {
		cause                   cover.Cause
		badReadings, wantGroups int
	}{
		"it moves":             {cover.NotRead, 3, 2},
		"it has no leader":     {cover.NoLeader, 1000, 1},
		"the user may not ask": {cover.Permission, 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			readings := 0
			groups, unseen := awaitAllGroups(t.Context(), func() ([]cluster.Group, cover.Gaps) {
				readings++
				if readings <= c.badReadings {
					return make([]cluster.Group, 1), cover.Gaps{{Cause: c.cause}}
				}
				return make([]cluster.Group, 2), nil
			})
			if len(groups) != c.wantGroups || len(unseen) != 2-c.wantGroups {
				t.Errorf("%s: %d groups and %d gaps", name, len(groups), len(unseen))
			}
		})
	}
}
