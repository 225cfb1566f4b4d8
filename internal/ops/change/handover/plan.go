package handover

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
	"github.com/tidemark-io/tidemark/internal/ops/mirror"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/back"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/needs"
)

// Plan completes a new plan that hands topics over, and finds out whether it can be made. The error tells why
// not, and the gaps what would have to be seen to be sure. The notes are about what does not stand in the way.
func Plan(ctx context.Context, p *staged.Plan, t loop.Tools) (notes []string, gaps cover.Gaps, err error) {
	h := New(p, &staged.State{Step: staged.Drain}, t, nil)
	limited, cancel := context.WithTimeout(ctx, 10*t.Timeout)
	defer cancel()
	nodes, err := t.Cluster.Nodes(limited)
	if err != nil {
		return nil, nil, err
	}
	p.Cluster = nodes.ID
	r := &staged.HandoverReading{}
	if h.toSource() {
		for _, progress := range h.round(ctx, r, p.Handover.Topics, back.Look) {
			r.Logs = append(r.Logs, staged.Log{At: progress.Place(), End: progress.End})
		}
		gaps, err = h.mayWrite(limited)
	} else if notes, gaps, err = h.findUnit(limited); err == nil && len(p.Handover.Topics) > 0 {
		h.readCopy(ctx, r, false) // despite gaps: a topic that the source has deleted is one, and this says so
	}
	if err == nil && r.Broken != "" {
		err = errors.New(r.Broken)
	}
	if gaps = append(gaps, r.Gaps...); err != nil || len(gaps) > 0 {
		return nil, gaps, err
	}
	h.state.Handed.Final = true // nothing is translated for a plan
	h.readGroups(ctx, r)
	if err := h.mayCommit(limited, r); err != nil {
		return nil, nil, err
	}
	if h.toSource() && usesStreams(p.Handover, r) {
		p.Handover.Streams = true
		notes = append(notes, "Kafka Streams uses these topics. If records go back with other offsets, the drain stops "+
			"until you have wiped the state.dir of every instance")
	}
	h.readTerms(ctx, r)
	h.readGroupSettings(ctx, r)
	h.readSchemas(ctx, r)
	h.readPrerequisites(ctx, r)
	if proved := needs.Proved(h.needs); proved != "" {
		_, target := h.names()
		notes = append(notes, "the clients will find in "+target+": "+proved)
	}
	notes = append(notes, needs.Unproved(h.needs)...)
	for _, other := range h.defaults.Others {
		notes = append(notes, other.String())
	}
	if len(r.Groups) > 0 {
		notes = append(notes, "the committed offsets of "+someOf(groupNames(r), ", ")+" move too, but the groups' generations do not. "+
			"If a database refuses writes with a lower kafkageneration or Record.GroupGeneration, reset its stored generations "+
			"before the consumers start again")
	}
	notes = append(notes, h.mayNoteMove(limited)...)
	for _, sentence := range r.Differences {
		notes = append(notes, "the change will stop at "+sentence)
	}
	notes = append(notes, staged.SayAgain(r.Again())...)
	if unread, sentence := r.Unread(); unread > 0 {
		notes = append(notes, sentence+", which stops the change unless --loss allows it, or a group that lags reads on")
	}
	if p.Handover.Fence {
		more, err := h.tryFence(limited)
		return append(notes, more...), r.Gaps, err
	}
	return notes, r.Gaps, nil
}

// mayNoteMove returns a sentence if this cluster would refuse the note that keeps "mirror run" from copying a topic again.
func (h *Engine) mayNoteMove(ctx context.Context) (notes []string) {
	if h.toSource() || len(h.plan.Handover.Topics) == 0 {
		return nil
	}
	first := h.plan.Handover.Topics[0]
	if err := mirror.CheckNoteMoved(ctx, h.t.Cluster, h.pair.Name, first.Name, h.sourceID(first)); err != nil {
		return []string{fmt.Sprintf("take these topics out of --topics of \"tidemark mirror run\" after the move, or it copies "+
			"one again that is deleted here. The move cannot be noted: %v", err)}
	}
	return nil
}

