package staged

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/words"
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
	Word  Word
	Text  string
	Facts // for the journal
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
	d := p.safe(s, r)
	switch {
	case d.Word != Holds:
		return d
	case s.Switched && (p.Kind == Partitions || p.switched(r).Word == Holds):
		return d // an earlier run was ended in the middle of the switch
	case p.Kind == Partitions:
		return p.drained(s, r)
	}
	if d = p.check(r); d.Word != Holds || s.Switched || len(p.Settings) == 0 {
		return d
	}
	topic := r.Now.Topic(p.Topic)
	d.Old = map[string]*string{}
	for key := range p.Settings {
		value, ok := topic.Settings[key]
		switch {
		case !ok:
			return is(Open, "the settings of %s were not read, so they could not be set back", p.Topic)
		case slices.Contains(topic.Inherited, key):
			d.Old[key] = nil
		default:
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
	if r.Now.Find(p.Topic, 0) == nil {
		return is(Open, "%s was not read, or was deleted", p.Topic)
	}
	if bad := p.Bad(r.Now); bad != "" && !p.cures(s) {
		return is(Waits, "%s", bad)
	}
	return Decision{Word: Holds}
}

// silent waits until no sender has written for a while. The log ends prove it. The
// producers that the partitions remember show who wrote last.
func (p *Plan) silent(r *Reading) Decision {
	var barrier []boundary.Point
	for _, at := range r.Now.PartitionsOf(p.Topic) {
		if !at.HighWatermark.Present() {
			return is(Open, "the end of %s/%d is not known", at.Topic, at.Partition)
		}
		barrier = append(barrier, boundary.Point{Topic: at.Topic, TopicID: at.TopicID, Partition: at.Partition, Next: at.HighWatermark, LeaderEpoch: at.LeaderEpoch})
	}
	if r.StillMs < p.QuietMs {
		last := ""
		if i := newest(r.Now.Producers, p.Topic); i >= 0 {
			w := r.Now.Producers[i]
			last = fmt.Sprintf("; producer %d wrote to %s/%d %ds ago", w.ID, w.Topic, w.Partition, max(0, r.NowMs-w.LastMs)/1000)
		}
		return is(Waits, "stop the senders of %s: its ends must stand still for %ds, and have for %ds%s", p.Topic, p.QuietMs/1000, r.StillMs/1000, last)
	}
	d := is(Holds, "no log end has moved for %ds", r.StillMs/1000)
	d.Barrier = barrier
	return d
}

func newest(all []evidence.Producer, topic string) int {
	at := -1
	for i := range all {
		if all[i].Topic == topic && (at < 0 || all[i].LastMs > all[at].LastMs) {
			at = i
		}
	}
	return at
}

// CanDrain returns an error if the step Drain could never end. By then the senders would
// stand still.
func (p *Plan) CanDrain(now *evidence.Evidence) error {
	if !slices.Contains(Steps(p.Kind), Drain) {
		return nil
	}
	if why := p.unread(now); why != "" {
		return errors.New(why)
	}
	if p.CommitsAreEffects || len(p.Effects) > 0 {
		return nil
	}
	lines, reports := p.lines(now), map[string]bool{}
	for _, l := range lines {
		reports[l.Group] = reports[l.Group] || l.Effect.Present()
	}
	for _, l := range lines {
		if !reports[l.Group] && l.HighWatermark != l.LogStart {
			return fmt.Errorf("group %s does not report what it has finished: name its ledger with --effects, "+
				"or add --commits-are-effects if it commits only what is done", l.Group)
		}
	}
	return nil
}

// drained waits until every group has done everything below the barrier.
func (p *Plan) drained(s *State, r *Reading) Decision {
	if why := p.unread(r.Now); why != "" {
		return is(Open, "%s", why)
	}
	for _, l := range p.lines(r.Now) {
		at, ok := s.Barrier.Of(l.Topic, l.Partition)
		if start, _ := l.LogStart.Get(); !ok || at.Next == boundary.At(start) {
			continue // there was nothing to do
		}
		where := fmt.Sprintf("%s %s/%d", l.Group, l.Topic, l.Partition)
		reached, name := l.Effect, "effect"
		if p.CommitsAreEffects {
			reached, name = l.Committed, "committed"
		}
		left, known := at.Next.Minus(reached)
		switch {
		case !known && p.CommitsAreEffects:
			return is(Waits, "%s has no commit, the barrier is %v", where, at.Next)
		case !known:
			return is(Open, "%s: its effects are not known. Abort the change, and plan it again with --effects, or with --commits-are-effects if the group commits only what is done", where)
		case l.OnlyMarkers && reached == l.Committed && l.LastStable == at.Next: // no record is left, only the end of a transaction
		case left > 0:
			text := fmt.Sprintf("%s: %s %v, barrier %v", where, name, reached, at.Next)
			if l.InFlight != nil && l.InFlight.RetryWait > 0 {
				text += fmt.Sprintf(", %d wait for a retry", l.InFlight.RetryWait)
			}
			return is(Waits, "%s", text)
		}
	}
	return is(Holds, "everything below the barrier is done")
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

func (p *Plan) grown(r *Reading) Decision {
	if n := len(r.Now.PartitionsOf(p.Topic)); n < int(p.To) {
		return is(Waits, "%s has %d partitions, not yet %d", p.Topic, n, p.To)
	}
	if why := p.unread(r.Now); why != "" {
		return is(Open, "%s", why)
	}
	owned := map[string]map[int32]bool{}
	for _, l := range p.lines(r.Now) {
		if owned[l.Group] == nil {
			owned[l.Group] = map[int32]bool{}
		}
		owned[l.Group][l.Partition] = l.Owner != "" || l.Committed.Present()
	}
	for _, group := range slices.Sorted(maps.Keys(owned)) {
		for partition := range p.To {
			if !owned[group][partition] {
				return is(Waits, "%s does not read %s/%d yet", group, p.Topic, partition)
			}
		}
	}
	return is(Holds, "%d partitions, and every group reads all of them", p.To)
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
	switch {
	case !HasRecords(r.Now, p.New):
		return is(Waits, "let the senders publish to %s and %s", p.Topic, p.New)
	case !r.Compared:
		return is(Open, "%s and %s were not compared", p.Topic, p.New)
	case r.Missing > 0:
		return is(Waits, "%s lacks %s: publish them again", p.New, words.Of(r.Missing, "event"))
	}
	return is(Holds, "%s has every event since it began", p.New)
}

// reconciled looks for what is missing after the change.
func (p *Plan) reconciled(s *State, r *Reading) Decision {
	gone, sure := cut(s, r)
	text := "nothing is missing"
	switch {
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
	case !sure:
		return is(Open, "not every log of %s was read", p.Topic)
	case len(r.Open) > 0:
		return is(Waits, "%s", strings.Join(r.Open, ", "))
	case r.NowMs-s.SinceMs < p.WatchMs:
		return is(Waits, "%s; the stop conditions are watched for %ds more", text, (p.WatchMs-(r.NowMs-s.SinceMs))/1000)
	}
	if p.Kind == DualPublish {
		text += fmt.Sprintf("; going back to %s would lose %s", p.Topic, words.Of(r.Extra, "event"))
	}
	return is(Holds, "%s", text)
}
