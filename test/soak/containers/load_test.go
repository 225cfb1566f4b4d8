package containers

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// load numbers the records of one partition, so each must be at the offset of its number.
type load struct {
	t       *testing.T
	connect func(...kgo.Opt) *kgo.Client
	acked   atomic.Int64
	stop    func()
}

func startLoad(t *testing.T, replicas int16, opts ...kgo.Opt) *load {
	l := &load{t: t, connect: func(more ...kgo.Opt) *kgo.Client {
		return testkit.NewClient(t, append(append(more, kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1)), opts...)...)
	}}
	producer := l.connect(kgo.DefaultProduceTopic("load"), kgo.StopProducerOnDataLossDetected())
	testkit.Await(t, "the topic", func(ctx context.Context) error {
		_, err := kadm.NewClient(producer).CreateTopic(ctx, 1, replicas, nil, "load")
		return err
	})
	var stopping atomic.Bool
	var work sync.WaitGroup
	l.stop = func() { stopping.Store(true); work.Wait() }
	t.Cleanup(func() { producer.Close(); l.stop() })
	work.Go(func() {
		for n := int64(0); !stopping.Load(); n++ {
			r, err := producer.ProduceSync(t.Context(), &kgo.Record{Value: strconv.AppendInt(nil, n, 10)}).First()
			if err != nil || r.Offset != n {
				if t.Context().Err() == nil {
					t.Errorf("record %d was answered with offset %d, error %v", n, r.Offset, err)
				}
				return
			}
			l.acked.Add(1)
			time.Sleep(50 * time.Millisecond) // the rate of the load
		}
	})
	l.awaitProgress()
	return l
}

func (l *load) awaitProgress() {
	l.t.Helper()
	before := l.acked.Load()
	testkit.Until(l.t, "acknowledgements", func() bool { return l.acked.Load() > before+1 })
}

// check ends the load, and reads all that was acknowledged.
func (l *load) check() {
	l.t.Helper()
	l.awaitProgress()
	l.stop()
	l.readAll()
}

func (l *load) readAll() {
	l.t.Helper()
	consumer, next := l.connect(kgo.ConsumeTopics("load")), int64(0)
	testkit.Await(l.t, "all records", func(ctx context.Context) error {
		for _, r := range consumer.PollFetches(ctx).Records() {
			if string(r.Value) != strconv.FormatInt(next, 10) {
				l.t.Fatalf("offset %d has record %s, want %d", r.Offset, r.Value, next)
			}
			next++
		}
		if next < l.acked.Load() {
			return fmt.Errorf("%d of %d are read", next, l.acked.Load())
		}
		return nil
	})
	l.t.Logf("checked: %s, %d records", l.t.Name(), next)
}

// someRecord polls once, and fails if that brings no record.
func someRecord(ctx context.Context, consumer *kgo.Client) error {
	if fetches := consumer.PollFetches(ctx); fetches.NumRecords() == 0 {
		return fmt.Errorf("there is none: %w", fetches.Err())
	}
	return nil
}