// usesStreams reports whether a group or the name of a topic shows a Kafka Streams application.
func usesStreams(h *staged.Handover, r *staged.HandoverReading) bool {
	return slices.ContainsFunc(h.Names(), dependents.IsChangelogTopic) ||
		slices.ContainsFunc(r.Groups, func(g staged.Group) bool { return g.Streams })
}

func (h *Engine) mayWrite(ctx context.Context) (cover.Gaps, error) {
	rights, err := h.t.Source.RightsOn(ctx, h.plan.Handover.Names()...)
	for _, r := range rights {
		if r.Lacks(kmsg.ACLOperationWrite) {
			return nil, fmt.Errorf("your user in %s may not write to %s. If the fence denies that to all, use a super user", h.pair.Name, r.Topic)
		}
	}
	return mirror.AtSource(cluster.UntoldRights(rights)), err
}

// mayCommit finds out whether the drain may write the commits of the groups. It commits in a partition that does not
// exist, which changes nothing, and a broker checks the right on the group first. Other errors tell nothing of that.
func (h *Engine) mayCommit(ctx context.Context, r *staged.HandoverReading) error {
	for _, g := range r.Groups {
		nowhere := cluster.TopicPartition{Topic: h.plan.Handover.Topics[0].Name, Partition: math.MaxInt32}
		err := mirror.WriteCommits(ctx, h.sides().Here, g.Name, cluster.Classic, []cluster.Commit{{TopicPartition: nowhere}})
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			_, target := h.names()
			return fmt.Errorf("your user in %s lacks Read on group %s, which the drain needs to copy its commits", target, g.Name)
		}
	}
	return nil
}

// findUnit puts the topics that the plan names into it, with the mirrors that must move together with them.
func (h *Engine) findUnit(ctx context.Context) (notes []string, gaps cover.Gaps, err error) {
	plan := h.plan.Handover
	named := strings.Split(h.plan.Topic, ",")
	reading, err := mirror.Read(ctx, h.t.Cluster, plan.Mirror)
	if err != nil {
		return nil, nil, err
	}
	mirrors, gaps := cover.Seen(reading)
	for _, name := range named {
		if slices.Contains(mirror.Names(mirrors), name) {
			continue
		}
		if len(gaps) > 0 {
			return nil, gaps, nil
		}
		return nil, nil, fmt.Errorf("%s is no mirror of %s; see \"tidemark mirror status\"", name, plan.Mirror)
	}
	found, err := h.pair.Units(ctx, named, plan.Moved...)
	if err != nil {
		return nil, nil, err
	}
	units, unseen := cover.Seen(found)
	var tied []string
	for _, u := range units.List {
		tied = append(tied, u.Topics...)
	}
	for _, name := range tied {
		i := slices.IndexFunc(mirrors, func(m mirror.Topic) bool { return m.Name == name })
		if i < 0 { // readNeeds stops the change, unless the topic has moved
			unseen = append(unseen, gaps...) // it may be one that was not seen
			continue
		}
		if !slices.Contains(named, name) {
			notes = append(notes, name+" moves too, because a group or a transaction ties it to the others")
		}
		plan.SourceCluster = mirrors[i].Mirror.ID.ClusterID
		plan.Topics = append(plan.Topics, back.Topic{Name: name, ID: mirrors[i].ID, OldID: mirrors[i].Mirror.ID.TopicID})
	}
	return notes, unseen, nil
}

// tryFence finds out whether the source can be fenced, and whom that would stop.
func (h *Engine) tryFence(ctx context.Context) (notes []string, err error) {
	rules, err := access.ReadRules(ctx, h.t.Source)
	if err != nil {
		return nil, fmt.Errorf("--fence needs the ACLs of %s: %w", h.pair.Name, err)
	}
	allowed, told, err := h.t.Source.Allows(ctx, kmsg.ACLOperationAlter)
	if err != nil {
		return nil, err
	}
	if told && !allowed {
		return nil, fmt.Errorf("--fence needs Alter on the cluster %s", h.pair.Name)
	}
	return h.plan.Handover.VetFence(rules.Entries, rules.Open)
}
