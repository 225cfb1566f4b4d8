package staged

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
)

// Event is what happened to a step.
type Event string

// Events.
const (
	Begun   Event = "begun"
	Acting  Event = "acting"  // the tool is about to change the cluster
	Done    Event = "done"    // the condition of the step holds
	Stopped Event = "stopped" // a stop condition
	Resumed Event = "resumed" // somebody decided to go on
	Aborted Event = "aborted"
)

// Entry is a line of the journal.
type Entry struct {
	AtMs  int64  `json:"at_ms"`
	Step  Name   `json:"step"`
	Event Event  `json:"event"`
	Note  string `json:"note,omitempty"`
	Facts
}

// Facts are what a step has found out, and later steps need.
type Facts struct {
	// Barrier has the log ends when the senders had stopped. The consumers must finish
	// everything below.
	Barrier []boundary.Point `json:"barrier,omitempty"`
	// Reached says how far the partitions without a leader are known to have been committed,
	// and Predicted how many of those records an election will lose.
	Reached   []boundary.Point `json:"reached,omitempty"`
	Predicted Offset           `json:"predicted_loss,omitzero"`
	// AtLeast is true if Predicted is only a lower bound.
	AtLeast bool `json:"predicted_at_least,omitempty"`
	// Ends has the log ends at the switch.
	Ends []boundary.Point `json:"ends,omitempty"`
	// Old has the settings before the switch, and nil for those that the topic inherited.
	Old map[string]*string `json:"old_settings,omitempty"`
}

// State says where a change is. Only Replay changes it.
type State struct {
	Step      Name // the present step, "" when all are done
	Begun     bool // the present step has begun
	Switched  bool // the cluster was changed, or may have been
	Stopped   string
	Aborted   bool
	SinceMs   int64 // when the present step began
	Barrier   boundary.Boundary
	Predicted Offset
	AtLeast   bool
	Reached   []boundary.Point
	Ends      []boundary.Point
	Old       map[string]*string
	// SwitchedAtMs is when the step Switch was done, 0 until then.
	SwitchedAtMs int64
}

// NewState returns the state before the first step.
func NewState(k Kind) State { return State{Step: Steps(k)[0]} }

// Over reports whether there is nothing left to do.
func (s *State) Over() bool { return s.Aborted || s.Step == "" }

// Replay adds an entry to the state.
func (s *State) Replay(k Kind, e Entry) {
	if len(e.Barrier) > 0 {
		s.Barrier = boundary.Boundary{AtMs: e.AtMs, Points: e.Barrier}
	}
	if e.Predicted.Present() {
		s.Predicted, s.AtLeast, s.Reached = e.Predicted, e.AtLeast, e.Reached
	}
	if len(e.Ends) > 0 {
		s.Ends = e.Ends
	}
	if e.Old != nil {
		s.Old = e.Old
	}
	switch e.Event {
	case Begun:
		s.Begun, s.SinceMs = true, e.AtMs
	case Acting:
		s.Switched = true
	case Stopped:
		s.Stopped = e.Note
	case Resumed:
		// The senders may have written while the change stood still. Before the switch, they
		// must stop again. After it, a new barrier would protect nothing.
		if len(s.Barrier.Points) > 0 && !s.Switched {
			s.Step, s.Begun = Stop, false
		}
		s.Stopped, s.Barrier = "", boundary.Boundary{}
	case Aborted:
		s.Aborted = true
	case Done:
		if e.Step == Switch {
			s.SwitchedAtMs = e.AtMs
		}
		steps := Steps(k)
		s.Step, s.Begun = "", false
		if i := slices.Index(steps, e.Step); i+1 < len(steps) {
			s.Step = steps[i+1]
		}
	}
}
