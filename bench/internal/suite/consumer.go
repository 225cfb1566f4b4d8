package suite

import (
	"context"
	"fmt"
	"hash/fnv"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/consumer"
)

// Each library handles each record for a millisecond, up to 64 at a time, and records of the same
// key in order.
const (
	rateRecords    = 50_000
	rateKeys       = 997
	rateParallel   = 64
	ratePartitions = 8
	rateWait       = 50 * time.Millisecond // how long a fetch may wait
	rateTimeout    = 2 * time.Minute
)

func work1ms() { time.Sleep(time.Millisecond) }

// consumers compares package consumer, a plain franz-go poll loop and Confluent's
// parallel-consumer read the same topic, on Tidemark and on Apache Kafka. The row
// compares the clients, because the broker's work is the same for all.
func (r *Run) consumers() error {
	r.up()
	java := r.parallelConsumer()
	topics := map[string]string{}
	for _, p := range r.running {
		if isCeiling(p) || p.Name() == peer.Strict { // reading does not wait for fsyncs, so strict would show the same
			continue
		}
		topics[p.Name()] = r.topic()
		if err := fillForConsumers(p, topics[p.Name()]); err != nil {
			return fmt.Errorf("on %s: %w", p.Name(), err)
		}
	}
	for range r.rounds("consumers", r.o.Pairs) {
		for _, p := range r.running {
			topic, ok := topics[p.Name()]
			if !ok {
				continue
			}
			if r.over("consumers on " + p.Name()) {
				return nil
			}
			if err := r.consumerRates(p, topic, java); err != nil {
				r.fail("consumers on "+p.Name(), err)
			}
		}
	}
	return nil
}

// parallelConsumer returns nil if the run does without it.
func (r *Run) parallelConsumer() *peer.ParallelConsumer {
	if r.o.Brief {
		return nil
	}
	java, err := peer.NewParallelConsumer(r.o.Root)
	if err != nil {
		r.Out.Absent["consumers with parallel-consumer"] = err.Error()
		return nil
	}
	r.Out.Versions["parallel-consumer"] = java.Version() + " (io.confluent.parallelconsumer from Maven)"
	return java
}

// consumerRates measures the three clients in turn, on one broker.
func (r *Run) consumerRates(p peer.Peer, topic string, java *peer.ParallelConsumer) error {
	ctx, cancel := context.WithTimeout(context.Background(), rateTimeout)
	defer cancel()
	add := func(client, metric, unit string, value float64) {
		r.add(report.Series{Row: "consumers", Case: client, Metric: metric, Unit: unit, System: p.Name(), Less: metric == rateCPU}, value)
	}
	bare := 0.0
	for _, c := range []struct {
		name string
		rate func(ctx context.Context, addr, topic, group string) (float64, error)
	}{{"bare franz-go poll loop", rateBare}, {"package consumer", rateOurs}} {
		before := cpuSelf()
		rate, err := c.rate(ctx, p.Addr(), topic, topic+r.topic())
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		add(c.name, "rate", "records/s", rate)
		add(c.name, rateCPU, "µs", (cpuSelf()-before)*1e6/rateRecords)
		if bare == 0 {
			bare = rate
			continue
		}
		add(c.name, "share of the bare loop", "×", rate/bare)
	}
	if java == nil {
		return nil
	}
	rates, err := java.Rate(ctx, p.Addr(), topic, topic+r.topic(), rateRecords, rateParallel, 2)
	if err != nil {
		return fmt.Errorf("parallel-consumer: %w", err)
	}
	warm := rates[len(rates)-1]
	add("parallel-consumer (Java)", "rate", "records/s", warm)
	add("parallel-consumer (Java)", "share of the bare loop", "×", warm/bare)
	return nil
}

// rateCPU is the CPU time of the client itself. On a busy machine it varies less than the
// rate.
const rateCPU = "CPU a record"

