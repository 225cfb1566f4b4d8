package world

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// This file asks a new leader at once, while its high watermark may still be below that of the leader before it.

func (w *world) noteNewLeader(n *node, p *partition) {
	if p.topic.isInternal {
		close(w.newCoordinator)
		w.newCoordinator = make(chan struct{})
	}
	for _, ask := range w.onNewLeader {
		w.clientHost.Start(func() { ask(n, p) })
	}
}

// askNewCoordinator fetches the offset again and again, so that it gets one of the first answers after the load.
func (c *counter) askNewCoordinator(n *node, p *partition) {
	if p.Topic != offsetsLog {
		return
	}
	reader := c.newCaller("reader of "+c.group, c.logs)
	defer reader.client.Close()
	for backoff := time.Millisecond; backoff < time.Second && !c.isOver; backoff *= 2 {
		confirmed := c.confirmed
		epoch := reader.epochLedBy(n, offsetsLog)
		answer, err := reader.askNode(n, offsetFetchRequest(c.group, c.topics[0]), "of group "+c.group)
		if err != nil {
			time.Sleep(backoff)
			continue
		}
		if epoch != noEpoch && reader.epochLedBy(n, offsetsLog) == epoch {
			c.count("answers of new coordinators")
			c.requireConfirmed(confirmed, answer.(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0].Offset)
		}
		return
	}
}

func askNewLeaders(ps *probes) {
	c := ps.newCaller("early reader", nil)
	questions := make(chan func(), 8) // further elections go without
	ps.onNewLeader = append(ps.onNewLeader, func(n *node, p *partition) {
		if !p.topic.isInternal && len(questions) < cap(questions) {
			questions <- func() { c.askForCommittedEnd(n, p) }
		}
	})
	for question := range questions {
		question()
	}
}

// askForCommittedEnd judges the answer only of the newest leader of a partition that has never lost a record.
func (c *caller) askForCommittedEnd(n *node, p *partition) {
	c.look()
	end := p.committed
	epoch := p.state.LeaderEpoch
	isJudged := func() bool {
		c.look()
		isNewest := p.existsIn(c.metadata) && p.state.Leader == n.id && p.state.LeaderEpoch == epoch && p.hasJudgedLeader()
		return isNewest && p.losses == 0 && !p.mayHaveLost && p.replicas[n.id].excuse == nil
	}
	request := listOffsetsRequest(p.Topic, latestOffset)
	request.IsolationLevel = 0
	request.Topics[0].Partitions[0].Partition = p.Partition
	answer, err := c.askNode(n, request, fmt.Sprint("of ", p))
	if err == nil && isJudged() {
		c.count("answers of new leaders")
		if told := answer.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset; told < end {
			c.fail(promise.EndStays, "node %d says that %v ends at %d, and %d was committed", n.id, p, told, end)
		}
	}
	_, err = c.askNode(n, newFetch(p, end), fmt.Sprintf("of %v from %d", p, end))
	if errors.Is(err, kerr.OffsetOutOfRange) && isJudged() && p.highestStart <= end {
		c.fail(promise.EndStays, "node %d says that the committed end %d of %v is out of range", n.id, end, p)
	}
}
