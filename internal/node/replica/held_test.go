package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// replicatedLeader leads a partition with durability=replicated.
func replicatedLeader(t *testing.T, fsynced bool) *rig {
	r := newRig(t, vfs.NewMem())
	cfg := config.DefaultTopicConfig()
	cfg.Durability = config.Replicated
	r.cfg["t"] = cfg
	r.start().apply(&recordschema.TopicRecord{Name: "t", TopicID: topicID(1)}, &recordschema.PartitionRecord{
		TopicID: topicID(1), Replicas: []int32{self}, ISR: []int32{self}, Leader: self, Fsynced: fsynced, Directories: []types.UUID{types.UnassignedDir},
	})
	return r
}

// The topic is no longer strict, and the controller has not taken the mark back. acks=1 does not wait for the
// journal, so a kill would lose what is only in memory.
func TestLeaderHoldsNothingThatItAcknowledgesAtOnce(t *testing.T) {
	r := replicatedLeader(t, true)
	defer r.stop(true)
	l, _ := r.logs.Get(first.TopicPartition())
	for range 10 {
		r.mustProduce(1, first, batchOf(t, 1, strings.Repeat("x", 5000)))
		info, err := r.fs.Stat("/data/t-0/00000000000000000000.log")
		if err != nil {
			t.Fatal(err)
		}
		if info.Size() != l.SizeBytes() {
			t.Fatalf("the file has %d of %d acknowledged bytes", info.Size(), l.SizeBytes())
		}
	}
	eventually(t, "the commit", func() bool { return l.HighWatermark() == 10 })
}

// An append that has seen the old durability is acknowledged at once, so its log must not be strict yet.
func TestTopicBecomesStrictBetweenAppends(t *testing.T) {
	r := replicatedLeader(t, false)
	defer r.stop(true)
	p, _ := r.m.local(first.TopicPartition())
	p.leadership.RLock() // as that append does
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.reconfigure(new(config.DefaultTopicConfig()))
	}()
	for p.leadership.TryRLock() && !p.view.Load().Waits(1) { // until the change waits for the lock, or has not
		p.leadership.RUnlock()
		time.Sleep(time.Millisecond)
	}
	if p.view.Load().Waits(1) {
		t.Error("the change has not waited for the append")
	}
	p.leadership.RUnlock()
	<-done
	if !p.view.Load().Waits(1) {
		t.Error("the partition is not strict")
	}
}
