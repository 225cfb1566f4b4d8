package staged

import (
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Cutover promotes mirrors while their source runs, and loses nothing.
const Cutover Kind = "cutover"

// closeMs is how far the copy may be behind when producers begin to wait for it.
const closeMs = 5000

// drainHint names KafkaJS also if no group looks like it, because no request tells the library of a producer.
const drainHint = "restart the producers against this cluster, and stop the consumers. Stop also each producer that cannot " +
	"wait for the switch: KafkaJS gives up after about ten seconds"

func cutoverRules() Rules {
	return Rules{
		Kind:      Cutover,
		Summary:   "from the source of a mirror to this cluster",
		Subject:   OfTopic,
		Flags:     []string{"mirror", "fence", "moved"},
		Direction: FromSource,
		steps: []step{
			{name: Stop, handover: (*Plan).closeBehind},
			{name: Drain, handover: (*Plan).sourceDrained, hint: drainHint},
			{name: Switch, handover: (*Plan).promoted},
			{name: Reconcile, handover: (*Plan).sourceSilent, hint: "start the consumers against this cluster"},
		},
		undo: says("nothing: the promotion is final. To return to the source, use \"tidemark mirror back\" and " +
			"the change rollback"),
		title:    (*Plan).titleOfHandover,
		validate: (*Plan).validateHandover,
		advise:   (*Plan).adviseWayBack,
	}
}

func (p *Plan) adviseWayBack(s *State, dir string, _ time.Time) Advice {
	keep := fmt.Sprintf("\"tidemark mirror back %s\" keeps %s up to date, for a rollback", words.Shell(dir), p.Handover.Mirror)
	return Advice{Now: "producers and consumers belong here", Notes: append(SayAgain(s.Handed.Again), keep)}
}

func (p *Plan) inSource() string { return "in " + p.Handover.Mirror }

// copies reports whether some leader obeys one of the states.
func (r *HandoverReading) copies(states ...mirroring.State) bool {
	return slices.ContainsFunc(r.Logs, func(l Log) bool { return l.Copy != nil && slices.Contains(states, l.Copy.State) })
}

// mirrored checks that every partition is still a mirror that is not held.
func (p *Plan) mirrored(r *HandoverReading) (Order, bool) {
	for _, l := range r.Logs {
		switch {
		case l.Copy == nil:
		case l.Copy.State == "":
			return order(Halt, "somebody else has promoted %s", l.At.Topic), false
		case l.Copy.Hold != "":
			return order(Halt, "%v is held as %s: see \"tidemark mirror status %s\"", l.At, l.Copy.HoldText(), p.Handover.Mirror), false
		}
	}
	for _, l := range r.Logs {
		if l.Copy == nil || l.Copy.State == mirroring.Starting {
			return order(Waits, "the first copy of %v has not ended: let \"tidemark mirror run %s\" run", l.At, p.Handover.Mirror), false
		}
	}
	return Order{}, true
}

// linked waits until every leader copies.
func linked(r *HandoverReading) (Order, bool) {
	for _, l := range r.Logs {
		switch {
		case l.Copy.Link != mirroring.LinkUp:
			return order(Waits, "%v is not copied: %s", l.At, l.Copy.Link), false
		case !l.Copy.Compared:
			return order(Waits, "the leader of %v has not compared its last batch yet", l.At), false
		}
	}
	return Order{}, true
}

// closeBehind lets producers wait here, once the copy is verified and nearly complete.
func (p *Plan) closeBehind(s *State, r *HandoverReading) Order {
	if o, ok := p.mirrored(r); !ok {
		return o
	}
	if r.copies(mirroring.Stopped) {
		return order(Halt, "somebody else has stopped the copy")
	}
	if s.Switched && !r.copies(mirroring.Following) {
		return order(Holds, "the copy is verified, and producers that come here wait for the switch")
	}
	if o, ok := linked(r); !ok {
		return o
	}
	for _, l := range r.Logs {
		if behind := l.End - l.Copy.HighWatermark; behind > 0 && (l.Copy.BehindMs == mirroring.Unknown || l.Copy.BehindMs > closeMs) {
			return order(Waits, "%v is %s behind", l.At, words.Of(behind, "record"))
		}
	}
	if r.Proof == nil {
		return order(Waits, "the copy is compared with %s", p.Handover.Mirror).by(Compare)
	}
	if o, ok := p.fitToStop(s, r); !ok {
		return o
	}
	return order(Waits, "%s", r.Proof.Text).by(SetSwitching)
}

// sourceDrained waits until the source is silent, and this cluster has all its records and commits.
func (p *Plan) sourceDrained(s *State, r *HandoverReading) Order {
	if o, ok := p.mirrored(r); !ok {
		return o
	}
	if len(r.Unfenced) > 0 {
		return order(Waits, "%s denies Write to its producers", p.Handover.Mirror).by(Fence).noting(HandoverState{Denials: r.Unfenced})
	}
	// The copy is stopped here only if the source has grown at the last moment.
	if r.copies(mirroring.Following, mirroring.Stopped) {
		return order(Waits, "the copy goes on, and producers wait").by(SetSwitching)
	}
	if o, ok := p.silentIn(p.inSource(), s, r); !ok {
		return o
	}
	if o, ok := linked(r); !ok {
		return o
	}
	return p.copied(s, r)
}

// copied waits until this cluster has the records and the commits of a source that is silent.
func (p *Plan) copied(s *State, r *HandoverReading) Order {
	for _, l := range r.Logs {
		if l.Copy.HighWatermark != l.End || l.Copy.End != l.End {
			return order(Waits, "%v ends at %d here, and at %d %s", l.At, l.Copy.HighWatermark, l.End, p.inSource())
		}
	}
	if o, ok := p.fitToTakeOver("here", s, r); !ok {
		return o
	}
	return handedOver("this cluster has every record", r)
}

// promoted ends the copy, looks at the source for the last time, and promotes the topics.
func (p *Plan) promoted(s *State, r *HandoverReading) Order {
	if s.Handed.Final { // a kill may have left some promoted, so nothing may hold up the others
		if r.copies(mirroring.States()...) {
			return order(Waits, "the topics are promoted").by(Promote)
		}
		return order(Holds, "this cluster takes writes: start the consumers here")
	}
	if !r.copies(mirroring.Stopped) || r.Grown(&s.Handed) > 0 {
		o := p.sourceDrained(s, r) // again, since that step may be hours ago
		if o.Word != Holds {
			return o
		}
		return order(Waits, "the copy is ended").by(SetStopped).noting(*o.Handed)
	}
	if o, ok := p.mirrored(r); !ok {
		return o
	}
	if r.copies(mirroring.Following, mirroring.Switching) {
		return order(Waits, "the copy is ended").by(SetStopped)
	}
	if o, ok := p.silentIn(p.inSource(), s, r); !ok {
		return o
	}
	o := p.copied(s, r)
	if o.Word != Holds {
		return o
	}
	o.Handed.Final = true
	return order(Waits, "the topics are promoted").by(Promote).noting(*o.Handed)
}

// sourceSilent verifies the tail of the copy, and watches the source for records that were not copied.
func (p *Plan) sourceSilent(s *State, r *HandoverReading) Order {
	if !p.tolerated(s, r.Late) {
		at := r.FirstLate
		return order(Halt, "LATE %d: %s has got records after the switch, which this cluster lacks, first in %v from offset %d on. "+
			"Stop their producer, and send them again here", r.Late, p.Handover.Mirror, at, s.Handed.end(at)).
			noting(HandoverState{Accepted: r.Late})
	}
	if r.Proof == nil {
		return order(Waits, "the last records are compared with %s", p.Handover.Mirror).by(Compare)
	}
	text := r.Proof.Text + "; nothing was written late"
	if r.Late > 0 {
		text = fmt.Sprintf("%s; %s came late, and only %s has them", r.Proof.Text, words.Of(r.Late, "record"), p.Handover.Mirror)
	}
	return p.watchedSides(p.inSource(), text, s, r)
}
