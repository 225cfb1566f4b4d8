package faults

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// halfAMinute limits one send. Even a slow machine answers earlier.
func halfAMinute() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	context.AfterFunc(ctx, cancel)
	return ctx
}

func newTopicWith(t *testing.T, bootstrap, topic string, partitions int32, configs map[string]string) {
	t.Helper()
	var settings []string
	for key, value := range configs {
		settings = append(settings, key+"="+value)
	}
	cl := testkit.ClientOf(t, bootstrap)
	defer cl.Close() // some tests count the broker's connections and descriptors
	testkit.CreateTopic(t, cl, topic, partitions, settings...)
}

// offsets returns the log start and log end of partition 0.
func offsets(t *testing.T, ad *kadm.Client, ctx context.Context, topic string) (start, end int64) {
	t.Helper()
	ss, err1 := ad.ListStartOffsets(ctx, topic)
	es, err2 := ad.ListEndOffsets(ctx, topic)
	so, ok1 := ss.Lookup(topic, 0)
	eo, ok2 := es.Lookup(topic, 0)
	if err1 != nil || err2 != nil || !ok1 || !ok2 || so.Err != nil || eo.Err != nil {
		t.Fatalf("offsets of %s: %v %v %v %v", topic, err1, err2, so.Err, eo.Err)
	}
	return so.Offset, eo.Offset
}

// patience limits every wait of the suite. It is not a measurement: on a busy machine a
// disk may take seconds for what it normally does in milliseconds.
const patience = testkit.Patience

// TestRetention deletes records by size, by age and with DeleteRecords, and rolls
// segments by age. After restarts of both kinds the rest is there, and nothing has come
// back. A topic that keeps everything loses nothing, although the first retention check
// after a start comes before the metadata is loaded.
func TestRetention(t *testing.T) {
	s := testkit.StartServer(t, "", "--set", "log.retention.check.interval.ms=1", "--set", "log.segment.delete.delay.ms=0")
	ad, ctx := admin(t, s.Bootstrap())
	newTopicWith(t, s.Bootstrap(), "size", 1, map[string]string{"retention.bytes": "2000000", "segment.bytes": "1048576"})
	newTopicWith(t, s.Bootstrap(), "age", 1, map[string]string{"retention.ms": "500", "segment.bytes": "1048576"})
	newTopicWith(t, s.Bootstrap(), "roll", 1, map[string]string{"segment.ms": "100"})
	newTopicWith(t, s.Bootstrap(), "cut", 1, nil)
	newTopicWith(t, s.Bootstrap(), "forever", 1, map[string]string{"retention.ms": "-1"})
	lastMonth := &kgo.Record{Value: []byte("kept"), Timestamp: time.Now().AddDate(0, -1, 0)}
	if err := producer(t, s.Bootstrap(), "forever").ProduceSync(ctx, lastMonth).FirstErr(); err != nil {
		t.Fatal(err)
	}
	size, age, roll, cut := producer(t, s.Bootstrap(), "size"), producer(t, s.Bootstrap(), "age"), producer(t, s.Bootstrap(), "roll"), producer(t, s.Bootstrap(), "cut")
	for n := range 60 {
		for _, err := range []error{send(size, n, 100_000), send(cut, n, 10)} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	for n := range 3 {
		if err := send(age, n, 10); err != nil {
			t.Fatal(err)
		}
		if err := send(roll, n, 10); err != nil {
			t.Fatal(err)
		}
		time.Sleep(150 * time.Millisecond) // longer than segment.ms
	}
	testkit.Until(t, "records beyond retention.bytes go", func() bool { start, end := offsets(t, ad, ctx, "size"); return end == 60 && start >= 30 && start < 60 })
	testkit.Until(t, "records older than retention.ms go", func() bool { start, end := offsets(t, ad, ctx, "age"); return end == 3 && start == 3 })
	if files, _ := filepath.Glob(filepath.Join(s.Dir, "roll-0", "*.log")); len(files) < 2 {
		t.Errorf("segment.ms rolled nothing: %v", files)
	}
	ds := kadm.Offsets{}
	ds.AddOffset("cut", 0, 41, -1)
	if resp, err := ad.DeleteRecords(ctx, ds); err != nil || resp.Error() != nil {
		t.Fatal(err, resp.Error())
	}
	testkit.Until(t, "the checkpoint has the new start", func() bool {
		b, _ := os.ReadFile(filepath.Join(s.Dir, "log-start-offset-checkpoint"))
		return strings.Contains(string(b), "cut 0 41")
	})
	sizeStart, _ := offsets(t, ad, ctx, "size")
	for _, stop := range []func(){s.Kill, s.Stop} {
		stop()
		s.Start()
		if start, end := offsets(t, ad, ctx, "cut"); start != 41 || end != 60 {
			t.Errorf("after DeleteRecords to 41 and a restart the log is %d to %d", start, end)
		}
		if start, end := offsets(t, ad, ctx, "age"); start != 3 || end != 3 {
			t.Errorf("after a restart the expired log is %d to %d", start, end)
		}
		if start, end := offsets(t, ad, ctx, "forever"); start != 0 || end != 1 {
			t.Errorf("after a restart the log of the topic that keeps everything is %d to %d", start, end)
		}
		if start, _ := offsets(t, ad, ctx, "size"); start < sizeStart {
			t.Errorf("after a restart deleted records are back: start %d, was %d", start, sizeStart)
		}
	}
	if err := send(producer(t, s.Bootstrap(), "age"), 3, 10); err != nil {
		t.Errorf("the expired log takes no record: %v", err)
	}
}

// TestDeleteWhileProducing deletes and recreates a topic while a producer writes to it,
// with restarts in between. The new topic must hold only what was acknowledged since, and
// no partition directory may be left behind.
func TestDeleteWhileProducing(t *testing.T) {
	s := testkit.StartServer(t, "", "--set", "log.segment.delete.delay.ms=0")
	ad, ctx := admin(t, s.Bootstrap())
	const topic = "again"
	for round := range 4 {
		newTopicWith(t, s.Bootstrap(), topic, 3, nil)
		cl := producer(t, s.Bootstrap(), topic)
		stop, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
					_ = cl.ProduceSync(halfAMinute(), &kgo.Record{Partition: int32(n % 3), Value: []byte(strconv.Itoa(n) + ":")}).FirstErr()
				}
			}
		}()
		testkit.Until(t, "records are there", func() bool { _, end := offsets(t, ad, ctx, topic); return end > 20 })
		if _, err := ad.DeleteTopic(ctx, topic); err != nil {
			t.Fatal(err)
		}
		if round%2 == 1 {
			s.Kill()
			s.Start()
		}
		close(stop)
		<-done
		newTopicWith(t, s.Bootstrap(), topic, 3, nil)
		if start, end := offsets(t, ad, ctx, topic); start != 0 || end != 0 {
			t.Fatalf("round %d: the new topic begins with %d to %d", round, start, end)
		}
		fresh := producer(t, s.Bootstrap(), topic)
		l := newLedger()
		for n := range 5 {
			if err := send(fresh, n, 10); err != nil {
				t.Fatal(err)
			}
			l.ack(0, n)
		}
		l.check(t, readAll(t, s.Bootstrap(), topic, 3))
		if _, err := ad.DeleteTopic(ctx, topic); err != nil {
			t.Fatal(err)
		}
	}
	var left []string
	testkit.Until(t, "directories of deleted topics go", func() bool {
		left, _ = filepath.Glob(filepath.Join(s.Dir, topic+"-*"))
		return len(left) == 0
	})
	s.Stop()
}

