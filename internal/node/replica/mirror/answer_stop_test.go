package mirror

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

// A cut-over takes the end of a stopped mirror for final, so an answer that was under way must not be appended.
func TestAStepThatWasDecidedBeforeTheStopDoesNotFit(t *testing.T) {
	step := Step{Action: Append, End: 7}
	if !step.Fits(Local{State: mirroring.Following, End: 7}) {
		t.Error("the step does not fit the mirror for which it was decided")
	}
	if step.Fits(Local{State: mirroring.Stopped, End: 7}) {
		t.Error("the step fits a mirror that is stopped")
	}
}