// cpuSelf returns the CPU time of this process so far, in seconds.
func cpuSelf() float64 {
	s, _ := peer.CPUSeconds(os.Getpid())
	return s
}

// fillForConsumers writes the topic that all clients read.
func fillForConsumers(p peer.Peer, topic string) error {
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: ratePartitions}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), rateTimeout)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()), kgo.DefaultProduceTopic(topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	var failed atomic.Pointer[error]
	for i := range rateRecords {
		// The partitioner hashes the key, so all records of a key are in one partition.
		rec := &kgo.Record{Key: []byte("k" + strconv.Itoa(i%rateKeys)), Value: []byte(strconv.Itoa(i))}
		cl.Produce(ctx, rec, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.CompareAndSwap(nil, &err)
			}
		})
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}

// stopwatch measures from the first call of a handler to the end of the last one.
type stopwatch struct {
	first atomic.Pointer[time.Time]
	left  atomic.Int64
	took  chan time.Duration
	// worked and calls tell how long a millisecond of sleep really is in this process.
	worked, calls atomic.Int64
}

func newStopwatch() *stopwatch {
	s := &stopwatch{took: make(chan time.Duration, 1)}
	s.left.Store(rateRecords)
	return s
}

// work handles one record.
func (s *stopwatch) work() {
	if s.first.Load() == nil {
		now := time.Now()
		s.first.CompareAndSwap(nil, &now)
	}
	began := time.Now()
	work1ms()
	s.worked.Add(int64(time.Since(began)))
	s.calls.Add(1)
	if s.left.Add(-1) == 0 {
		s.took <- time.Since(*s.first.Load())
	}
}

// workMs returns the mean time of work.
func (s *stopwatch) workMs() float64 { return float64(s.worked.Load()) / float64(s.calls.Load()) / 1e6 }

// rate waits until all records are handled, and returns records per second.
func (s *stopwatch) rate(ctx context.Context) (float64, error) {
	select {
	case took := <-s.took:
		return rateRecords / took.Seconds(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%d records were not handled: %w", s.left.Load(), ctx.Err())
	}
}

func rateOurs(ctx context.Context, addr, topic, group string) (float64, error) {
	return rateOursWith(ctx, addr, topic, group, rateParallel, newStopwatch())
}

func rateOursWith(ctx context.Context, addr, topic, group string, concurrency int, s *stopwatch) (float64, error) {
	c, err := consumer.Open(consumer.Config{
		Brokers: []string{addr}, Group: group, Topics: []string{topic}, Concurrency: concurrency, FetchWait: rateWait,
		CommitInterval: time.Second, Events: func(consumer.Event) {},
	})
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close(context.WithoutCancel(ctx)) }()
	if err := c.Handle(func(context.Context, consumer.Record) consumer.Outcome { s.work(); return consumer.Done }); err != nil {
		return 0, err
	}
	return s.rate(ctx)
}

// rateBare is a simple poll loop, as one would write it in an afternoon. It distributes
// records to 64 workers by a hash of the key. It does not track which records are done,
// and commits nothing.
func rateBare(ctx context.Context, addr, topic, group string) (float64, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.FetchMaxWait(rateWait))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	s := newStopwatch()
	var workers sync.WaitGroup
	var lanes [rateParallel]chan *kgo.Record
	for i := range lanes {
		lane := make(chan *kgo.Record, rateRecords) // large enough for all records, so the poll loop never waits
		lanes[i] = lane
		workers.Go(func() {
			for range lane {
				s.work()
			}
		})
	}
	defer workers.Wait()
	defer func() {
		for _, lane := range lanes {
			close(lane)
		}
	}()
	for got := 0; got < rateRecords; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, err
		}
		fetches.EachRecord(func(rec *kgo.Record) {
			h := fnv.New32a()
			_, _ = h.Write(rec.Key)
			lanes[h.Sum32()%rateParallel] <- rec
			got++
		})
	}
	return s.rate(ctx)
}
