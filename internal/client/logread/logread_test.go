package logread

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestEndsWithoutRecord checks that a span ends even if its last offsets are an aborted
// transaction and retention has deleted its first ones, and that the reader tells of both.
func TestEndsWithoutRecord(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(2, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.TransactionalID("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for i := range int32(8) {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: i % 2}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if err := cl.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	gone := kadm.Offsets{}
	gone.AddOffset("orders", 1, 2, -1)
	if _, err := kadm.NewClient(cl).DeleteRecords(t.Context(), gone); err != nil {
		t.Fatal(err)
	}
	spans := Spans{}
	spans.Put("orders", 0, Span{1, 10}) // 4 records, a marker, 4 records, a marker
	spans.Put("orders", 1, Span{0, 10})
	got, aborted := map[int32][]int64{}, map[int32][]int64{}
	r := New(cl, spans, kgo.ReadCommitted())
	r.Aborted = func(record *kgo.Record) { aborted[record.Partition] = append(aborted[record.Partition], record.Offset) }
	for len(r.Left) > 0 {
		records, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, record := range records {
			got[record.Partition] = append(got[record.Partition], record.Offset)
		}
	}
	if want := "map[0:[1 2 3] 1:[2 3]]"; fmt.Sprint(got) != want {
		t.Errorf("offsets %v, want %s", got, want)
	}
	if want := "map[0:[5 6 7 8] 1:[5 6 7 8]] map[orders:map[1:{0 2}]]"; fmt.Sprint(aborted, r.Removed) != want {
		t.Errorf("aborted %v and removed %v, want %s", aborted, r.Removed, want)
	}
}

// TestHoleAtTheEnd: compaction removed the last records and nothing was written since, so
// no batch shows where the log continues. The span must end anyway.
func TestHoleAtTheEnd(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	cluster.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		for _, rt := range req.(*kmsg.FetchRequest).Topics {
			t := kmsg.NewFetchResponseTopic()
			t.Topic, t.TopicID = rt.Topic, rt.TopicID
			for _, rp := range rt.Partitions {
				if rp.FetchOffset < 2 {
					return nil, nil, false // there are records
				}
				p := kmsg.NewFetchResponseTopicPartition()
				p.Partition, p.HighWatermark, p.LastStableOffset = rp.Partition, 5, 5
				t.Partitions = append(t.Partitions, p)
			}
			resp.Topics = append(resp.Topics, t)
		}
		return resp, nil, true
	})
	spans := Spans{}
	spans.Put("orders", 0, Span{0, 5})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n := 0
	for r := New(cl, spans, kgo.ReadUncommitted()); len(r.Left) > 0; {
		records, err := r.Next(ctx)
		if err != nil {
			t.Fatalf("%v; left: %v", err, r.Left)
		}
		n += len(records)
	}
	if n != 2 {
		t.Errorf("%d records, want 2", n)
	}
}
