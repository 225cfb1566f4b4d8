package replica

import (
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// ledPartition returns a partition that this broker leads, with three durable records.
func ledPartition(t *testing.T) (*rig, *Partition) {
	t.Helper()
	r := newRig(t, vfs.NewMem()).start()
	t.Cleanup(func() { r.stop(false) })
	r.topic("t", topicID(1), 1, 0)
	tp := tpID("t", topicID(1), 0)
	r.mustProduce(-1, tp, batchOf(t, 1000, "a", "b", "c"))
	return r, r.m.table.Load().get("t", 0)
}

// TestDurableEndFromBeforeATruncation truncates the log and begins a new epoch while an
// fsync is being reported. The old report must not make later records count as durable.
func TestDurableEndFromBeforeATruncation(t *testing.T) {
	r, led := ledPartition(t)
	l := led.view.Load().log
	// A second partition on the same log, which the scheduler does not know. It looks at the
	// clock just before it takes its lock, the last moment at which a truncation can come first.
	var p *Partition
	opts := r.opts
	opts.SteadyMs = func() int64 {
		if err := l.TruncateTo(0); err != nil {
			t.Fatal(err)
		}
		p.core.BecomeLeader(0, partition.State{Leader: self, LeaderEpoch: 2, PartitionEpoch: 2, Replicas: []int32{self}, ISR: []int32{self}}, logEnds(l))
		return 0
	}
	m := New(opts)
	defer m.Close()
	p = newPartition(m, led.tp, new(config.DefaultTopicConfig()), 0)
	p.view.Store(&view{p: p, log: l})
	p.durable()
	if l.LogEndOffset() != 0 {
		t.Fatal("the log was not truncated during the report")
	}
	p.core.LocalAppended(0, 3)
	if hw := p.core.HighWatermark(); hw != 0 {
		t.Errorf("the high watermark is %d with nothing durable", hw)
	}
}

// TestAcknowledgementAcrossATruncation accepts a produce request as the leader. The
// broker then becomes a follower, and its high watermark rises over other records at the
// same offsets. The request must not be acknowledged for those.
func TestAcknowledgementAcrossATruncation(t *testing.T) {
	r, p := ledPartition(t)
	waiting := partition.Append{Acks: -1, NextOffset: 4, Reign: p.view.Load().Reign}
	if done, code := p.acked(waiting); done {
		t.Fatalf("an append above the high watermark is answered with %v", code)
	}
	deposed := sync.OnceFunc(func() { r.changeLeader(topicID(1), 0, self+1) })
	done, code := p.ackedBy(waiting, func(*log.Log) partition.Reached {
		deposed()
		return partition.Reached{Durable: 5, HighWatermark: 5}
	})
	if !done || code != kerrors.NotLeaderOrFollower {
		t.Errorf("done %v with %v, want %v", done, code, kerrors.NotLeaderOrFollower)
	}
}
