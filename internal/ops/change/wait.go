package change

import (
	"context"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// wait paces the readings of a step, and knows when it has waited too long.
type wait struct {
	t    Tools
	step staged.Name
	last staged.Decision
	// seen is when the step last had all that it needs to decide.
	began, seen time.Time
}

func newWait(t Tools, step staged.Name) *wait {
	return &wait{t: t, step: step, began: time.Now(), seen: time.Now()}
}

// tell takes the newest decision.
func (w *wait) tell(d staged.Decision) {
	if d.Text != w.last.Text && w.t.Say != nil {
		w.t.Say(w.step, d)
	}
	if w.last = d; d.Word != staged.Open {
		w.seen = time.Now()
	}
}

// goesOn pauses until the next reading, unless the step gives up.
func (w *wait) goesOn(ctx context.Context, m *mover) bool {
	t := w.t
	if t.WhileMoving && m.progressAt.After(w.began) {
		w.began = m.progressAt
	}
	t.Every = m.every()
	blind := t.Patience > 0 && (time.Since(w.seen) >= t.Patience || slices.ContainsFunc(w.last.Gaps, lasting))
	return !blind && (t.Wait == 0 || time.Since(w.began) < t.Wait) && t.pause(ctx)
}

// lasting reports whether waiting cannot close a gap.
func lasting(g cover.Gap) bool {
	return slices.Contains([]cover.Cause{cover.Permission, cover.Unused, cover.NoID, cover.Removed}, g.Cause)
}
