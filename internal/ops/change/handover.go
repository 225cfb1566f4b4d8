package change

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/mirror"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/back"
)

// handover does what staged.Cross orders, for one step.
type handover struct {
	plan  *staged.Plan
	state *staged.State
	t     Tools
	pair  *mirror.Pair
	// way is nil until the ends of the switch are known.
	way      *back.Way
	passGone bool
	// proof is that of the copy, from the action Compare. unproved is why that has given none.
	proof    *staged.Proof
	unproved cover.Gaps
	// proofs are those of the way back.
	proofs back.Proofs
	// translated has the offsets of the old cluster for commits here. They never change.
	translated map[commitAt]int64
	// firstRead has each log as the step has first read it.
	firstRead map[cluster.TopicPartition]staged.Log
	// still is what the cluster that is left has shown since stillSince.
	still      string
	stillSince time.Time
}

func newHandover(p *staged.Plan, s *staged.State, t Tools) *handover {
	return &handover{
		plan: p, state: s, t: t, proofs: s.Handed.Proofs, translated: map[commitAt]int64{},
		firstRead: map[cluster.TopicPartition]staged.Log{},
		pair:      &mirror.Pair{Name: p.Handover.Mirror, Source: t.Source, Here: t.Cluster, Timeout: t.Timeout},
	}
}

// afterAction is the first pause after an action. Producers may be waiting.
const afterAction = 50 * time.Millisecond

// handOver works on a step of a change between two clusters, until it is done, must stop, or has waited too long.
func (c *Change) handOver(ctx context.Context, t Tools, step staged.Name) (staged.Decision, error) {
	named := staged.Handed{Moved: unnoted(t.Moved, c.State.Handed.Moved), FromStart: unnoted(t.FromStart, c.State.Handed.FromStart)}
	if len(named.Moved)+len(named.FromStart) > 0 {
		if err := c.write(staged.Entry{Step: step, Event: staged.Begun, Facts: staged.Facts{Handed: &named}}); err != nil {
			return staged.Decision{}, err
		}
	}
	h := newHandover(&c.Plan, &c.State, t)
	w := newWait(t, step)
	pace := &mover{t: t}
	var last staged.Action
	for {
		r, err := h.read(ctx)
		if ctx.Err() != nil && w.last.Word != "" {
			return w.last, nil
		}
		if err != nil {
			return w.last, err
		}
		o := staged.Cross(&c.Plan, &c.State, r)
		w.tell(o.Decision)
		if o.Cleared() != nil || o.Word == staged.Halt {
			return o.Decision, c.endHandover(ctx, t, step, o.Decision)
		}
		fresh := o.Action != "" && o.Action != last
		if o.Action != "" {
			if err := c.carryOut(ctx, h, o, fresh); err != nil && !passes(err) {
				return o.Decision, err
			} else if err != nil {
				w.tell(staged.Decision{Word: staged.Waits, Text: err.Error() + "; it is tried again"})
			}
			last = o.Action
		}
		if fresh { // --wait never cuts short what the tool has just begun
			pace.actedAt = time.Now()
			if (Tools{Every: afterAction}).pause(ctx) {
				continue
			}
		}
		if !w.goesOn(ctx, pace) {
			return w.last, nil
		}
	}
}

// unnoted returns those of some groups that the journal does not have yet.
func unnoted(groups, noted []string) []string {
	return slices.DeleteFunc(slices.Clone(groups), func(g string) bool { return slices.Contains(noted, g) })
}

// passes reports whether an action may succeed later. The next reading also shows a member that has just joined, or
// a topic that somebody else has promoted.
func passes(err error) bool {
	return kerr.IsRetriable(err) || cluster.GapOf("", err).Cause == cover.Silent || errors.Is(err, kerr.UnknownMemberID) ||
		errors.Is(err, kerr.NonEmptyGroup) || errors.Is(err, kerr.InvalidConfig)
}

// endHandover is Change.end for a step whose readings are no evidences.
func (c *Change) endHandover(ctx context.Context, t Tools, step staged.Name, d staged.Decision) error {
	now, err := Take(ctx, &c.Plan, t)
	if err != nil {
		return err
	}
	if err := save(ctx, c.evidenceDir(step), now); err != nil {
		return err
	}
	if d.Word == staged.Halt { // its facts are what --resume accepts
		return c.write(staged.Entry{Step: step, Event: staged.Stopped, Note: d.Text, Facts: d.Facts})
	}
	return c.conclude(step, d)
}

