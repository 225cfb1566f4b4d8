package logread

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// Bounds of one fetch. A broker returns at least one batch, even if it is larger
// (KIP-74).
const (
	fetchBytes     = 4 << 20
	partitionBytes = 1 << 20
	fetchMaxWaitMs = 250
	retryAfter     = 100 * time.Millisecond
)

// Span is the part of a partition to read: from First up to End, End excluded.
type Span struct{ First, End int64 }

// Spans contains spans by topic and partition.
type Spans map[string]map[int32]Span

// Put sets the span of a partition, unless the span is empty.
func (s Spans) Put(topic string, partition int32, span Span) {
	if span.First >= span.End {
		return
	}
	if s[topic] == nil {
		s[topic] = map[int32]Span{}
	}
	s[topic][partition] = span
}

// Drop removes a partition.
func (s Spans) Drop(topic string, partition int32) {
	if delete(s[topic], partition); len(s[topic]) == 0 {
		delete(s, topic)
	}
}

// PartitionError is the reason why a partition cannot be read any further.
type PartitionError struct {
	Topic     string
	Partition int32
	Err       error
}

// Error implements error.
func (e *PartitionError) Error() string { return fmt.Sprintf("%s/%d: %v", e.Topic, e.Partition, e.Err) }

// Unwrap returns the cause.
func (e *PartitionError) Unwrap() error { return e.Err }

// Client contains the methods of *kgo.Client that this package needs.
type Client interface {
	logbounds.Client
	kmsg.Requestor
	Broker(id int) *kgo.Broker
}

// Reader reads spans. Left is what is still to be read; it may be changed between two
// calls of Next. Bytes bounds how much of a partition one call reads, in whole batches.
type Reader struct {
	Left  Spans
	Bytes int32
	// Patience is how long a partition may be without a leader that answers, or wait for tiered
	// storage. After that it ends with a PartitionError. If Patience is 0, only the context ends the wait.
	Patience time.Duration
	// Removed is the offsets that were passed because the log began above them.
	Removed Spans
	// Aborted is called for the records of aborted transactions that read_committed leaves
	// out, unless it is nil.
	Aborted func(*kgo.Record)
	// Raw, unless it is nil, gets each answer in place of decoding it, so Next returns no records. It returns the
	// offset after the last whole batch, or first if there is none.
	Raw func(answer *kmsg.FetchResponseTopicPartition, first int64) (next int64, err error)

	cl        Client
	isolation kgo.IsolationLevel
	unpack    kgo.Decompressor
	topics    map[[16]byte]string
	ids       map[string][16]byte
	leaders   map[string]map[int32]int32 // nil: must be read again
	cause     error                      // why they must be read again
	stuck     map[partitionID]trouble
	loading   map[partitionID]time.Time // since when its leader has been loading from tiered storage
}

type partitionID struct {
	topic     string
	partition int32
}

// trouble is why a partition has not moved, and since when.
type trouble struct {
	since time.Time
	cause error
}

// New returns a reader for spans. With read_committed, no span may end above the last
// stable offset.
func New(cl Client, spans Spans, isolation kgo.IsolationLevel) *Reader {
	return &Reader{
		Left: spans, Bytes: partitionBytes, Removed: Spans{},
		cl: cl, isolation: isolation, unpack: kgo.DefaultDecompressor(), stuck: map[partitionID]trouble{},
		loading: map[partitionID]time.Time{},
	}
}

// Next returns the next records. The result may be empty if a part of the log has none.
// Everything is read when Left is empty.
//
// Next waits for elections and unavailable brokers until ctx or Patience ends. If it
// returns a PartitionError, possibly together with records, that partition was removed from
// Left and the others can still be read.
func (r *Reader) Next(ctx context.Context) ([]*kgo.Record, error) {
	if err := r.giveUp(); err != nil {
		return nil, err
	}
	if r.leaders == nil {
		if err := r.locate(ctx); err != nil {
			return nil, err
		}
	}
	var out []*kgo.Record
	for broker, req := range r.requests() {
		began := time.Now()
		answer, localStarts, err := r.fetch(ctx, broker, req)
		if err != nil {
			if overdue := r.overdue(ctx, req); overdue != nil {
				return out, overdue
			}
			for _, t := range req.Topics {
				for _, p := range t.Partitions {
					r.moved(t.Topic, p.Partition, began, fmt.Errorf("fetch from broker %d: %w", broker, err))
				}
			}
			continue
		}
		records, err := r.takeAll(ctx, answer, localStarts)
		if out = append(out, records...); err != nil {
			return out, err
		}
	}
	if r.leaders == nil {
		if wait.Sleep(ctx, retryAfter) != nil {
			return out, errors.Join(ctx.Err(), r.cause)
		}
	}
	return out, nil
}

