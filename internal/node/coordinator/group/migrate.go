package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/history"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// Migration is the setting group.consumer.migration.policy: in which directions a group
// may move between the classic protocol and KIP-848.
//
// A group moves while its members keep reading. This lets an operator update an
// application one process at a time:
//
//   - Upgrade. A classic group with members gets its first ConsumerGroupHeartbeat from a
//     new member (firstHeartbeat). It becomes a consumer group. Its classic members stay
//     in it and keep sending JoinGroup, SyncGroup and Heartbeat, which package consumer
//     now answers.
//   - Downgrade. The last KIP-848 member leaves, expires, or comes back as a classic
//     member (downgradeWithout, joinConsumerGroup). Only classic members are left, so the
//     group becomes a classic one.
//
// An empty group does not need this. The first member to join decides its protocol, and
// the records of the old group are deleted, whatever the policy is.
//
// What is in the log. The move is one batch: first tombstones for all records of the old
// group, then the records of the new one. After a crash the log has one of the two
// groups, never both and never none. Committed offsets have their own records and are not
// touched.
//
// Who owns what. The members keep the partitions that they have, in both directions.
// Handing out the target assignment instead, as Kafka does for a downgrade, would be
// wrong: a member may not have given up all of its old partitions yet, and two members
// would read the same ones if the coordinator moved to another broker at that moment.
//
// Upgrades are tried out first. The new member can still be refused, for example because
// its regular expression is invalid, and then the classic members must not notice
// anything. So firstHeartbeat builds a consumer group outside of the shard, applies the
// records of the takeover to it, and lets it handle the heartbeat. Only if that succeeds
// does it end the classic group. Replay then builds the real group from the same records.
// The timers that the first one has set remain valid, because their keys consist of ids.
//
// Soft state. The old group's soft state is discarded before the batch is written. If the
// write fails or times out, nobody knows yet which of the groups the log will have. The
// effect replaced then discards the soft state of the new group too, and builds it again
// from whatever the shard has replayed.
type Migration struct{ Upgrade, Downgrade bool }

// MigrationOf returns the Migration for a value of the setting.
func MigrationOf(policy string) Migration {
	return Migration{
		Upgrade:   policy == "upgrade" || policy == "bidirectional",
		Downgrade: policy == "downgrade" || policy == "bidirectional",
	}
}

