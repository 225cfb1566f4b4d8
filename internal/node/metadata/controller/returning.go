package controller

import (
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// returnCheckMs is how often a broker that has come back is offered its partitions.
const returnCheckMs = 5000

// returning are the partitions whose preferred leader has come back and does not lead yet. Kafka
// leaves them to the next check of all partitions, for up to five minutes.
//
// A partition leaves the set for good once that broker leads it. So a leader that hands over
// because its disk is full does not get the partition back every few seconds.
type returning struct {
	partitions keySet
	nextMs     int64
}

// expectLeaders notes the partitions that a broker should lead, or with NoLeader those of all
// brokers. A new controller does not know which have just come back.
func (c *Core) expectLeaders(broker int32, nowMs int64) {
	if !c.opts.Config.AutoRebalance {
		return
	}
	if c.returning.partitions.Len() == 0 {
		c.returning.nextMs = nowMs + returnCheckMs
	}
	for k := range keys(c.index.imbalanced) {
		if part, ok := c.now().Topics.Partition(k.TopicID, k.Partition); ok && (broker == recordschema.NoLeader || part.PreferredReplica() == broker) {
			c.returning.partitions.Load(k)
		}
	}
}

// returnLeaders elects the expected leaders that are in sync by now.
func (c *Core) returnLeaders(nowMs int64) []recordschema.MetadataRecord {
	if c.returning.partitions.Len() == 0 || nowMs < c.returning.nextMs {
		return nil
	}
	waiting := newKeySet()
	for k := range keys(c.returning.partitions) {
		if _, imbalanced := c.index.imbalanced.Get(k); imbalanced {
			waiting.Load(k)
		}
	}
	c.returning.partitions = waiting
	p := c.newPlan()
	c.eachPartition(waiting, p, p.electPreferred)
	if len(p.records) == 0 {
		c.returning.nextMs = nowMs + returnCheckMs
	}
	return p.records
}