// patient bounds one request by Patience, beside the time that a fetch may wait for records.
func (r *Reader) patient(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.Patience == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, r.Patience+fetchMaxWaitMs*time.Millisecond)
}

// fetch returns the answer of a broker, and the local starts of the partitions in which it seems to have no records.
func (r *Reader) fetch(ctx context.Context, broker int32, req *kmsg.FetchRequest) (*kmsg.FetchResponse, map[partitionID]int64, error) {
	ctx, cancel := r.patient(ctx)
	defer cancel()
	resp, err := req.RequestWith(ctx, r.cl.Broker(int(broker)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, nil, err
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.Topic == "" { // since version 13 the answer has only the id
			t.Topic = r.topics[t.TopicID]
		}
	}
	localStarts, err := readLocalStarts(ctx, r.cl.Broker(int(broker)), r.seemEmpty(resp))
	return resp, localStarts, err
}

// moved notes that a partition could not be read, and makes the next call of Next read the
// leaders again.
func (r *Reader) moved(topic string, partition int32, since time.Time, why error) {
	r.leaders, r.cause = nil, why
	if before, ok := r.stuck[partitionID{topic, partition}]; ok {
		since = before.since
	}
	r.stuck[partitionID{topic, partition}] = trouble{since, why}
}

// giveUp ends one partition that has used up the patience, if there is one.
func (r *Reader) giveUp() error {
	for id, t := range r.stuck {
		if _, wanted := r.Left[id.topic][id.partition]; wanted && r.Patience > 0 && time.Since(t.since) >= r.Patience {
			delete(r.stuck, id)
			r.Left.Drop(id.topic, id.partition)
			return &PartitionError{id.topic, id.partition, t.cause}
		}
	}
	return nil
}

func (r *Reader) takeAll(ctx context.Context, resp *kmsg.FetchResponse, localStarts map[partitionID]int64) ([]*kgo.Record, error) {
	var out []*kgo.Record
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			records, err := r.take(ctx, t.Topic, p, localStarts)
			if err != nil {
				r.Left.Drop(t.Topic, p.Partition)
				return out, &PartitionError{t.Topic, p.Partition, err}
			}
			out = append(out, records...)
		}
	}
	return out, nil
}

// locate reads the leaders of the partitions.
func (r *Reader) locate(ctx context.Context) error {
	req := kmsg.NewPtrMetadataRequest()
	for topic := range r.Left {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &topic
		req.Topics = append(req.Topics, t)
	}
	ctx, cancel := r.patient(ctx)
	defer cancel()
	resp, err := req.RequestWith(ctx, r.cl)
	if err != nil {
		return err
	}
	r.leaders, r.topics, r.ids = map[string]map[int32]int32{}, map[[16]byte]string{}, map[string][16]byte{}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && !kerr.IsRetriable(err) {
			r.leaders = nil
			return fmt.Errorf("topic %s: %w", *t.Topic, err)
		}
		r.topics[t.TopicID], r.ids[*t.Topic], r.leaders[*t.Topic] = *t.Topic, t.TopicID, map[int32]int32{}
		for _, p := range t.Partitions {
			r.leaders[*t.Topic][p.Partition] = p.Leader
		}
	}
	return nil
}

// requests returns one fetch for each broker that leads a partition. If a partition has
// no leader, the leaders are read again.
func (r *Reader) requests() map[int32]*kmsg.FetchRequest {
	out := map[int32]*kmsg.FetchRequest{}
	leaders := r.leaders
	for topic, partitions := range r.Left {
		for partition, span := range partitions {
			leader, ok := leaders[topic][partition]
			if !ok || leader < 0 {
				r.moved(topic, partition, time.Now(), fmt.Errorf("%s/%d has no leader: %w", topic, partition, kerr.LeaderNotAvailable))
				continue
			}
			req := out[leader]
			if req == nil {
				req = kmsg.NewPtrFetchRequest()
				req.MaxWaitMillis, req.MinBytes, req.MaxBytes = fetchMaxWaitMs, 1, fetchBytes
				req.UnknownTags.Set(readerreport.Tag, nil) // a consumer may have the same client.id
				if r.isolation == kgo.ReadCommitted() {
					req.IsolationLevel = 1
				}
				out[leader] = req
			}
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, span.First, r.Bytes
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != topic {
				t := kmsg.NewFetchRequestTopic()
				t.Topic, t.TopicID = topic, r.ids[topic]
				req.Topics = append(req.Topics, t)
			}
			last := &req.Topics[len(req.Topics)-1]
			last.Partitions = append(last.Partitions, p)
		}
	}
	return out
}