// takeOver moves the members of a classic group into g, an empty consumer group outside
// of the shard, and returns the records for it. It changes neither the shard nor the
// classic group.
func (s *Shard) takeOver(g *consumer.Group, c *classic.Group) ([]coordinator.Record, error) {
	cannot := func(why string) ([]coordinator.Record, error) {
		return nil, kerrors.New(kerrors.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", c.ID(), why)
	}
	switch {
	case !s.cfg.Migration.Upgrade:
		return cannot("online upgrade is disabled")
	case c.ProtocolType() != classic.ProtocolType:
		return cannot("the group does not use the consumer embedded protocol")
	case c.Size() > s.cfg.Consumer.MaxSize:
		return cannot("the group size exceeds the consumer group maximum size")
	}
	records, err := g.TakeOver(c)
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		if err := g.ReplayRecord(r); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// endClassic ends a classic group that has become a consumer group. Members that wait in
// a JoinGroup or SyncGroup get REBALANCE_IN_PROGRESS. They join again, now to the new
// group.
func (s *Shard) endClassic(now coordinator.Now, c *classic.Group) []coordinator.Effect {
	delete(s.live, c.ID())
	return append(c.Convert(now), replaced{s: s, id: c.ID()})
}

// downgradeWithout removes the members gone from a consumer group and moves the others to
// the classic protocol. It returns false, and does nothing, if the group cannot move: for
// example because another KIP-848 member is left.
func (s *Shard) downgradeWithout(now coordinator.Now, g *consumer.Group, id string, gone []*consumer.Member) (coordinator.Output, bool) {
	if !s.cfg.Migration.Downgrade || !g.OnlyClassicWithout(gone) || g.Size()-len(gone) > s.cfg.Classic.MaxSize {
		return coordinator.Output{}, false
	}
	_, out := s.toClassic(now, g, id, gone, nil, true)
	return out, true
}

// toClassic replaces the consumer group g, without the members gone, by a classic group.
//
// stand is set if the last KIP-848 member is static and comes back as a classic one. It
// is the JoinGroup request of that member, which supplies its protocols and session
// timeout.
//
// With rebalance, all members have to join again immediately. The record notes this, so
// that a new coordinator also starts a rebalance if it takes over before the members have
// joined.
func (s *Shard) toClassic(
	now coordinator.Now, g *consumer.Group, id string, gone []*consumer.Member, stand *classic.JoinRequest, rebalance bool,
) (*classic.Group, coordinator.Output) {
	members := g.GiveBack(gone, stand)
	generation := g.Epoch(latest)
	if rebalance {
		g.Note(now, groupreport.ToClassic, nil, "")
	} else {
		s.cfg.Observe.Tell(coordinator.Event{Group: id, What: groupreport.ToClassic.Words(), Epoch: generation, Size: len(members)})
	}
	leader := ""
	if stand != nil {
		// Make the member that joins the leader. Without a rebalance it is the only one
		// that gets a response, and can learn that it leads. If no member knew, nobody
		// would notice when a topic gains partitions.
		old, _ := g.StaticMember(*stand.InstanceID)
		leader = old.ID
	}
	records := g.Tombstones()
	g.Forget()
	c := classic.FromMembers(id, now, &s.cfg.Classic, &s.timers, generation, members, leader)
	s.live[id] = c
	record := c.Record()
	if rebalance {
		record = c.UnsettledRecord()
	}
	out := coordinator.Output{Records: append(records, record)}
	out.Effects = append(out.Effects, replaced{s: s, id: id})
	if rebalance {
		merge(&out, c.PrepareRebalance(now))
	}
	return c, out
}

// replaced is the effect of records that replace one group by another. If they were not
// committed in time, it builds the soft state of the group again from what the shard has
// replayed. This may be the old group, if the log refused the records, or the new one, if
// they are in the log but their commit takes long.
type replaced struct {
	s  *Shard
	id string
}

// Deliver implements coordinator.Effect.
func (r replaced) Deliver(now coordinator.Now, err error) coordinator.Output {
	if err == nil {
		return coordinator.Output{}
	}
	var out coordinator.Output
	if c := r.s.live[r.id]; c != nil {
		out.Effects = c.Kill(now)
		delete(r.s.live, r.id)
	}
	merge(&out, r.s.resume(now, r.id))
	r.s.history.Review(now, r.id, r.s.forHistory)
	return out
}

// joinConsumerGroup handles the JoinGroup request of a classic member for a consumer
// group (classicGroupJoinToConsumerGroup). Unlike a classic group, it repeats no member id in a refusal.
func (s *Shard) joinConsumerGroup(now coordinator.Now, g *consumer.Group, r classic.JoinRequest) coordinator.Output {
	var names []string
	for _, p := range r.Protocols {
		names = append(names, p.Name)
	}
	unknown := r.MemberID == ""
	switch {
	case s.cfg.Migration == Migration{}, r.ProtocolType != classic.ProtocolType || !g.SupportsProtocol(names):
		return refuseJoin(&r, "", kerrors.InconsistentGroupProtocol)
	case unknown && r.InstanceID == nil && r.Version >= 4:
		return refuseJoin(&r, r.NewMemberID, kerrors.MemberIDRequired)
	}
	if unknown {
		if r.InstanceID != nil {
			if old, ok := g.StaticMember(*r.InstanceID); ok && !old.UsesClassic() && s.lastOther(g, old) {
				// The last KIP-848 member comes back as a classic one.
				rebalance := g.AssignedAnew(old, &r) || r.Version < classic.SkipAssignmentVersion
				c, out := s.toClassic(now, g, r.Group, nil, &r, rebalance)
				merge(&out, c.JoinConverted(now, r))
				return out
			}
		}
		req := *r.JoinGroupRequest
		req.MemberID = r.NewMemberID
		r.JoinGroupRequest = &req
	} else {
		r.NewMemberID = ""
	}
	out, resp, err := g.JoinClassic(now, r)
	if err != nil {
		return refuseJoin(&r, "", kerrors.CodeOf(err))
	}
	out.Effects = append(out.Effects, classic.JoinReply{To: r.To, Response: resp})
	return out
}

// lastOther reports whether m is the only KIP-848 member of g, and g could move to the
// classic protocol without it.
func (s *Shard) lastOther(g *consumer.Group, m *consumer.Member) bool {
	return s.cfg.Migration.Downgrade && g.ClassicMembers() == g.Size()-1 && g.Size() <= s.cfg.Classic.MaxSize && !m.UsesClassic()
}

// leaveConsumerGroup handles a LeaveGroup request for a consumer group. It comes from a
// classic member or from an admin.
func (s *Shard) leaveConsumerGroup(now coordinator.Now, g *consumer.Group, req *kmsg.LeaveGroupRequest) coordinator.Result[*kmsg.LeaveGroupResponse] {
	resp := kmsg.NewPtrLeaveGroupResponse()
	var gone []*consumer.Member
	for _, m := range LeavingMembers(req) {
		rm := kmsg.NewLeaveGroupResponseMember()
		rm.MemberID, rm.InstanceID = m.MemberID, m.InstanceID
		member, code := g.LeaveClassic(m.MemberID, m.InstanceID)
		if rm.ErrorCode = int16(code); code == kerrors.None {
			gone = append(gone, member)
			reason := history.Text(m.Reason)
			g.Note(now, groupreport.CauseOfLeave(m.MemberID, reason), member, reason)
		}
		resp.Members = append(resp.Members, rm)
	}
	return coordinator.With(s.removeConsumers(now, g, req.Group, gone, false), resp)
}
