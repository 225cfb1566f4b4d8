package load

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// retryBackoff is the Java client's first pause before a retry. franz-go's own pauses
// last seconds, which would hide the broker's share of a failover.
const retryBackoff = 100 * time.Millisecond

// Numbered is an idempotent producer that writes a numbered record every millisecond to a
// topic with one partition, whichever broker leads it.
type Numbered struct {
	client       *kgo.Client
	topic        string
	ctx          context.Context // ends with the first record that fails, or with Close
	cancel       context.CancelCauseFunc
	stop, done   chan struct{}
	sent, acked  atomic.Uint64
	lastAck      time.Time // belongs to the callbacks, which run one at a time
	longestPause atomic.Int64
}

// StartNumbered starts to produce. Call Close in the end.
func StartNumbered(addrs []string, topic string, more ...kgo.Opt) (*Numbered, error) {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addrs...), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.MaxBufferedRecords(1 << 20), kgo.MetadataMinAge(retryBackoff), kgo.RetryBackoffFn(func(int) time.Duration { return retryBackoff })}, more...)...)
	if err != nil {
		return nil, err
	}
	n := &Numbered{client: client, topic: topic, stop: make(chan struct{}), done: make(chan struct{})}
	n.ctx, n.cancel = context.WithCancelCause(context.Background())
	go n.produce()
	return n, nil
}

func (n *Numbered) produce() {
	defer close(n.done)
	for tick := time.Tick(time.Millisecond); n.ctx.Err() == nil; {
		select {
		case <-n.stop:
			return
		case <-tick:
		}
		value := make([]byte, 100)
		binary.BigEndian.PutUint64(value, n.sent.Add(1))
		n.client.Produce(n.ctx, kgo.SliceRecord(value), func(_ *kgo.Record, err error) {
			if err != nil {
				n.cancel(err)
				return
			}
			n.noteAck(time.Now())
		})
	}
}

func (n *Numbered) noteAck(now time.Time) {
	if n.acked.Add(1) > 1 {
		n.longestPause.Store(max(n.longestPause.Load(), int64(now.Sub(n.lastAck))))
	}
	n.lastAck = now
}

// LongestPause returns the longest time between two acknowledgements so far.
func (n *Numbered) LongestPause() time.Duration { return time.Duration(n.longestPause.Load()) }

func (n *Numbered) await(what string, every time.Duration, done func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(n.ctx, ioTimeout)
	defer cancel()
	for !done(ctx) {
		if ctx.Err() != nil {
			return fmt.Errorf("%s: waiting for %s: %w", n.topic, what, context.Cause(ctx))
		}
		time.Sleep(every)
	}
	return nil
}

// AwaitAck waits until a record that is sent from now on is acknowledged.
func (n *Numbered) AwaitAck() error {
	sent := n.sent.Load()
	return n.await("an acknowledgement", time.Millisecond, func(context.Context) bool { return n.acked.Load() > sent })
}

// Restore waits until all replicas are in sync, and lets the first of them lead.
func (n *Numbered) Restore() error {
	admin := kadm.NewClient(n.client)
	return n.await("the preferred leader and a full ISR", 2*retryBackoff, func(ctx context.Context) bool {
		m, err := admin.Metadata(ctx, n.topic)
		p, ok := m.Topics[n.topic].Partitions[0]
		if err != nil || !ok || len(p.ISR) < len(p.Replicas) {
			return false
		}
		if p.Leader != p.Replicas[0] {
			_, _ = admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{n.topic: {0: {}}}) // the next look shows the result
		}
		return p.Leader == p.Replicas[0]
	})
}

// Verify stops producing and reads the topic. It returns the number of records, and an
// error unless the topic has each of them once and in order.
func (n *Numbered) Verify() (uint64, error) {
	close(n.stop)
	<-n.done
	sent := n.sent.Load()
	if err := n.await("the last acknowledgement", time.Millisecond, func(context.Context) bool { return n.acked.Load() == sent }); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, ioTimeout)
	defer cancel()
	n.client.AddConsumeTopics(n.topic)
	for read := uint64(0); read < sent; {
		fetches := n.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("%s: read %d of %d acknowledged records: %w", n.topic, read, sent, err)
		}
		for r := range fetches.RecordsAll() {
			read++
			if got := binary.BigEndian.Uint64(r.Value); got != read {
				return 0, fmt.Errorf("%s: records are lost or duplicated: offset %d has number %d instead of %d", n.topic, r.Offset, got, read)
			}
		}
	}
	return sent, nil
}

// Close ends the producer.
func (n *Numbered) Close() {
	n.cancel(nil)
	<-n.done
	n.client.Close()
}
