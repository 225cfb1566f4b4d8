package staged

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Rollback returns topics to the cluster from which a cut-over has taken them.
const Rollback Kind = "rollback"

func rollbackRules() Rules {
	return Rules{
		Kind:      Rollback,
		Summary:   "back to that source, after a cutover",
		Subject:   OfTopic,
		Flags:     []string{"cutover", "mirror", "moved"},
		Direction: ToSource,
		steps: []step{
			{name: Stop, handover: (*Plan).closeAhead},
			{name: Drain, handover: (*Plan).drainedBack, hint: "stop the producers and the consumers"},
			{name: Switch, handover: (*Plan).returned},
			{name: Reconcile, handover: (*Plan).silentHere, hint: "start producers and consumers against the old cluster"},
		},
		undo:     says("nothing: producers and consumers come back here only by a new mirror and a new cutover"),
		title:    (*Plan).titleOfHandover,
		validate: (*Plan).validateHandover,
		advise:   (*Plan).adviseReturned,
	}
}

func (p *Plan) adviseReturned(s *State, _ string, _ time.Time) Advice {
	last := "the topics here still take writes: stop \"tidemark mirror back\", and delete them"
	again := "a running \"tidemark mirror run " + p.Handover.Mirror + "\" copies them again once they are deleted; " +
		"if you do not want that, first stop it, or take them out of its --topics"
	ids := "inbox rows and quarantined records from the time here name topic ids that " + p.Handover.Mirror + " does not know, so " +
		"\"lines --effects\" says UNKNOWN there, and \"quarantine redrive\" needs --to-new-topic; see docs/reference/moving.md"
	return Advice{Now: "producers and consumers belong " + p.inSource(), Notes: append(SayAgain(s.Handed.Again), last, again, ids)}
}

// leftInSource says what neither an abort nor a stop removes from the old cluster.
func (p *Plan) leftInSource() string {
	return "Any records and offsets already copied to " + p.Handover.Mirror + " stay there"
}

// AfterAbort says what an aborted change has left behind, or is "".
func (p *Plan) AfterAbort(s *State) string {
	if p.Kind.Rules().Direction == ToSource && s.hasRun() {
		return p.leftInSource()
	}
	return ""
}

// hasRun reports whether a rollback has begun its first step.
func (s *State) hasRun() bool { return s.Begun || s.Step != Stop }

// whole checks what groups would miss in the old cluster: records that retention has taken here, and those of other
// producers there, which a translated commit passes.
func (p *Plan) whole(s *State, r *HandoverReading) (Order, bool) {
	var gone, purged int64
	for _, l := range r.Logs {
		if l.Repartition && r.passedByAll(l) {
			purged += l.Back.Gone
		} else {
			gone += l.Back.Gone
		}
	}
	var losses []string
	if all := s.Handed.Gone + gone; all > 0 {
		losses = append(losses, fmt.Sprintf("GONE %d: retention has deleted records here before they went back", all))
	}
	if r.Late > 0 {
		losses = append(losses, fmt.Sprintf("LATE %d: %s has got records from other producers since the cut-over, first in %v, "+
			"which groups would pass unread", r.Late, p.Handover.Mirror, r.FirstLate))
	}
	if lost := s.Handed.Gone + gone + r.Late; !p.tolerated(s, lost) {
		return order(Halt, "%s; %s", strings.Join(losses, "; "), p.Allowed()).noting(HandoverState{Accepted: lost}), false
	}
	if gone > 0 {
		return order(Waits, "GONE %d is passed", gone).by(PassGone).noting(HandoverState{Gone: gone}), false
	}
	if purged > 0 {
		return order(Waits, "Kafka Streams has finished and deleted %s, which need not go back", words.Of(purged, "offset")).by(PassGone), false
	}
	return Order{}, true
}

// passedByAll reports whether some group reads a log, and none has a commit below its start.
func (r *HandoverReading) passedByAll(l Log) (passed bool) {
	for _, g := range r.Groups {
		for _, c := range g.Commits {
			if c.At == l.At && c.Offset < l.Start {
				return false
			}
			passed = passed || c.At == l.At
		}
	}
	return passed
}

