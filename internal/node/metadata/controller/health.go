package controller

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// OnlyHangsTag is set in a heartbeat if a hung disk is the broker's only reason to ask for fencing.
const OnlyHangsTag apis.Flag = 10_033

// deadAfterMs is how long a disk may hang before its broker is fenced whatever that leaves of an ISR. It is Kafka's default
// lag limit, after which a replica counts as failed there too.
const deadAfterMs = 30_000

// healthOf returns the report in a broker's last heartbeat.
func (c *Core) healthOf(id int32) replicahealth.Report {
	if pr := c.progress[id]; pr != nil {
		return pr.health
	}
	return replicahealth.Report{}
}

// rank ranks the candidates of an election, in the order of the assignment. A slow disk counts in every durability mode,
// because choosing another leader costs nothing.
func (b *change) rank(isCandidate func(int32) bool) replicahealth.Ranking {
	candidates := make([]replicahealth.Replica, 0, len(b.replicas))
	for _, id := range b.replicas {
		if isCandidate(id) {
			cannotLead := b.transfers && id == b.part.Leader
			candidates = append(candidates, replicahealth.Replica{ID: id, Report: b.core.healthOf(id), Dir: b.directory(id), CannotLead: cannotLead})
		}
	}
	return replicahealth.Rank(candidates, replicahealth.ToLead, true)
}

// transfer answers a leader that asks to be replaced. The leader stays in the ISR, unless the replicas that outrank it
// reach the floor without it. One that is merely unreachable always stays, because it can follow.
func (b *change) transfer(lacksCommitted, isUnreachable bool) {
	others := without(b.isr, b.part.Leader)
	if lacksCommitted {
		if slices.ContainsFunc(others, b.acceptable) {
			b.isr = others
		}
		return
	}
	b.transfers = true
	leader := b.rank(b.validLeader).Of(b.part.Leader)
	minISR := min(b.minISR, len(b.replicas))
	if isUnreachable { // its followers may only be waiting for their own disks
		b.transfers = leader.Problem == replicahealth.Unreachable && len(leader.Better) > 0
		return
	}
	b.transfers = len(leader.Better) >= minISR
	if len(leader.Better) >= replicahealth.Floor(minISR) {
		b.isr = others
	}
}

// fencingHelps reports whether to fence a broker with a hung disk. Some partition must have a better replica in sync, or
// all would only lose their leader. Fencing shrinks every ISR of the broker, so until deadAfterMs each must keep its floor.
func (c *Core) fencingHelps(id int32) bool {
	var brokers []replicahealth.Replica
	for b := range c.now().Cluster.All() {
		if c.isActive(b.ID) {
			brokers = append(brokers, replicahealth.Replica{ID: b.ID, Report: c.healthOf(b.ID)})
		}
	}
	hung := replicahealth.Rank(brokers, replicahealth.ToStay, true).Of(id)
	if len(hung.Better) == 0 {
		return false
	}
	p, helps := c.newPlan(), false
	for k := range keys(c.index.isr[id]) {
		topic, ok := c.now().Topics.ByID(k.TopicID)
		if !ok {
			continue
		}
		part := topic.Partitions[k.Partition]
		others, floor := len(part.ISR)-1, replicahealth.Floor(min(p.rules(topic.Name).minISR, len(part.Replicas)))
		if 0 < others && others < floor && hung.WaitMs < deadAfterMs {
			return false
		}
		helps = helps || slices.ContainsFunc(hung.Better, part.InISR)
	}
	return helps
}
