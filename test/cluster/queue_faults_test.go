package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestQueues lets a queue meet the faults that matter most to it. With -queues it meets those of the other tests.
func TestQueues(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layout{disks: everything, settings: impatient + "log.cleaner.backoff.ms=100\nauto.leader.rebalance.enable=false\n"})
	q := c.newQueue("jobs", [][]int32{{1, 2, 3}, {2, 3, 1}})
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"retention and compaction overtake the workers", q.fallBehind},
		{"the queue and its state move", func() {
			c.move(q.name, 2, 3)
			c.move(types.ShareGroupStateTopic, 3, 1)
			c.move(q.name, 1, 2, 3)
			c.move(types.ShareGroupStateTopic, 1, 2, 3)
		}},
		{"all nodes lose power", func() { cutPower(c.nodes...); c.start(c.nodes...) }},
	} {
		t.Log(step.name)
		step.run()
		q.awaitAccepts()
	}
	q.check()
	t.Run("QueueTrap01_DeposedLeaderConfirmsNothing", func(t *testing.T) {
		own := *c
		own.t = t
		own.acknowledgeAtPausedLeader()
	})
}

// acknowledgeAtPausedLeader leaves an accept in the socket of a leader that is paused, until its successor has
// given the record to another worker.
func (c *cluster) acknowledgeAtPausedLeader() {
	const name = "deposed"
	c.createTopic(name, 1)
	c.await("a record", func(ctx context.Context) error {
		return c.client(kgo.UnknownTopicRetries(-1)).ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr()
	})
	id := c.beginShareGroup(name, 1, "share.record.lock.duration.ms", "60000")
	acquire := func(member string, from ...*node) (holder *testkit.RawConn) {
		c.await("the record", func(context.Context) error {
			for _, n := range from {
				holder = c.dial(n, n.Node.FirstListener().Name)
				got := testkit.Do(holder, shareFetch(name, member, 0, id, 0), kmsg.NewPtrShareFetchResponse())
				if got.ErrorCode == 0 && len(got.Topics[0].Partitions[0].AcquiredRecords) > 0 {
					return nil
				}
				holder.C.Close()
			}
			return errors.New("it is not delivered")
		})
		return holder
	}
	accept := func(conn *testkit.RawConn, member string) (confirmed func() bool) {
		req := shareAcknowledge(name, member, 1, id, 0, shareAnswer{AcknowledgeTypes: []int8{sharepartition.Accept}})
		sent := conn.Send(req)
		return func() bool {
			resp := testkit.Read(conn, sent, &kmsg.ShareAcknowledgeResponse{Version: req.Version})
			return resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0
		}
	}
	old := c.leader(name)
	first := acquire("first", old)
	old.Freeze()
	confirmedByOld := accept(first, "first")
	second := acquire("second", c.others(old)...)
	if old.Thaw(); confirmedByOld() {
		c.t.Error("the deposed leader has confirmed an accept")
	}
	if !accept(second, "second")() {
		c.t.Error("its successor has not")
	}
}
