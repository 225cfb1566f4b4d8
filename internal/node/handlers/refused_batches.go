package handlers

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// maxRefusedBatches bounds the refusals that a broker remembers. When there are more, it forgets all.
	maxRefusedBatches = 10_000
	// refusedBatchesMs is how long after the last refusal it forgets them. Until then each Produce takes a lock.
	refusedBatchesMs = 60_000
)

// refusedBatches remembers the batches of idempotent producers that were refused with a retriable error.
//
// A producer has up to five batches under way. If one is refused and the reason passes, the next finds a gap in the
// sequence, and OUT_OF_ORDER_SEQUENCE_NUMBER makes librdkafka fail or take a new epoch. Worse, a partition that does
// not know the producer yet would accept that batch, and never the first. So the batch that directly follows a refused
// one on its connection is marked, and the leader refuses it too. That moves the mark on. A producer that sends the
// marked batch again without the first has a real gap, and is told so.
type refusedBatches struct {
	any atomic.Bool // next is not empty

	mu     sync.Mutex
	next   map[batchStream]int32 // the sequence that follows the last refused batch
	lastMs int64                 // when a batch was last refused
}

// batchStream is the batches that one producer sends to one partition over one connection.
type batchStream struct {
	conn     uint64
	tp       types.TopicIDPartition // as the request names it
	producer record.Producer
}

// sentBatch is a batch of an idempotent producer in a Produce request.
type sentBatch struct {
	stream batchStream
	batch  record.Batch
	result resultRef
}

// idempotentBatches yields those of the request. Its records must still be valid.
func (c *produceCall) idempotentBatches(yield func(sentBatch) bool) {
	refs := c.order
	for i := range c.topics {
		t := &c.topics[i]
		for _, p := range t.Partitions {
			ref := refs[0]
			refs = refs[1:]
			batch, err := record.Parse(p.Records)
			if err != nil || !batch.HasProducerID() || t.Topic != "" && !types.ValidTopicName(t.Topic) {
				continue
			}
			stream := batchStream{
				conn:     c.r.Conn.ID(),
				tp:       types.TopicIDPartition{Topic: t.Topic, TopicID: t.TopicID, Partition: p.Partition},
				producer: record.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()},
			}
			if !yield(sentBatch{stream, batch, ref}) {
				return
			}
		}
	}
}

// mark sets BehindRefusal for the batches of a request that directly follow a refused one.
func (f *refusedBatches) mark(c *produceCall) {
	if !f.any.Load() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for sent := range c.idempotentBatches {
		next, ok := f.next[sent.stream]
		if ok && next == sent.batch.BaseSequence() && !sent.result.refused {
			c.in.Partitions[sent.result.index].BehindRefusal = true
		}
	}
}

// note remembers which batches of a request were refused. Call it when Replicas.Produce has returned.
func (f *refusedBatches) note(c *produceCall) {
	someRefused := len(c.refused) > 0 || slices.ContainsFunc(c.in.Partitions, func(p replica.ProducePartition) bool { return p.Refusal != nil })
	if !someRefused && !f.any.Load() {
		return
	}
	nowMs := c.b.d.NowMs()
	f.mu.Lock()
	defer f.mu.Unlock()
	if nowMs-f.lastMs > refusedBatchesMs {
		f.next = nil
	}
	for sent := range c.idempotentBatches {
		if !asksForRetry(c.refusal(sent.result)) {
			delete(f.next, sent.stream)
			continue
		}
		if f.next == nil || len(f.next) >= maxRefusedBatches {
			f.next = map[batchStream]int32{}
		}
		sent.stream.tp.Topic = strings.Clone(sent.stream.tp.Topic) // or it may keep the frame
		f.next[sent.stream] = record.IncrementSequence(sent.batch.LastSequence(), 1)
		f.lastMs = nowMs
	}
	f.any.Store(len(f.next) > 0)
}

// refusal returns why a batch was not appended, or nil.
func (c *produceCall) refusal(ref resultRef) error {
	if ref.refused {
		return c.refused[ref.index].Err
	}
	return c.in.Partitions[ref.index].Refusal
}

// asksForRetry reports whether producers send a batch again after this error. librdkafka gives a corrupt one up.
func asksForRetry(err error) bool {
	if err == nil {
		return false
	}
	c := kerrors.CodeOf(err)
	return c.Retriable() && c != kerrors.CorruptMessage
}
