package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

// TransactOptions configure Transact.
type TransactOptions struct {
	Addr, Topic           string
	Producers, Partitions int
	Records, RecordBytes  int // of one transaction
	For                   time.Duration
}

// Transacted is the result of Transact.
type Transacted struct {
	Each latency.Histogram // from the begin of a transaction until its commit is answered
	Took time.Duration
}

// Transact lets each producer commit one transaction after the other. Then it checks that
// their records are visible.
func Transact(o TransactOptions) (*Transacted, error) {
	ctx, cancel := context.WithTimeout(context.Background(), o.For+time.Minute)
	defer cancel()
	var clients []*kgo.Client
	for i := range o.Producers {
		cl, err := kgo.NewClient(kgo.SeedBrokers(o.Addr), kgo.TransactionalID(fmt.Sprintf("%s-%d", o.Topic, i)), kgo.ManualFlushing(),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
			// By default a CONCURRENT_TRANSACTIONS would cost this client up to five seconds.
			kgo.MetadataMinAge(20*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestRetries(1000))
		if err != nil {
			return nil, err
		}
		defer cl.Close()
		if err := o.commit(ctx, cl); err != nil { // connects and gets a producer id, so it is not measured
			return nil, err
		}
		clients = append(clients, cl)
	}
	var (
		done Transacted
		mu   sync.Mutex
		work errgroup.Group
	)
	begin := time.Now()
	for _, cl := range clients {
		work.Go(func() error {
			for at := time.Now(); at.Sub(begin) < o.For; at = time.Now() {
				if err := o.commit(ctx, cl); err != nil {
					return err
				}
				mu.Lock()
				done.Each.Add(time.Since(at))
				mu.Unlock()
			}
			return nil
		})
	}
	if err := work.Wait(); err != nil {
		return nil, err
	}
	done.Took = time.Since(begin)
	return &done, o.check(ctx, (int(done.Each.Count())+o.Producers)*o.Records)
}

func (o *TransactOptions) commit(ctx context.Context, cl *kgo.Client) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	value, sent := make([]byte, o.RecordBytes), kgo.AbortingFirstErrPromise(cl)
	for i := range o.Records {
		cl.Produce(ctx, &kgo.Record{Topic: o.Topic, Partition: int32(i % o.Partitions), Value: value}, sent.Promise())
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	if err := sent.Err(); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}

func (o *TransactOptions) check(ctx context.Context, want int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(o.Addr), kgo.ConsumeTopics(o.Topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer cl.Close()
	got := 0
	for got < want && ctx.Err() == nil {
		got += cl.PollFetches(ctx).NumRecords()
	}
	if got != want {
		return fmt.Errorf("%d records were committed, and a consumer with read_committed gets %d", want, got)
	}
	return nil
}
