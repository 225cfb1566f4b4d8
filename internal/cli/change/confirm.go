package change

import (
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

// harmOf says why a step needs confirmation, or returns "" for one that only waits, compares or copies.
func harmOf(p *staged.Plan, step staged.Name) string {
	switch {
	case step == staged.Stop && p.Fence, step == staged.Drain && p.Handover != nil && p.Handover.Fence:
		return "denies writes to the producers"
	case step == staged.Vote:
		return "removes the node from the voters, if it is one"
	case step == staged.Unregister:
		return "unregisters the node"
	case step != staged.Switch:
		return ""
	}
	return p.SwitchHarm()
}

// stepsToRun returns the steps that a run with these options goes through.
func (o runOptions) stepsToRun(c *change.Change) []staged.Name {
	if c.State.Over() {
		return nil
	}
	steps := staged.Steps(c.Plan.Kind)
	first := max(0, slices.Index(steps, c.State.Step))
	switch {
	case o.until != "":
		return steps[first:max(first, slices.Index(steps, staged.Name(o.until)))]
	case o.all:
		return steps[first:]
	}
	return steps[first : first+1]
}

// planOfRun describes one run. It is confirmed once, at its start, because a step may wait for hours.
func planOfRun(c *change.Change, steps []staged.Name) *admin.Plan {
	p := &admin.Plan{Title: "Run the " + c.Plan.Title(), Head: []string{"Step"}}
	for _, step := range steps {
		name := string(step)
		if c.Plan.Handover != nil {
			name = label(step)
		}
		p.Rows = append(p.Rows, []string{name})
		if harm := harmOf(&c.Plan, step); harm != "" {
			p.Warnings = append(p.Warnings, "The "+string(step)+" step "+harm+".")
		}
	}
	p.Harmless = len(p.Warnings) == 0
	return p
}

const earlyAbort = "The abort lifts the write fence early: a running producer may not know the new partitions yet, which can " +
	"reorder the records of a key. Restart the producers."

func planOfAbort(c *change.Change, now time.Time) *admin.Plan {
	p := &admin.Plan{Title: "Abort the " + c.Plan.Title(), Notes: []string{undoSentence(c)}}
	if c.GuardsOrder(now) {
		p.Warnings = append(p.Warnings, earlyAbort)
	}
	if harm := c.Plan.Kind.Rules().AbortHarm; harm != "" && c.State.Switched {
		p.Warnings = append(p.Warnings, "The abort "+harm+".")
	}
	p.Harmless = len(p.Warnings) == 0
	return p
}
