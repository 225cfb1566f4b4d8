package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// acksOneLoad writes with acks=1 to one partition in each durability, and lets consumers start all the time.
// Each of its clients sticks to one node, as real ones do while their metadata is old.
//
// Every acknowledged record must stay at its offset. No consumer may be told that a committed offset does not exist.
type acksOneLoad struct {
	*cluster
	topics []*acksOneTopic
	// writing is shared by the writers. See atRest.
	writing sync.RWMutex
	values  atomic.Int64
	// writes and starts count the finished attempts at each node, by its id.
	writes, starts [4]atomic.Int64
	stop           func() // waits for the clients
}

type acksOneTopic struct {
	name string
	id   [16]byte

	mu        sync.Mutex
	acked     map[int64]string // by offset
	end       int64            // the offset after the last of those
	committed int64            // the highest high watermark that a consumer has seen
}

func (t *acksOneTopic) offsets() (end, committed int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.end, t.committed
}

// newAcksOneLoad creates topics whose names begin with prefix, and starts the clients.
func (c *cluster) newAcksOneLoad(prefix string, replicas []int32, settings ...string) *acksOneLoad {
	l := &acksOneLoad{cluster: c}
	for _, durability := range []string{"strict", "replicated", "relaxed"} {
		t := &acksOneTopic{name: prefix + "-" + durability, acked: map[int64]string{}}
		// Below min.insync.replicas a leader has nobody to wait for, and acks=1 promises less.
		c.createPlaced(t.name, [][]int32{replicas}, append([]string{"durability=" + durability, "min.insync.replicas=1"}, settings...)...)
		c.await("the id of "+t.name, func(ctx context.Context) error {
			listed, err := c.admin.ListTopics(kadm.WithAuthorizedOps(ctx), t.name) // which is never cached
			t.id = listed[t.name].ID
			return errors.Join(err, listed[t.name].Err)
		})
		l.topics = append(l.topics, t)
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	repeat := func(pause time.Duration, act func()) {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				act()
			}
		})
	}
	var opened []*kgo.Client
	for _, t := range l.topics {
		cl := c.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProduceRequestTimeout(time.Second),
			kgo.RequestTimeoutOverhead(20*time.Second))
		opened = append(opened, cl)
		for _, n := range c.nodes {
			repeat(10*time.Millisecond, func() { l.write(ctx, cl, n, t) })
			repeat(100*time.Millisecond, func() { l.startConsumer(ctx, cl, n, t) })
		}
	}
	l.stop = sync.OnceFunc(func() {
		cancel()
		clients.Wait()
		for _, cl := range opened {
			cl.Close()
		}
	})
	c.t.Cleanup(l.stop)
	return l
}

// write sends one record to a node, whether that leads or not.
func (l *acksOneLoad) write(ctx context.Context, cl *kgo.Client, n *node, t *acksOneTopic) {
	l.writing.RLock()
	defer l.writing.RUnlock()
	defer l.writes[n.id].Add(1)
	value := fmt.Sprintf("record %d of node %d", l.values.Add(1), n.id)
	builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	builder.Append(time.Now().UnixMilli(), nil, []byte(value))
	batch, err := builder.Build()
	if err != nil {
		l.violation("no batch: %v", err)
		return
	}
	req := &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{TopicID: t.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
	resp, err := req.RequestWith(ctx, cl.SeedBrokers()[n.id-1])
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return
	}
	offset := resp.Topics[0].Partitions[0].BaseOffset
	t.mu.Lock()
	defer t.mu.Unlock()
	if other, taken := t.acked[offset]; taken {
		l.violation("acks=1 has lost a record: offset %d of %s was given to %s and to %s", offset, t.name, other, value)
	}
	t.acked[offset] = value
	t.end = max(t.end, offset+1)
}

