package logread

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// loadingLeader has five records, of which the first three are only in a bucket. It answers so many fetches without
// records.
func loadingLeader(t *testing.T, emptyAnswers int64) *Reader {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	for range 5 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var fetches atomic.Int64
	cluster.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		asked := req.(*kmsg.FetchRequest).Topics[0]
		p := kmsg.NewFetchResponseTopicPartition()
		p.HighWatermark = 5
		p.LastStableOffset = 5
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: asked.Topic, TopicID: asked.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
		return resp, nil, fetches.Add(1) <= emptyAnswers
	})
	cluster.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: 3}}}}
		return resp, nil, true
	})
	return New(cl, Spans{"orders": {0: {0, 5}}}, kgo.ReadUncommitted())
}

func TestAnEmptyAnswerBelowTheLocalStartIsWaitedOut(t *testing.T) {
	read := 0
	for r := loadingLeader(t, 3); len(r.Left) > 0; {
		records, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		read += len(records)
	}
	if read != 5 {
		t.Errorf("%d records, want 5", read)
	}
}

func TestRecordsThatNeverComeFromTheBucketAreNamed(t *testing.T) {
	for name, impatient := range map[string]func(*Reader) context.Context{
		"patience": func(r *Reader) context.Context {
			r.Patience = time.Minute
			r.loading[partitionID{"orders", 0}] = time.Now().Add(-time.Minute)
			return t.Context()
		},
		"deadline": func(*Reader) context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), 0)
			t.Cleanup(cancel)
			return ctx
		},
	} {
		r := loadingLeader(t, 100)
		if _, err := r.Next(t.Context()); err != nil || len(r.Left) == 0 {
			t.Fatalf("%s: the first empty answer gives %v, and leaves %v", name, err, r.Left)
		}
		_, err := r.Next(impatient(r))
		if !errors.Is(err, ErrNotLoaded) || !errors.As(err, new(*PartitionError)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