// wentBack waits until at most some offsets of each log have not gone back.
func wentBack(r *HandoverReading, most int64) (Order, bool) {
	for _, l := range r.Logs {
		if left := l.End - l.Back.Next; left > most {
			return order(Waits, "%v has %s that must go back", l.At, words.Of(left, "offset")), false
		}
	}
	return Order{}, true
}

// closeOffsets is how far a partition of the old cluster may be behind when the producers are told to stop.
const closeOffsets = 10_000

// closeAhead waits until most records have gone back and are compared, so that producers stand still only briefly.
func (p *Plan) closeAhead(s *State, r *HandoverReading) Order {
	behind, isClose := wentBack(r, closeOffsets)
	if o, ok := p.whole(s, r); !ok {
		// Kafka Streams still runs, and may delete its finished records faster than readings follow each other. That is
		// no loss, so nothing is noted, and the drain passes the rest.
		purgedAgain := o.Action == PassGone && o.Handed == nil && s.LastAction == PassGone
		if !purgedAgain || !isClose {
			return o
		}
	}
	if !isClose {
		return behind
	}
	if o, ok := p.fitToStop(s, r); !ok {
		return o
	}
	return order(Holds, "%s", r.Proof.Text).noting(HandoverState{Proofs: r.Proof.Back})
}

// drainedBack waits until this cluster is silent, and the old one has all its records and commits.
func (p *Plan) drainedBack(s *State, r *HandoverReading) Order {
	if o, ok := p.whole(s, r); !ok {
		return o
	}
	if o, ok := p.silentIn("here", s, r); !ok {
		return o
	}
	if o, ok := wentBack(r, 0); !ok {
		return o
	}
	if o, ok := p.fitToTakeOver(p.inSource(), s, r); !ok {
		return o
	}
	if o, ok := p.stateWiped(s, r); !ok {
		return o
	}
	o := handedOver(p.Handover.Mirror+" has every committed record", r)
	o.Handed.Proofs = r.Proof.Back
	return o
}

// stateWiped stops once, when all instances of Kafka Streams have ended, if offsets have shifted. Each instance keeps
// on its disk up to which offset it has applied a changelog, and would skip the records that now lie below that.
func (p *Plan) stateWiped(s *State, r *HandoverReading) (Order, bool) {
	shifted := slices.IndexFunc(r.Logs, func(l Log) bool { return l.Back.Drifted })
	if !p.Handover.Streams || shifted < 0 || s.Handed.ToldToWipe {
		return Order{}, true
	}
	return order(Halt, "STREAMS STATE: %v has other offsets %s, so the local state of Kafka Streams is wrong there. Delete "+
		"the application's directory in the state.dir of every instance, also of those that do not run now, and then go on "+
		"with --resume", r.Logs[shifted].At, p.inSource()).noting(HandoverState{ToldToWipe: true}), false
}

// returned looks at both clusters for the last time, and lifts the fence.
func (p *Plan) returned(s *State, r *HandoverReading) Order {
	lift := order(Waits, "%s is opened to its producers", p.Handover.Mirror).by(LiftFence)
	switch {
	case s.Handed.Final && r.Fenced:
		return lift
	case s.Handed.Final:
		return order(Holds, "%s takes writes: start the producers and the consumers there", p.Handover.Mirror)
	}
	o := p.drainedBack(s, r) // again, since that step may be hours ago
	if o.Word != Holds {
		return o
	}
	o.Handed.Final = true
	return lift.noting(*o.Handed)
}

// silentHere watches this cluster for records that have come too late. They go back too, but not in their order.
func (p *Plan) silentHere(s *State, r *HandoverReading) Order {
	late := r.Grown(&s.Handed)
	if late > max(p.Loss, s.Handed.AcceptedHere) {
		return order(Halt, "LATE %d: this cluster has got records after the switch. They may follow newer ones in %s. "+
			"Stop their producer; --resume writes the rest back", late, p.Handover.Mirror).noting(HandoverState{AcceptedHere: late})
	}
	if o, ok := wentBack(r, 0); !ok {
		return o
	}
	text := r.Proof.Text + "; nothing was written late"
	if late > 0 {
		text = fmt.Sprintf("%s, also the %s that came late", r.Proof.Text, words.Of(late, "offset"))
	}
	return p.watchedSides("here", text, s, r)
}
