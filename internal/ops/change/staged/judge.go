package staged

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Offset is a number that may be absent.
type Offset = boundary.Offset

// Word is the kind of a decision.
type Word string

// Decisions about a step.
const (
	Holds Word = "done"
	Waits Word = "waiting"
	Open  Word = "unknown" // a value is missing, so the step is paused
	Halt  Word = "stopped"
)

// Decision is the result of Judge.
type Decision struct {
	Word Word
	Text string
	// Gaps tell why the word is Open.
	Gaps  cover.Gaps
	Facts // for the journal

	cleared cover.Whole[Facts]
}

func is(w Word, format string, args ...any) Decision {
	return Decision{Word: w, Text: fmt.Sprintf(format, args...)}
}

// Judge decides about the present step of a change. In the step Switch, it only says whether
// the cluster shows the change. Ask Ready before making it.
func Judge(p *Plan, s *State, r *Reading) Decision {
	if d := p.safe(s, r); d.Word != Holds {
		return d
	}
	return p.seal(p.step(s, r), r)
}

func (p *Plan) step(s *State, r *Reading) Decision {
	switch s.Step {
	case Check:
		return p.check(r)
	case Publish:
		return p.publish(r)
	case Stop:
		return p.silent(r)
	case Drain:
		return p.drained(s, r)
	case Switch:
		return p.switched(r)
	}
	return p.reconciled(s, r)
}

// Ready decides whether the cluster may be changed now. It judges the step before the switch
// again, because that may be hours ago: by now, another replica may win an election.
func Ready(p *Plan, s *State, r *Reading) Decision {
	if d := p.safe(s, r); d.Word != Holds {
		return d
	}
	return p.seal(p.ready(s, r), r)
}

func (p *Plan) ready(s *State, r *Reading) Decision {
	grown := p.Kind == Partitions && len(r.Now.PartitionsOf(p.Topic)) == int(p.To)
	switch {
	case s.Switched && (grown || p.Kind != Partitions && p.switched(r).Word == Holds):
		return Decision{Word: Holds} // an earlier run was ended in the middle of the switch
	case p.Kind == Partitions:
		return p.growable(s, r)
	}
	d := p.check(r)
	if d.Word != Holds || s.Switched {
		return d
	}
	for _, at := range r.Now.PartitionsOf(p.Topic) {
		d.Ends = append(d.Ends, endOf(at))
	}
	topic := r.Now.Topic(p.Topic)
	for key := range p.Settings {
		value, ok := topic.Settings[key]
		if !ok {
			return unseen(key+" of "+p.Topic, "it was not read, so it could not be set back")
		}
		if d.Old == nil {
			d.Old = map[string]*string{}
		}
		if d.Old[key] = nil; !slices.Contains(topic.Inherited, key) {
			d.Old[key] = &value
		}
	}
	return d
}

// safe checks what must hold in every step.
func (p *Plan) safe(s *State, r *Reading) Decision {
	if why := p.stop(s, r); why != "" {
		return is(Halt, "%s", why)
	}
	if gaps := r.Now.GapsOfTopic(p.Topic); len(gaps) > 0 {
		return undecided(gaps)
	}
	if r.Now.Find(p.Topic, 0) == nil {
		return unseen("topic "+p.Topic, "it was not read, or was deleted")
	}
	if bad := p.Bad(r.Now); bad != "" && !p.cures(s) {
		return is(Waits, "%s", bad)
	}
	return Decision{Word: Holds}
}

// switched waits until the cluster shows the change, and every group reads all partitions.
func (p *Plan) switched(r *Reading) Decision {
	switch p.Kind {
	case Partitions:
		return p.grown(r)
	case Replicas:
		return p.moved(r)
	case Unclean:
		for _, at := range r.Now.PartitionsOf(p.Topic) {
			if at.Leader < 0 {
				return is(Waits, "%s/%d has no leader", at.Topic, at.Partition)
			}
		}
		return is(Holds, "every partition has a leader")
	}
	var notes []string
	for _, key := range slices.Sorted(maps.Keys(p.Settings)) {
		if now := r.Now.Topic(p.Topic).Settings[key]; now != p.Settings[key] {
			return is(Waits, "%s=%s, not yet %s", key, now, p.Settings[key])
		}
		notes = append(notes, fmt.Sprintf("%s is %s, and was %s", key, p.Settings[key], r.Before.Topic(p.Topic).Settings[key]))
	}
	return is(Holds, "%s", strings.Join(notes, "; "))
}

