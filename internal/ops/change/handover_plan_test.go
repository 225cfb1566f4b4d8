package change

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/back"
)

func TestARollbackDoesNotTakeAnUntoldRightForGranted(t *testing.T) {
	tools := connect(t, "a")
	tools.Source = tools.Cluster
	p := &staged.Plan{Handover: &staged.Handover{Mirror: "old", Topics: []back.Topic{{Name: "orders"}, {Name: "payments"}}}}
	gaps, err := newHandover(p, &staged.State{}, tools).mayWrite(t.Context())
	must(t, err)
	if !slices.EqualFunc(gaps, []string{"at the source, the rights on topic payments"}, func(g cover.Gap, what string) bool { return g.What == what }) {
		t.Errorf("the gaps are %v, want only the rights on payments, which the broker does not know", gaps)
	}
}
