package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const reasonStops = "it stops"

// Fencing says why a broker is fenced.
type Fencing struct {
	Broker int32
	Reason string
	// Planned is true if the broker stops, as somebody has told it to.
	Planned bool
}

// Tally counts partitions by broker.
type Tally map[int32]int

// String returns the counts in the order of the brokers, as in "broker 1: 20, broker 3: 4".
func (t Tally) String() string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(t)) {
		parts = append(parts, fmt.Sprintf("broker %d: %d", id, t[id]))
	}
	return strings.Join(parts, ", ")
}

// Events is what the records of one command do to brokers, leaders and ISRs.
type Events struct {
	Fenced   []Fencing
	Unfenced []int32
	Evicted  []Eviction

	// Partitions is how many get another leader or ISR, and First is the name of one of them.
	Partitions int
	First      string

	Elected, LeftISR, JoinedISR Tally
	// Leaderless is how many partitions lose their leader and get no other.
	Leaderless int
	// Unclean is how many elections may lose records.
	Unclean int
}

// Events sums up the records of the last command. Call it before they are replayed.
func (c *Core) Events(records []recordschema.MetadataRecord) Events {
	e := Events{Elected: Tally{}, LeftISR: Tally{}, JoinedISR: Tally{}}
	e.Evicted, c.evictions.planned = c.evictions.planned, nil
	p := c.newPlan()
	var keys []types.PartitionKey
	for _, rec := range records {
		switch r := rec.(type) {
		case *recordschema.BrokerRegistrationChangeRecord:
			switch r.Fenced {
			case recordschema.FencingFence:
				reason := c.progress[r.BrokerID].fencedFor
				e.Fenced = append(e.Fenced, Fencing{Broker: r.BrokerID, Reason: reason, Planned: reason == reasonStops})
			case recordschema.FencingUnfence:
				e.Unfenced = append(e.Unfenced, r.BrokerID)
			}
		case *recordschema.RegisterBrokerRecord:
			if last, ok := c.now().Cluster.Broker(r.BrokerID); ok && !last.Fenced && r.Fenced {
				e.Fenced = append(e.Fenced, Fencing{Broker: r.BrokerID, Reason: "it has started again"})
			}
		case *recordschema.PartitionChangeRecord:
			k := types.PartitionKey{TopicID: r.TopicID, Partition: r.PartitionID}
			if part, ok := p.partition(k); ok {
				if p.changed[k] == nil {
					keys = append(keys, k)
				}
				p.merge(part, r)
			}
		}
	}
	for _, k := range keys {
		topic, _ := c.now().Topics.ByID(k.TopicID)
		if after, _ := p.partition(k); e.count(topic.Partitions[k.Partition], after) {
			if e.Partitions++; e.Partitions == 1 {
				e.First = types.TopicPartition{Topic: topic.Name, Partition: k.Partition}.String()
			}
		}
	}
	return e
}

// count adds the change of one partition, and reports whether its leader or ISR has changed.
func (e *Events) count(before, after *image.Partition) bool {
	left, joined := withoutAll(before.ISR, after.ISR), withoutAll(after.ISR, before.ISR)
	for _, id := range left {
		e.LeftISR[id]++
	}
	for _, id := range joined {
		e.JoinedISR[id]++
	}
	switch after.Leader {
	case before.Leader:
		return len(left)+len(joined) > 0
	case recordschema.NoLeader:
		e.Leaderless++
	default:
		e.Elected[after.Leader]++
		if after.ElectedUncleanly(before) {
			e.Unclean++
		}
	}
	return true
}