// check finds out what the change would lose.
func (p *Plan) check(r *Reading) Decision {
	switch p.Kind {
	case Unclean:
		return p.predict(r)
	case Replicas:
		return p.movable(r)
	case ISR:
		want, _ := strconv.Atoi(p.Settings[minISR])
		for _, at := range r.Now.PartitionsOf(p.Topic) {
			if len(at.ISR) < want {
				return is(Halt, "%s/%d has %d replicas in sync: with %s=%d it would refuse writes at once", at.Topic, at.Partition, len(at.ISR), minISR, want)
			}
		}
		return is(Holds, "every partition has enough replicas in sync")
	}
	return p.expiring(r)
}

// HasRecords reports whether a record was ever written to a topic.
func HasRecords(e *evidence.Evidence, topic string) bool {
	return slices.ContainsFunc(e.PartitionsOf(topic), func(at *evidence.Partition) bool {
		end, _ := at.HighWatermark.Get()
		return end > 0
	})
}

// publish waits until the new topic gets everything that the old one gets.
func (p *Plan) publish(r *Reading) Decision {
	for _, at := range r.Now.PartitionsOf(p.New) {
		if !at.HighWatermark.Present() {
			return unseen(at.Place().String(), "its end is not known")
		}
	}
	switch {
	case !HasRecords(r.Now, p.New):
		return is(Waits, "let the senders publish to %s and %s", p.Topic, p.New)
	case !r.Compared:
		return unseen("the events of "+p.New, "they were not compared with those of %s yet", p.Topic)
	case r.Missing > 0:
		return is(Waits, "%s lacks %s: publish them again", p.New, words.Of(r.Missing, "event"))
	}
	d := is(Holds, "%s has every event since it began", p.New)
	d.NewTopicID = r.Now.Topic(p.New).ID
	return d
}

// reconciled looks for what is missing after the change.
func (p *Plan) reconciled(s *State, r *Reading) Decision {
	gone, unread := p.cut(s, r)
	text := "nothing is missing"
	switch {
	case len(s.Reached) > 0 && (s.AtLeast || len(p.Sent) == 0): // a journal of 0.2.0 does not tell
		text = fmt.Sprintf("the logs lack at least %s, and no ledger tells how many more", words.Of(gone, "committed record"))
		if p.Loss != AnyLoss {
			unread = append(unread, cover.Gap{Cause: cover.Unused, What: "what the election has lost", Why: text})
		}
	case s.Predicted.Present():
		text = fmt.Sprintf("the logs lack %s, the prediction was %v", words.Of(gone, "committed record"), s.Predicted)
	case gone > 0:
		text = fmt.Sprintf("the logs lack %s, and %s", words.Of(gone, "committed record"), p.Allowed())
	case p.Loss > 0:
		text = "no more is missing than allowed"
	}
	switch {
	case len(r.Faults) > 0:
		return is(Halt, "%s", strings.Join(r.Faults, ", "))
	case p.Kind == DualPublish && r.Missing > 0:
		return is(Halt, "%s lacks %s", p.New, words.Of(r.Missing, "event"))
	case s.Old != nil && p.switched(r).Word != Holds: // no stop, because the broker that was asked may only be late
		return is(Waits, "the new settings of %s are not in force. If somebody has set them back, abort the change", p.Topic)
	case len(unread) > 0:
		return undecided(unread)
	case len(r.Open) > 0:
		return is(Waits, "%s", strings.Join(r.Open, ", "))
	case r.NowMs-s.SinceMs < p.WatchMs:
		return is(Waits, "%s; the stop conditions are watched for %ds more", text, (p.WatchMs-(r.NowMs-s.SinceMs))/1000)
	case p.Kind == Partitions && p.Outbox != "" && p.RefreshMs > 0 && r.NowMs < p.RefreshedAtMs(s):
		return is(Waits, "%s; the outbox is held for %ds more, until its publisher knows the new partitions", text, (p.RefreshedAtMs(s)-r.NowMs)/1000)
	case p.Kind == Partitions && !r.SendersEnded && p.RefreshMs > 0 && r.NowMs < p.RefreshedAtMs(s):
		return is(Waits, "%s; keep the senders paused for %ds more, until they know the new partitions. If all their processes have ended, "+
			"run the change again with --senders-ended", text, (p.RefreshedAtMs(s)-r.NowMs)/1000)
	}
	if p.Kind == DualPublish {
		text += fmt.Sprintf("; going back to %s would lose %s", p.Topic, words.Of(r.Extra, "event"))
	}
	return is(Holds, "%s", text)
}