// startConsumer does what a new member of a group does: it asks a node who leads, and goes on there at a committed
// offset. It asks only about the node itself, since the others have their own consumers.
func (l *acksOneLoad) startConsumer(ctx context.Context, cl *kgo.Client, n *node, t *acksOneTopic) {
	defer l.starts[n.id].Add(1)
	broker := cl.SeedBrokers()[n.id-1]
	_, committed := t.offsets()
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}}).RequestWith(ctx, broker)
	if err != nil || len(metadata.Topics[0].Partitions) == 0 || metadata.Topics[0].Partitions[0].Leader != n.id {
		return
	}
	epoch := metadata.Topics[0].Partitions[0].LeaderEpoch
	const latest = -1
	list := kmsg.NewPtrListOffsetsRequest()
	list.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: epoch, Timestamp: latest}},
	}}
	if listed, err := list.RequestWith(ctx, broker); err == nil {
		if got := listed.Topics[0].Partitions[0]; got.ErrorCode == 0 && got.Offset < committed {
			l.violation("node %d says that %s ends at %d, although %d is committed", n.id, t.name, got.Offset, committed)
		}
	}
	got, err := t.fetch(ctx, broker, epoch, committed)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		l.violation("node %d tells a consumer of %s to reset at the committed offset %d", n.id, t.name, committed)
	}
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.committed = max(t.committed, got.HighWatermark)
	}
}

func (t *acksOneTopic) fetch(ctx context.Context, from *kgo.Broker, leaderEpoch int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.CurrentLeaderEpoch = leaderEpoch
	wanted.FetchOffset = offset
	wanted.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	got := &resp.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}

// atRest calls do while nobody writes and all acknowledged records are committed. A fault begins that way,
// because acks=1 cannot keep the records that are on their way to the followers at that very moment.
func (l *acksOneLoad) atRest(do func()) {
	l.t.Helper()
	l.writing.Lock()
	defer l.writing.Unlock()
	l.await("the acknowledged records to be committed", func(context.Context) error {
		for _, t := range l.topics {
			if end, committed := t.offsets(); committed < end && !l.t.Failed() {
				return fmt.Errorf("%s has acknowledged offset %d, and committed only those below %d", t.name, end-1, committed)
			}
		}
		return nil
	})
	do()
}

// awaitProgress returns when each topic has committed records that are written after the call.
func (l *acksOneLoad) awaitProgress() {
	l.t.Helper()
	for _, t := range l.topics {
		before, _ := t.offsets()
		l.await("new records in "+t.name, func(context.Context) error {
			if _, committed := t.offsets(); committed <= before+1 {
				return fmt.Errorf("it stands at %d", committed)
			}
			return nil
		})
	}
}

// awaitAttempts returns when the writers and consumers of a node have had another go.
func (l *acksOneLoad) awaitAttempts(n *node) {
	l.t.Helper()
	for _, count := range []*atomic.Int64{&l.writes[n.id], &l.starts[n.id]} {
		want := count.Load() + int64(len(l.topics))*2
		l.await("more requests", func(context.Context) error {
			if got := count.Load(); got < want {
				return fmt.Errorf("node %d has had %d of %d", n.id, got, want)
			}
			return nil
		})
	}
}

// check stops the clients, and reads what they have written. All nodes must be back.
func (l *acksOneLoad) check() {
	l.t.Helper()
	l.awaitProgress()
	l.atRest(func() {})
	l.stop()
	for _, t := range l.topics {
		stored := map[int64]string{}
		next := int64(0)
		l.await("the records of "+t.name, func(ctx context.Context) error {
			for next < t.end && !l.t.Failed() {
				answer, err := t.fetch(ctx, l.cl.SeedBrokers()[l.leader(t.name).id-1], -1, next)
				if err != nil {
					return err
				}
				got, after := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: next}, answer, decompressor, nil)
				if after == next {
					return errors.Join(got.Err, fmt.Errorf("nothing follows offset %d", next))
				}
				for _, r := range got.Records {
					stored[r.Offset] = string(r.Value)
				}
				next = after
			}
			return nil
		})
		for offset, value := range t.acked {
			if stored[offset] != value {
				l.violation("acks=1 has lost a record: offset %d of %s was given to %s, and has %q", offset, t.name, value, stored[offset])
			}
		}
	}
	if l.t.Failed() {
		l.t.FailNow()
	}
}
