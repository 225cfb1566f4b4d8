package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	loadTopic      = "load"
	loadPartitions = 3
)

// load is a cluster with a producer, a consumer and a client that commits offsets.
//
// The producer is idempotent, never gives a record up, and numbers the records of each
// partition from 0. So every record must be at the offset of its number. A record that is
// lost, duplicated or reordered breaks that.
type load struct {
	*cluster
	producer     *kgo.Client
	paddingBytes atomic.Int64
	sent, acked  [loadPartitions]atomic.Int64
	stop         func() // waits for the clients

	// The rest belongs to the clients until stop has returned.
	seen    history
	commits map[string]int64 // acknowledged ones, by group
}

// history has the leader epoch of each record that a consumer got. A record that vanished
// and was sent again has another one.
type history [loadPartitions][]int32

func newLoad(c *cluster, settings ...string) *load {
	c.createTopic(loadTopic, loadPartitions, append(settings, "segment.bytes=1048576")...)
	c.kit.Allow(loadUser, kmsg.ACLResourceTypeTopic, loadTopic, kadm.OpWrite, kadm.OpRead)
	c.kit.Allow(loadUser, kmsg.ACLResourceTypeGroup, "group-*", kadm.OpRead)
	l := &load{cluster: c, commits: map[string]int64{}}
	l.producer = c.clientOf(loadUser, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.StopProducerOnDataLossDetected(), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(2*time.Second))
	consumer, committer := l.consumer(), kadm.NewClient(c.clientOf(loadUser))
	c.await("the first commit", func(ctx context.Context) error { return l.commit(ctx, committer) })
	ctx, cancel := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	repeat := func(pause time.Duration, do func()) {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				do()
			}
		})
	}
	pause := 20 * time.Millisecond
	if *soak {
		pause = time.Millisecond
	}
	repeat(pause, l.produce)
	repeat(pause, func() { l.consume(ctx, consumer, &l.seen) })
	repeat(100*time.Millisecond, func() { _ = l.commit(ctx, committer) })
	l.stop = func() { cancel(); clients.Wait() }
	c.t.Cleanup(l.stop)
	l.awaitHealthy()
	return l
}

func (l *load) produce() {
	for p := range int32(loadPartitions) {
		if l.sent[p].Load()-l.acked[p].Load() >= 200 {
			continue
		}
		n, value := l.sent[p].Add(1)-1, make([]byte, 100+l.paddingBytes.Load())
		binary.BigEndian.PutUint64(value, uint64(n))
		l.producer.Produce(context.Background(), &kgo.Record{Topic: loadTopic, Partition: p, Value: value}, func(r *kgo.Record, err error) {
			if err != nil || r.Offset != n {
				l.violation("record %d of partition %d was answered with offset %d, error %v", n, p, r.Offset, err)
			}
			l.acked[p].Add(1)
		})
	}
}

func (l *load) consumer() *kgo.Client {
	return l.clientOf(loadUser, kgo.ConsumeTopics(loadTopic), kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()), kgo.FetchMaxWait(500*time.Millisecond))
}

func (l *load) consume(ctx context.Context, cl *kgo.Client, h *history) {
	fetches := cl.PollFetches(ctx)
	fetches.EachError(func(_ string, p int32, err error) {
		if errors.As(err, new(*kgo.ErrDataLoss)) || errors.As(err, new(*kerr.Error)) && !kerr.IsRetriable(err) {
			l.violation("the consumer of partition %d: %v", p, err)
		}
	})
	fetches.EachRecord(func(r *kgo.Record) {
		if n, want := int64(binary.BigEndian.Uint64(r.Value)), int64(len(h[r.Partition])); n != want || r.Offset != want {
			l.violation("partition %d: got record %d at offset %d, want %d", r.Partition, n, r.Offset, want)
		}
		h[r.Partition] = append(h[r.Partition], r.LeaderEpoch)
	})
}

// commit uses a new group for each offset, so that no later commit can hide the loss of one.
func (l *load) commit(ctx context.Context, admin *kadm.Client) error {
	n := int64(len(l.commits) + 1)
	group := fmt.Sprint("group-", n)
	var offsets kadm.Offsets
	offsets.AddOffset(loadTopic, 0, n, -1)
	err := admin.CommitAllOffsets(ctx, group, offsets)
	if err == nil {
		l.commits[group] = n
	}
	return err
}

// awaitAcks waits until each partition has acknowledged a record that is sent after the call.
func (l *load) awaitAcks() {
	l.t.Helper()
	var before [loadPartitions]int64
	for p := range before {
		before[p] = l.sent[p].Load()
	}
	l.await("acknowledgements", func(context.Context) error {
		for p := range before {
			if acked := l.acked[p].Load(); acked <= before[p] {
				return fmt.Errorf("partition %d stands at %d", p, acked)
			}
		}
		return nil
	})
}

func (l *load) awaitHealthy() {
	l.t.Helper()
	l.awaitAcks()
	l.awaitInSync()
}

// check stops the clients, and compares what they were told with what the cluster has now.
func (l *load) check(faults int) {
	l.t.Helper()
	l.stop()
	l.await("the last acknowledgements", l.producer.Flush)
	var final history
	records, reader := 0, l.consumer()
	for p := range final {
		l.await("all acknowledged records", func(ctx context.Context) error {
			for int64(len(final[p])) < l.sent[p].Load() && ctx.Err() == nil {
				l.consume(ctx, reader, &final)
			}
			return ctx.Err()
		})
		if seen := l.seen[p]; len(seen) > len(final[p]) || !slices.Equal(seen, final[p][:len(seen)]) {
			l.violation("records of partition %d that a consumer got have vanished", p)
		}
		records += len(final[p])
	}
	l.await("all committed offsets", func(ctx context.Context) error {
		fetched := l.admin.FetchManyOffsets(ctx, slices.Sorted(maps.Keys(l.commits))...)
		for group, want := range l.commits {
			if got, _ := fetched[group].Fetched.Lookup(loadTopic, 0); got.At != want {
				return cmp.Or(fetched[group].Err, fmt.Errorf("%s has offset %d, want %d", group, got.At, want))
			}
		}
		return nil
	})
	l.checkAbandoned()
	l.awaitEqualReplicas(loadTopic, loadPartitions)
	l.awaitEqualReplicas("__consumer_offsets", 3)
	l.t.Logf("checked: %s, %d faults, %d records, %d commits", l.t.Name(), faults, records, len(l.commits))
}
