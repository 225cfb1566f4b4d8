package streams

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/timeline"
	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// record returns a record of the group. A nil value makes a tombstone.
func (g *Group) record(kind int16, member string, value rs.ConsumerGroupValue) coordinator.Record {
	return coordinator.GroupRecord(rs.ConsumerGroupKey{Type: kind, Group: g.id, Name: member}, value)
}

func (g *Group) memberRecord(m *member) coordinator.Record {
	return g.record(rs.StreamsGroupMemberMetadataType, m.id, &m.StreamsGroupMemberMetadataValue)
}

func (g *Group) targetRecord(member string, target tasks) coordinator.Record {
	return g.record(rs.StreamsGroupTargetMemberType, member, &rs.StreamsGroupTargetMemberValue{Tasks: target.stored(false)})
}

func (g *Group) currentRecord(m *member) coordinator.Record {
	return g.record(rs.StreamsGroupCurrentMemberType, m.id, &rs.StreamsGroupCurrentMemberValue{
		MemberEpoch: m.epoch, PreviousMemberEpoch: m.previousEpoch, State: m.state,
		Assigned: m.assigned.stored(true), PendingRevocation: m.revoking.stored(true),
	})
}

// removal returns the tombstones of a member. Apache Kafka loads them only in this order.
func (g *Group) removal(member string) []coordinator.Record {
	return []coordinator.Record{
		g.record(rs.StreamsGroupCurrentMemberType, member, nil), g.record(rs.StreamsGroupTargetMemberType, member, nil),
		g.record(rs.StreamsGroupMemberMetadataType, member, nil),
	}
}

// Tombstones returns the records that delete the group.
func (g *Group) Tombstones() (out []coordinator.Record) {
	ids := slices.Collect(maps.Keys(maps.Collect(g.members.All(latest))))
	for _, id := range sortedSet(slices.AppendSeq(ids, maps.Keys(maps.Collect(g.targets.All(latest))))) {
		out = append(out, g.removal(id)...)
	}
	return append(out, g.record(rs.StreamsGroupTargetMetadataType, "", nil), g.record(rs.StreamsGroupMetadataType, "", nil),
		g.record(rs.StreamsGroupTopologyType, "", nil))
}

// Replay applies one record of the group. Compaction may have removed the record that a tombstone deletes.
func (g *Group) Replay(offset int64, key rs.ConsumerGroupKey, value []byte) (err error) {
	switch key.Type {
	case rs.StreamsGroupMetadataType:
		err = replay(g.meta, offset, "", value, func(v *rs.StreamsGroupMetadataValue) rs.StreamsGroupMetadataValue { return *v })
	case rs.StreamsGroupTargetMetadataType:
		err = replay(g.targetMeta, offset, "", value, func(v *rs.ConsumerGroupTargetMetadataValue) rs.ConsumerGroupTargetMetadataValue { return *v })
	case rs.StreamsGroupTopologyType:
		err = replay(g.topology, offset, "", value, func(v *rs.StreamsGroupTopologyValue) *topology { return newTopology(*v) })
	case rs.StreamsGroupTargetMemberType:
		err = replay(g.targets, offset, key.Name, value, func(v *rs.StreamsGroupTargetMemberValue) tasks { return tasksOf(v.Tasks, 0) })
	default:
		err = g.replayMember(offset, key, value)
	}
	if err != nil {
		return fmt.Errorf("streams group %q, record type %d at offset %d: %w", g.id, key.Type, offset, err)
	}
	return nil
}

func replay[V, R any, P interface {
	*R
	rs.ConsumerGroupValue
}](m timeline.Map[string, V], offset int64, key string, value []byte, turn func(P) V) error {
	if value == nil {
		m.Delete(offset, key)
		return nil
	}
	v := P(new(R))
	if err := rs.ParseConsumerGroupValue(value, v); err != nil {
		return err
	}
	m.Set(offset, key, turn(v))
	return nil
}

// replayMember applies one of the two records that make up a member.
func (g *Group) replayMember(offset int64, key rs.ConsumerGroupKey, value []byte) (err error) {
	m, known := g.members.Get(key.Name, latest)
	if !known {
		m = newMember(key.Name)
	}
	g.countSeats(offset, key.Name, -1)
	defer g.countSeats(offset, key.Name, +1)
	switch {
	case key.Type == rs.StreamsGroupMemberMetadataType:
		return replay(g.members, offset, m.id, value, func(v *rs.StreamsGroupMemberMetadataValue) member {
			m.StreamsGroupMemberMetadataValue = *v
			return m
		})
	case value != nil:
		return replay(g.members, offset, m.id, value, func(v *rs.StreamsGroupCurrentMemberValue) member {
			m.epoch, m.previousEpoch, m.state = v.MemberEpoch, v.PreviousMemberEpoch, v.State
			m.assigned, m.revoking = tasksOf(v.Assigned, m.epoch), tasksOf(v.PendingRevocation, m.epoch)
			return m
		})
	case known:
		m.epoch, m.previousEpoch, m.assigned, m.revoking = leaveEpoch, leaveEpoch, nil, nil
		g.members.Set(offset, m.id, m)
	}
	return nil
}

func (g *Group) countSeats(offset int64, id string, by int) {
	m, _ := g.members.Get(id, latest)
	m.eachSeat(func(s seat) { timeline.Add(g.seats, offset, s, by) })
}
