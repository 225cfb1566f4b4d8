package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Election types in ElectLeaders requests (ElectionType).
const (
	electionTypePreferred int8 = 0
	electionTypeUnclean   int8 = 1
)

// ElectLeaders elects preferred leaders, or unclean leaders for partitions without one
// (KIP-183, KIP-460). Without a topic list it covers every partition, and the response
// omits those that need no election.
func (c *Core) ElectLeaders(req *kmsg.ElectLeadersRequest) Result[*kmsg.ElectLeadersResponse] {
	resp := kmsg.NewPtrElectLeadersResponse()
	resp.Version = req.Version
	wanted, named := lossreport.LeaderIn(req)
	if req.ElectionType != electionTypePreferred && req.ElectionType != electionTypeUnclean && !named {
		return Result[*kmsg.ElectLeadersResponse]{Response: unknownElection(req, resp)}
	}
	p := c.newPlan()
	var messages messageLimit
	elect := func(topic string, id int32) *kerrors.Error {
		if named {
			return messages.apply(c.electWanted(p, topic, id, electionTypeUnclean, &wanted))
		}
		return messages.apply(c.electLeader(p, topic, id, req.ElectionType))
	}
	if req.Topics == nil {
		for t := range c.now().Topics.All() {
			out := kmsg.NewElectLeadersResponseTopic()
			out.Topic = t.Name
			for i := range t.Partitions {
				if err := elect(t.Name, int32(i)); err == nil || err.Code != kerrors.ElectionNotNeeded {
					out.Partitions = append(out.Partitions, electionAnswer(int32(i), err))
				}
			}
			resp.Topics = append(resp.Topics, out)
		}
	}
	for _, t := range req.Topics {
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = t.Topic
		for _, id := range t.Partitions {
			out.Partitions = append(out.Partitions, electionAnswer(id, elect(t.Topic, id)))
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(p.records) > maxRecordsPerUserOp {
		resp.ErrorCode = int16(kerrors.PolicyViolation)
		resp.Topics = nil
		return Result[*kmsg.ElectLeadersResponse]{Response: resp, Refused: errExcessivelyLargeBatch}
	}
	return Result[*kmsg.ElectLeadersResponse]{Records: p.records, Response: resp}
}

func electionAnswer(id int32, err *kerrors.Error) kmsg.ElectLeadersResponseTopicPartition {
	out := kmsg.NewElectLeadersResponseTopicPartition()
	out.Partition, out.ErrorCode, out.ErrorMessage = id, errCode(err), messagePtr(err)
	return out
}

func unknownElection(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse) *kmsg.ElectLeadersResponse {
	err := kerrors.New(kerrors.InvalidRequest, "Unknown election type %d", req.ElectionType)
	resp.ErrorCode = errCode(err)
	for _, t := range req.Topics {
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = t.Topic
		for _, id := range t.Partitions {
			out.Partitions = append(out.Partitions, electionAnswer(id, err))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (c *Core) electLeader(p *plan, topicName string, id int32, electionType int8) *kerrors.Error {
	return c.electWanted(p, topicName, id, electionType, nil)
}

// electWanted is electLeader with a value for change.wanted.
func (c *Core) electWanted(p *plan, topicName string, id int32, electionType int8, wanted *int32) *kerrors.Error {
	topic, ok := c.now().Topics.ByName(topicName)
	if !ok {
		return kerrors.New(kerrors.UnknownTopicOrPartition, "No such topic as %.249s", topicName)
	}
	k := types.PartitionKey{TopicID: topic.ID, Partition: id}
	part, ok := p.partition(k)
	if !ok {
		return kerrors.New(kerrors.UnknownTopicOrPartition, "No such partition as %s-%d", topicName, id)
	}
	preferred := electionType == electionTypePreferred
	needed := func() bool {
		return preferred && part.Leader != part.PreferredReplica() || !preferred && part.Leader == recordschema.NoLeader
	}
	if needed() || !c.isActive(part.Leader) {
		part = p.catchUp(k)
	}
	if !needed() {
		return kerrors.New(kerrors.ElectionNotNeeded, "Leader election not needed for topic partition.")
	}
	b := p.change(k, part, topicName)
	b.election = electUnclean
	b.wanted = wanted
	if preferred {
		b.election = electPreferred
	}
	if _, rec := p.commit(b); rec != nil {
		return nil
	}
	if s := b.rank(b.validLeader).Of(part.PreferredReplica()); preferred && len(s.Better) > 0 {
		return kerrors.New(kerrors.PreferredLeaderNotAvailable, "The preferred leader was not elected: broker %d %v.", s.ID, s)
	}
	if preferred {
		return kerrors.New(kerrors.PreferredLeaderNotAvailable, "The preferred leader was not available.")
	}
	return kerrors.New(kerrors.EligibleLeadersNotAvailable, "Eligible topic partition leaders are not available.")
}

// Tick does the work that has become due, one step per call. It first fences brokers
// whose session has expired or that are silent, then goes on with sweeps, then evicts failed
// replicas, then retries unclean elections, then elects preferred leaders. Call it at NextTickMs, and again as
// long as it returns records.
func (c *Core) Tick(nowMs int64) Result[struct{}] {
	if records, due := c.fenceExpired(nowMs); due {
		return Result[struct{}]{Records: records}
	}
	if records := c.fenceSilent(nowMs); len(records) > 0 {
		return Result[struct{}]{Records: records}
	}
	if records := c.sweepOn(); len(records) > 0 {
		return Result[struct{}]{Records: records}
	}
	if records := c.evictFailed(nowMs); len(records) > 0 {
		return Result[struct{}]{Records: records}
	}
	if records := c.tickLeases(nowMs); len(records) > 0 {
		return Result[struct{}]{Records: records}
	}
	// Repeat each pass until it returns no records. A call sees the result of the one
	// before only after its records are replayed.
	if nowMs >= c.nextUncleanMs {
		if records := c.retryUncleanElections(); len(records) > 0 {
			return Result[struct{}]{Records: records}
		}
		c.nextUncleanMs = nowMs + c.opts.Config.UncleanElectionIntervalMs
	}
	if c.opts.Config.AutoRebalance && nowMs >= c.nextBalanceMs {
		if records := c.balanceLeaders(); len(records) > 0 {
			return Result[struct{}]{Records: records}
		}
		c.nextBalanceMs = nowMs + c.balanceIntervalMs()
	}
	return Result[struct{}]{Records: c.returnLeaders(nowMs)}
}

func (c *Core) balanceIntervalMs() int64 { return c.opts.Config.ImbalanceCheckIntervalSeconds * 1000 }

// NextTickMs returns the time at which Tick has work to do.
func (c *Core) NextTickMs() int64 {
	if c.Sweeping() {
		return 0
	}
	next := min(c.nextUncleanMs, c.nextSilenceMs())
	if c.opts.Config.AutoRebalance {
		next = min(next, c.nextBalanceMs)
	}
	if c.returning.partitions.Len() > 0 {
		next = min(next, c.returning.nextMs)
	}
	if c.mayHaveToEvict() {
		next = min(next, c.evictions.nextMs)
	}
	if c.hasLeases() {
		next = min(next, c.leases.nextCheckMs)
	}
	if _, at, ok := c.oldestSession(); ok {
		next = min(next, c.expiresMs(at)+1)
	}
	return next
}

// retryUncleanElections elects leaders for partitions without one, where
// unclean.leader.election.enable allows it.
func (c *Core) retryUncleanElections() []recordschema.MetadataRecord {
	p := c.newPlan()
	c.eachPartition(c.index.leaderless(), p, func(t *image.Topic, k types.PartitionKey) {
		if p.rules(t.Name).unclean {
			_ = c.electLeader(p, t.Name, k.Partition, electionTypeUnclean)
		}
	})
	return p.records
}

// balanceLeaders elects preferred replicas again where they can lead.
func (c *Core) balanceLeaders() []recordschema.MetadataRecord {
	p := c.newPlan()
	c.eachPartition(c.index.imbalanced, p, p.electPreferred)
	return p.records
}

// electPreferred lets the preferred replica lead if it can, and is not on probation. While a broker is down, it
// cannot on all of that broker's partitions, so this is found out quickly.
func (p *plan) electPreferred(t *image.Topic, k types.PartitionKey) {
	part := t.Partitions[k.Partition]
	preferred := part.PreferredReplica()
	if part.Leader == recordschema.NoLeader || part.InISR(preferred) && !p.c.onProbation(preferred) {
		_ = p.c.electLeader(p, t.Name, k.Partition, electionTypePreferred)
	}
}

// eachPartition visits the partitions of a set until the plan has enough records.
func (c *Core) eachPartition(set keySet, p *plan, visit func(*image.Topic, types.PartitionKey)) {
	for k := range keys(set) {
		if len(p.records) >= maxElectionsPerTick {
			return
		}
		if t, ok := c.now().Topics.ByID(k.TopicID); ok {
			visit(t, k)
		}
	}
}