// TestRewrittenBatches writes to a topic whose broker sets the timestamps and compresses
// again, and kills the server meanwhile. Every record must be there, once and in order.
func TestRewrittenBatches(t *testing.T) {
	const topic = "rewritten"
	s := testkit.StartServer(t, "")
	newTopicWith(t, s.Bootstrap(), topic, 2, map[string]string{"message.timestamp.type": "LogAppendTime", "compression.type": "zstd"})
	l := newLedger()
	stop := load(t, s.Bootstrap(), topic, 2, l)
	for range 4 {
		waitForAcks(t, l, l.count()+300)
		s.Kill()
		before := l.count()
		s.Start()
		waitForAcks(t, l, before+1)
	}
	stop()
	l.check(t, readAll(t, s.Bootstrap(), topic, 2))
}

// TestDurabilityPerTopic writes to topics of each durability, and changes one at run
// time. With strict, nothing that was acknowledged still waits for an fsync. For the
// others the metric shows how much does.
func TestDurabilityPerTopic(t *testing.T) {
	s := testkit.StartServer(t, "")
	ad, ctx := admin(t, s.Bootstrap())
	for _, d := range []string{"strict", "replicated", "relaxed"} {
		newTopicWith(t, s.Bootstrap(), d, 1, map[string]string{"durability": d})
		l := newLedger()
		stop := load(t, s.Bootstrap(), d, 1, l)
		waitForAcks(t, l, 500)
		if got, err := testkit.Metric(t.Context(), s.Admin, "tidemark_acked_not_durable_bytes"); d == "strict" && got != "0" {
			t.Errorf("in strict durability, %q bytes are acknowledged and not durable: %v", got, err)
		}
		next := map[string]string{"strict": "relaxed", "replicated": "strict", "relaxed": "strict"}[d]
		if _, err := ad.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "durability", Value: &next}}, d); err != nil {
			t.Fatal(err)
		}
		waitForAcks(t, l, l.count()+500)
		s.Kill() // the page cache survives, so no topic loses anything
		before := l.count()
		s.Start()
		waitForAcks(t, l, before+1)
		stop()
		l.check(t, readAll(t, s.Bootstrap(), d, 1))
	}
	s.Stop()
	if _, err := os.Stat(filepath.Join(s.Dir, ".kafka_cleanshutdown")); err != nil {
		t.Error(err)
	}
}

// TestRetryAfterRestart: an idempotent producer has five batches in flight. They are
// appended, but the responses get lost, and it sends all five again after a restart. Each
// must get the offset of the first time, after a clean stop and after a kill.
func TestRetryAfterRestart(t *testing.T) {
	const topic = "retry"
	s := testkit.StartServer(t, "")
	newTopic(t, s.Bootstrap(), topic, 1)
	const pid = 4711
	for round, leave := range []func(){s.Kill, s.Stop, s.Kill, s.Stop} {
		for again := range 3 {
			for i := range 5 {
				seq := int64(round*5 + i)
				if code, offset := produceOnce(t, s.Bootstrap(), topic, pid, int32(seq)); code != 0 || offset != seq {
					t.Fatalf("round %d, sequence %d, time %d: code %d at offset %d", round, seq, again, code, offset)
				}
			}
			leave()
			s.Start()
		}
	}
}

// produceOnce sends one record of an idempotent producer.
func produceOnce(t *testing.T, bootstrap, topic string, pid int64, seq int32) (code int16, offset int64) {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, HasProducer: true, ProducerID: pid, BaseSequence: seq})
	b.Append(time.Now().UnixMilli(), nil, []byte("x"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 20_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	p := testkit.Do(testkit.Dial(t, bootstrap), req, kmsg.NewPtrProduceResponse()).Topics[0].Partitions[0]
	return p.ErrorCode, p.BaseOffset
}
