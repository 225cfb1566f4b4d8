package staged

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
)

func TestHiddenTopicsHoldUpOnlyWhatTheyCouldChange(t *testing.T) {
	hidden := cover.Gaps{{Cause: cover.Permission, What: "topics" + cover.Undescribed}}
	r := &Reading{Deletable: 5, DependentGaps: hidden, Dependents: dependents.Set{UnlistedTopics: hidden}}
	if _, gaps := plan(Retention).dependentsAtRisk(r); len(gaps) > 0 {
		t.Errorf("a shorter retention waits for %v", gaps)
	}
	p := plan(Partitions)
	held := func() bool {
		gaps, err := p.canGrow(r)
		return err != nil || len(gaps) > 0
	}
	if !held() {
		t.Error("partitions are added although a changelog may be hidden")
	}
	p.Groups = []string{"count"}
	r.Dependents.Applications = []dependents.Application{{Group: "count", Role: dependents.Input}}
	if held() {
		t.Error("a named application without state holds the change up")
	}
	r.Dependents.Applications[0].Unseen = hidden
	if !held() {
		t.Error("partitions are added under a named application whose state may be hidden")
	}
}
