package streams

import (
	"maps"
	"slices"

	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// everybody returns the members as they will be after the heartbeat, sorted by id.
func (b *beat) everybody() []member {
	all := maps.Collect(b.members.All(latest))
	for _, m := range b.own {
		delete(all, m.id)
	}
	all[b.is.id] = b.is
	return sortedByID(all)
}

// retarget computes a new target assignment if one is due. It returns the assignment epoch and the sender's target.
func (b *beat) retarget() (int32, tasks) {
	last := b.targetAt(latest)
	age := b.now.WallMs - last.AssignmentTimestamp
	switch {
	case last.AssignmentEpoch >= b.epoch:
	case b.now.TickMs < b.soft.delayUntilMs:
		b.status = append(b.status, *status(AssignmentDelayed, "Assignment delayed due to the configured initial rebalance delay."))
	case last.AssignmentTimestamp != 0 && age >= 0 && age < b.cfg.AssignmentIntervalMs:
		b.status = append(b.status, *status(AssignmentDelayed, "Assignment delayed due to the configured assignment interval."))
	default:
		return b.epoch, b.assign()
	}
	return last.AssignmentEpoch, b.lastTarget(b.is.id)
}

// assign writes a new target assignment, and returns the sender's part. Nobody gets a task while the topics
// are not in order.
//
// The targets may take several batches. If only some are stored, the assignment epoch is still the old one, because
// it comes last, and the next heartbeat assigns again.
func (b *beat) assign() (mine tasks) {
	if len(b.is.assigned) < len(b.was.assigned) {
		b.write(b.currentRecord(&b.is)) // it must not be stored in its new process with tasks that others have there
	}
	b.leading = max(1, len(b.records))
	members := b.everybody()
	candidates := convert(members, b.candidate)
	var all, stateful []task
	for _, s := range b.planned.topology.byID() {
		for p := int32(0); b.planned.obstacle == nil && p < b.planned.tasks[s.ID]; p++ {
			if all = append(all, task{s.ID, p}); len(s.Changelogs) > 0 {
				stateful = append(stateful, task{s.ID, p})
			}
		}
	}
	assign(candidates, all, stateful, b.cfg.Standbys)
	for i, c := range candidates {
		if c.before == nil || !c.gets.sameRoles(c.before) {
			b.write(b.targetRecord(members[i].id, c.gets))
		}
		if members[i].id == b.is.id {
			mine = c.gets
		}
	}
	b.write(b.record(rs.StreamsGroupTargetMetadataType, "", &rs.ConsumerGroupTargetMetadataValue{AssignmentEpoch: b.epoch, AssignmentTimestamp: b.now.WallMs}))
	b.soft.meter.Retargeted(convert(members, func(m member) string { return m.id }))
	b.tell("the streams group has a new target assignment", "", true)
	return mine
}

func (b *beat) candidate(m member) *candidate {
	c := &candidate{process: m.ProcessID, now: m.assigned, before: b.lastTarget(m.id), places: convert(b.cfg.RackTags, m.tag)}
	if s := b.soft.members[m.id]; s != nil {
		c.offsets = s.offsets
	}
	return c
}

// tag returns the value of a client tag, or "".
func (m *member) tag(key string) string {
	if i := slices.IndexFunc(m.ClientTags, func(t rs.KeyValue) bool { return t.Key == key }); i >= 0 {
		return m.ClientTags[i].Value
	}
	return ""
}