// carryOut does an action. The journal has it before a cluster does, unless it only repeats the last one.
func (c *Change) carryOut(ctx context.Context, h *handover, o staged.Order, fresh bool) error {
	if o.Action == staged.Compare {
		return h.compare(ctx)
	}
	if fresh || o.Handed != nil {
		entry := staged.Entry{Step: c.State.Step, Event: staged.Acting, Action: o.Action, Note: o.Text, Facts: o.Facts}
		if err := c.write(entry); err != nil {
			return err
		}
	}
	switch o.Action {
	case staged.SetSwitching:
		return h.setState(ctx, mirroring.Switching)
	case staged.SetStopped:
		return h.setState(ctx, mirroring.Stopped)
	case staged.Promote:
		return h.promote(ctx)
	case staged.Fence:
		return h.changeACLs(ctx, access.Change{Add: o.Handed.Denials})
	case staged.LiftFence:
		return h.changeACLs(ctx, access.Change{Remove: c.Plan.Handover.Denials})
	case staged.CopyCommits:
		return h.copyCommits(ctx, o.Groups)
	case staged.NoteBegins:
		return nil
	case staged.PassGone:
		h.passGone = true
		return nil
	}
	return fmt.Errorf("there is no action %q", o.Action)
}

// eachMirror calls do for those topics of the plan that are still its mirrors.
func (h *handover) eachMirror(ctx context.Context, do func(context.Context, string) error) error {
	for _, topic := range h.plan.Handover.Topics {
		limited, cancel := context.WithTimeout(ctx, 2*h.t.Timeout)
		found, err := h.t.Cluster.Settings(limited, cluster.OfTopic(topic.Name), mirroring.SourceIDSetting)
		id := h.sourceID(topic).String()
		if err == nil && slices.ContainsFunc(found, func(s cluster.Setting) bool { return s.Value != nil && *s.Value == id }) {
			err = do(limited, topic.Name)
		}
		cancel()
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
	}
	return nil
}

func (h *handover) sourceID(t back.Topic) mirroring.SourceID {
	return mirroring.SourceID{ClusterID: h.plan.Handover.SourceCluster, TopicID: t.OldID}
}

func (h *handover) setState(ctx context.Context, state mirroring.State) error {
	return h.eachMirror(ctx, func(ctx context.Context, topic string) error {
		return mirror.SetState(ctx, h.t.Cluster, topic, state)
	})
}

func (h *handover) promote(ctx context.Context) error {
	ends := mirror.Positions{}
	for _, t := range h.plan.Handover.Topics {
		for number, end := range h.state.Handed.Ends[t.Name] {
			ends[cluster.TopicPartition{Topic: t.Name, Partition: int32(number)}] = mirror.Position{Offset: end, Of: h.sourceID(t)}
		}
	}
	limited, cancel := context.WithTimeout(ctx, h.t.Timeout)
	defer cancel()
	if err := mirror.NotePromotion(limited, h.t.Cluster, h.pair.Name, ends); err != nil {
		return err
	}
	return h.eachMirror(ctx, func(ctx context.Context, topic string) error { return mirror.Promote(ctx, h.t.Cluster, topic) })
}

func (h *handover) changeACLs(ctx context.Context, change access.Change) error {
	if len(change.Add)+len(change.Remove) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(access.Requests(change))*h.t.Timeout)
	defer cancel()
	_, err := access.Apply(ctx, h.t.Source, change)
	return err
}

// compare verifies the copy: all of it that no earlier run has verified.
func (h *handover) compare(ctx context.Context) error {
	reading, err := h.pair.Verify(ctx, mirror.VerifyOptions{
		Topics: h.plan.Handover.Names(), WithoutCommits: true, UpToPromotion: true, Wait: h.t.Timeout,
	})
	if err != nil {
		return err
	}
	found, gaps := reading.Seen()
	proof := &staged.Proof{Text: "the copy is the same as " + h.pair.Name}
	if i := slices.IndexFunc(found.Partitions, mirror.PartitionProof.Faulty); i >= 0 {
		proof.Fault = fmt.Sprintf("%s. See \"tidemark mirror verify %s %s\"", found.Partitions[i].FirstFault(), h.pair.Name, found.Partitions[i].Topic)
	}
	if slices.ContainsFunc(found.Partitions, func(p mirror.PartitionProof) bool { return p.NotCompared != nil }) {
		proof.Text += ", as far as retention has left both"
	}
	h.unproved = gaps
	if len(gaps) == 0 || proof.Fault != "" {
		h.proof = proof
	}
	return nil
}

// ErrHalfSwitched means that a change cannot be aborted, because some topics may take writes already.
var ErrHalfSwitched = errors.New("its switch has begun, and cannot be taken back: run that step to its end")

// takeBack lets the mirrors follow again and lifts the fence, unless the topics have been handed over.
func (c *Change) takeBack(ctx context.Context, t Tools) error {
	switch {
	case c.State.Handed.Final && c.State.Step == staged.Switch && c.State.Stopped == "":
		return ErrHalfSwitched
	case c.State.Handed.Final, c.Plan.Kind.Rules().Direction == staged.ToSource:
		return nil
	}
	h := newHandover(&c.Plan, &c.State, t)
	if err := h.setState(ctx, mirroring.Following); err != nil {
		return err
	}
	if len(c.State.Handed.Denials) > 0 && t.Source == nil {
		return fmt.Errorf("the mirrors follow again, but the fence stands, because %s cannot be reached", h.pair.Name)
	}
	return h.changeACLs(ctx, access.Change{Remove: c.State.Handed.Denials})
}
