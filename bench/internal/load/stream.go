package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

// streamBuffer is the default of buffer.memory in Kafka's Java client.
const streamBuffer = 32 << 20

// StreamOptions configure StartStream.
type StreamOptions struct {
	Addrs       []string
	Topic       string
	Partitions  int // 0 to Partitions-1, in turn
	RecordBytes int
	PerSecond   float64 // records
	Linger      time.Duration
}

// Stream is an idempotent producer with connections of its own, which sends at a fixed rate and follows changes of
// leaders. It falls behind while its buffer is full.
type Stream struct {
	o      StreamOptions
	client *kgo.Client
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex
	records []Sent
}

// Sent is a record of a Stream. Acked is zero unless it was acknowledged.
type Sent struct{ Due, Acked time.Time }

// StartStream starts to produce, once each partition has acknowledged a record. Call Close in the end.
func StartStream(o StreamOptions) (*Stream, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(o.Addrs...), kgo.DefaultProduceTopic(o.Topic), kgo.ProducerLinger(o.Linger),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(1<<20), kgo.MaxBufferedBytes(streamBuffer), kgo.ProduceRequestTimeout(30*time.Second),
		kgo.MetadataMinAge(retryBackoff), kgo.RetryBackoffFn(func(int) time.Duration { return retryBackoff }))
	if err != nil {
		return nil, err
	}
	if err := touch(client, o.Partitions); err != nil {
		client.Close()
		return nil, fmt.Errorf("the first records of %s: %w", o.Topic, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Stream{o: o, client: client, cancel: cancel, done: make(chan struct{})}
	go s.produce(ctx)
	return s, nil
}

func touch(client *kgo.Client, partitions int) error {
	ctx, cancel := context.WithTimeout(context.Background(), ioTimeout)
	defer cancel()
	var records []*kgo.Record
	for _, id := range firstIDs(partitions) {
		records = append(records, &kgo.Record{Partition: id})
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

func (s *Stream) produce(ctx context.Context) {
	defer close(s.done)
	value := make([]byte, s.o.RecordBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	begin := time.Now()
	for i := 0; ctx.Err() == nil; i++ {
		due := begin.Add(time.Duration(float64(i) / s.o.PerSecond * float64(time.Second)))
		time.Sleep(time.Until(due))
		s.mu.Lock()
		s.records = append(s.records, Sent{Due: due})
		s.mu.Unlock()
		s.client.Produce(ctx, &kgo.Record{Partition: int32(i % s.o.Partitions), Value: value}, func(_ *kgo.Record, err error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if err == nil {
				s.records[i].Acked = time.Now()
			}
		})
	}
}

// AckedBytes returns the size of the values that have been acknowledged so far.
func (s *Stream) AckedBytes() (bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records {
		if !r.Acked.IsZero() {
			bytes += int64(s.o.RecordBytes)
		}
	}
	return bytes
}

// Window is the records that were due in some time. One without an acknowledgement has waited until Seen.
type Window struct {
	Records []Sent
	Seen    time.Time
}

// Since returns the records that were due from then until now. It waits up to grace for their acknowledgements.
func (s *Stream) Since(from time.Time, grace time.Duration) Window {
	to := time.Now()
	for {
		w := s.between(from, to)
		if w.Unacked() == 0 || time.Since(to) >= grace {
			return w
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (s *Stream) between(from, to time.Time) Window {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := Window{Seen: time.Now()}
	for _, r := range s.records {
		if !r.Due.Before(from) && r.Due.Before(to) {
			w.Records = append(w.Records, r)
		}
	}
	return w
}

// Close ends the producer, and gives up what is not acknowledged. It may be called again.
func (s *Stream) Close() {
	if s.cancel == nil {
		return
	}
	s.cancel()
	s.cancel = nil
	s.client.Close()
	<-s.done
}

// Unacked counts the records without an acknowledgement.
func (w Window) Unacked() (n int) {
	for _, r := range w.Records {
		if r.Acked.IsZero() {
			n++
		}
	}
	return n
}

func (w Window) end(r Sent) time.Time {
	if r.Acked.IsZero() {
		return w.Seen
	}
	return r.Acked
}

// Waits returns how long the records have waited since they were due.
func (w Window) Waits() *latency.Histogram {
	h := &latency.Histogram{}
	for _, r := range w.Records {
		h.Add(w.end(r).Sub(r.Due))
	}
	return h
}

// SlowUntil returns when the last wait of more than limit ended, or the zero time if there was none.
func (w Window) SlowUntil(limit time.Duration) (last time.Time) {
	for _, r := range w.Records {
		if end := w.end(r); end.Sub(r.Due) > limit && end.After(last) {
			last = end
		}
	}
	return last
}