// take returns the records of one partition and moves its span forward.
func (r *Reader) take(ctx context.Context, topic string, p *kmsg.FetchResponseTopicPartition, localStarts map[partitionID]int64) ([]*kgo.Record, error) {
	span, ok := r.Left[topic][p.Partition]
	if !ok {
		return nil, nil
	}
	id := partitionID{topic, p.Partition}
	localStart, seemsEmpty := localStarts[id]
	got, next := r.decode(topic, p, span.First)
	switch {
	case errors.Is(got.Err, kerr.OffsetOutOfRange):
		var err error
		if next, err = r.passRemoved(ctx, topic, p.Partition, span); err != nil {
			return nil, err
		}
	case kerr.IsRetriable(got.Err):
		r.moved(topic, p.Partition, time.Now(), fmt.Errorf("%s/%d: %w", topic, p.Partition, got.Err))
		return nil, nil
	case got.Err != nil:
		return nil, got.Err
	case seemsEmpty && span.First < localStart:
		return nil, r.awaitLoad(id, span.First)
	case seemsEmpty:
		next = span.End
	}
	if next > span.First {
		delete(r.loading, id)
	}
	if r.Aborted != nil && len(p.AbortedTransactions) > 0 {
		r.tellAborted(topic, p, Span{span.First, min(next, span.End)}, got.Records)
	}
	delete(r.stuck, id)
	r.Left.Drop(topic, p.Partition)
	r.Left.Put(topic, p.Partition, Span{next, span.End})
	for i, record := range got.Records {
		if record.Offset >= span.End {
			return got.Records[:i], nil
		}
	}
	return got.Records, nil
}

// decode returns the records of an answer from first on, and the offset at which to go on.
func (r *Reader) decode(topic string, p *kmsg.FetchResponseTopicPartition, first int64) (kgo.FetchPartition, int64) {
	if r.Raw == nil {
		return kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: first, IsolationLevel: r.isolation, Topic: topic, Partition: p.Partition,
		}, p, r.unpack, nil)
	}
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return kgo.FetchPartition{Err: err}, first
	}
	next, err := r.Raw(p, first)
	return kgo.FetchPartition{Err: err}, next
}

// passRemoved returns where the log begins, if that is why a span is out of range.
func (r *Reader) passRemoved(ctx context.Context, topic string, partition int32, span Span) (int64, error) {
	ctx, cancel := r.patient(ctx)
	defer cancel()
	logs, err := logbounds.Read(ctx, r.cl, topic)
	if err != nil {
		return 0, err
	}
	start, err := logs.Find(logs.LogStart, topic, partition)
	if err != nil {
		return 0, err
	}
	if start.Offset <= span.First {
		return 0, kerr.OffsetOutOfRange // the log was truncated below the span
	}
	if before, ok := r.Removed[topic][partition]; ok {
		span.First = before.First
	}
	r.Removed.Put(topic, partition, Span{span.First, min(start.Offset, span.End)})
	return start.Offset, nil
}

// tellAborted calls Aborted for the records of a response that are not among the committed ones.
func (r *Reader) tellAborted(topic string, p *kmsg.FetchResponseTopicPartition, span Span, committed []*kgo.Record) {
	all, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
		Offset: span.First, IsolationLevel: kgo.ReadUncommitted(), Topic: topic, Partition: p.Partition,
	}, p, r.unpack, nil)
	for _, record := range all.Records {
		if len(committed) > 0 && committed[0].Offset == record.Offset {
			committed = committed[1:]
		} else if record.Offset < span.End {
			r.Aborted(record)
		}
	}
}

// visibleEnd returns the offset up to which the broker returns records.
func (r *Reader) visibleEnd(p *kmsg.FetchResponseTopicPartition) int64 {
	if r.isolation == kgo.ReadCommitted() {
		return p.LastStableOffset
	}
	return p.HighWatermark
}
