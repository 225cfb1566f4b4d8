package consumer

import (
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TakeOver returns the records that turn the classic group c into a consumer group
// (ConsumerGroup.fromClassicGroup). Every member keeps its partitions. The classic
// generation becomes the epoch of the group and of its members. g must be an empty group.
func (g *Group) TakeOver(c *classic.Group) ([]coordinator.Record, error) {
	var members []*Member
	view := &change{g: g}
	for _, cm := range c.Members() {
		m, err := view.fromClassic(c, cm)
		if err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	var out []coordinator.Record
	topics := map[string]struct{}{}
	for _, m := range members {
		out = append(out, g.memberRecord(m))
		for _, t := range m.Topics {
			topics[t] = struct{}{}
		}
	}
	names := slices.Sorted(maps.Keys(topics))
	out = append(out, g.epochRecord(meta{epoch: c.Generation(), hash: g.takenHash(names, members)}))
	for _, m := range members {
		out = append(out, g.targetRecord(m.ID, partitionsOf(m.Assigned)))
	}
	out = append(out, g.targetMetaRecord(targetMeta{epoch: c.Generation()}))
	for _, m := range members {
		out = append(out, g.currentRecord(m))
	}
	return out, nil
}

// takenHash returns the metadata hash for a group that was just taken over.
//
// This is the hash of the subscribed topics if all of their partitions are assigned.
// Otherwise a topic has gained partitions that the classic leader did not assign, for
// example because it was restarting (KIP-814). takenHash then returns 0. The next
// heartbeat finds a different hash, and starts a new assignment. Kafka leaves such
// partitions without an owner.
func (g *Group) takenHash(topics []string, members []*Member) int64 {
	assigned := map[types.UUID]int{}
	for _, m := range members {
		for _, o := range m.Assigned {
			assigned[o.TopicID] += len(o.Partitions)
		}
	}
	for _, name := range topics {
		if t, _ := g.env.Metadata.Topic(name); assigned[t.ID] < int(t.Partitions) {
			return 0
		}
	}
	return g.env.HashOf(topics)
}

func (c *change) fromClassic(cg *classic.Group, cm *classic.Member) (*Member, error) {
	protocol := cg.Protocol()
	if protocol == "" && len(cm.Protocols) > 0 {
		protocol = cm.Protocols[0].Name // the group has not chosen one yet
	}
	sub, ok := classic.ParseSubscription(cm.Metadata(protocol))
	assignment, valid := classic.ParseAssignment(cm.Assignment)
	switch {
	case !ok || !valid:
		return nil, kerrors.New(kerrors.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because the embedded consumer protocol is malformed.", c.g.id)
	case len(assignment.UserData) > 0:
		return nil, kerrors.New(kerrors.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because an unsupported custom assignor is in use. "+
			"Please refer to the documentation or switch to a default assignor before re-attempting the upgrade.", c.g.id)
	}
	m := &Member{
		ID: cm.ID, InstanceID: cm.InstanceID, RackID: sub.Rack, ClientID: cm.ClientID, ClientHost: cm.ClientHost,
		Topics: slices.Clone(sub.Topics), RebalanceMs: cm.RebalanceMs, Classic: classicOf(cm.SessionMs, cm.Protocols),
		Epoch: cg.Generation(), PrevEpoch: cg.Generation(), State: Stable,
	}
	slices.Sort(m.Topics)
	m.Topics = slices.Compact(m.Topics)
	for _, t := range assignment.Topics {
		topic, ok := c.g.env.Metadata.Topic(t.Topic)
		if !ok || len(t.Partitions) == 0 {
			continue
		}
		o := Owned{TopicID: topic.ID, Partitions: slices.Clone(t.Partitions), Epochs: make([]int32, len(t.Partitions))}
		for i := range o.Epochs {
			o.Epochs[i] = m.Epoch
		}
		sortOwned(&o)
		m.Assigned = append(m.Assigned, o)
	}
	slices.SortFunc(m.Assigned, func(a, b Owned) int { return assignor.CompareIDs(a.TopicID, b.TopicID) })
	return m, nil
}

// GiveBack returns the members, without gone, as members of a classic group
// (ClassicGroup.fromConsumerGroup). A member that is not classic yet gets the protocols
// of the JoinGroup request stand.
//
// Each member is assigned the partitions that it owns. Kafka assigns the target, which a
// member may not have reached yet. That makes no difference while this coordinator
// rebalances the group, but another one that takes over before the end would start from a
// wrong assignment.
func (g *Group) GiveBack(gone []*Member, stand *classic.JoinRequest) []*classic.Member {
	var out []*classic.Member
	for _, m := range g.sortedMembers(latest) {
		if slices.ContainsFunc(gone, func(x *Member) bool { return x.ID == m.ID }) {
			continue
		}
		cm := &classic.Member{
			ID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost, RebalanceMs: m.RebalanceMs,
		}
		if !m.UsesClassic() {
			n := *m
			n.Classic = classicOf(stand.SessionTimeoutMillis, classic.CopyProtocols(stand.Protocols))
			m = &n
		}
		cm.SessionMs = m.Classic.SessionTimeoutMs
		for _, p := range m.Classic.SupportedProtocols {
			cm.Protocols = append(cm.Protocols, classic.Protocol{Name: p.Name, Metadata: p.Metadata})
		}
		cm.Assignment = g.Embedded(m, partitionsOf(union(m.Assigned, m.Revoking)))
		out = append(out, cm)
	}
	return out
}

// AssignedAnew reports whether the group needs a new assignment when a classic member,
// which has sent r, takes the place of old. If it does not, the classic group can
// continue with the partitions that the members own.
//
// A new assignment is needed if the subscription or the topics have changed, if one is
// due anyway, or if a member has not reached its target yet.
func (g *Group) AssignedAnew(old *Member, r *classic.JoinRequest) bool {
	sub, ok := classic.ParseSubscription(r.Protocols[0].Metadata)
	if !ok || old.regex() != "" || g.AssignmentEpoch(latest) < g.Epoch(latest) {
		return true
	}
	for _, m := range g.members.All(latest) {
		if target, _ := g.target.Get(m.ID, latest); len(m.Revoking) > 0 || !partitionsOf(m.Assigned).Equal(target) {
			return true
		}
	}
	topics := slices.Sorted(slices.Values(sub.Topics))
	c := &change{g: g}
	return !slices.Equal(slices.Compact(topics), old.Topics) || c.stale() && c.metadataHash() != g.metaAt(latest).hash
}

// ReplayRecord applies a record to a group outside of a shard.
func (g *Group) ReplayRecord(r coordinator.Record) error {
	k, err := recordschema.ParseConsumerGroupKey(r.Key)
	if err != nil {
		return err
	}
	return g.Replay(0, k, r.Value)
}
