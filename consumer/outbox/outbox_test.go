package outbox

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/wait"
	"github.com/tidemark-io/tidemark/tidemarktest"
)

// bench is one empty outbox and one empty cluster.
type bench struct {
	*Outbox
	t    *testing.T
	addr string
	// dial has the options without which a client cannot reach the cluster.
	dial []kgo.Opt
	// lease replaces the publishers' usual 5 s.
	lease time.Duration
}

var tests = []struct {
	name string
	run  func(b *bench)
}{
	{"OnceAndInOrder", testOnceAndInOrder},
	{"Crash", testCrash},
	{"Poison", testPoison},
	{"SpoiltBatch", testSpoiltBatch},
	{"UnknownTopic", testUnknownTopic},
	{"Add", testAdd},
	{"Values", testValues},
	{"Prune", testPrune},
	{"Hold", testHold},
	{"LostCommit", testLostCommit},
}

func runAll(t *testing.T, d Dialect, open func(t *testing.T) (*sql.DB, error), cluster func(t *testing.T) string) {
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			db, err := open(t)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { db.Close() })
			box, err := Open(context.Background(), db, d, "shop")
			if err != nil {
				t.Fatal(err)
			}
			c.run(&bench{Outbox: box, t: t, addr: cluster(t)})
		})
	}
}

func fake(t *testing.T) string {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return cluster.ListenAddrs()[0]
}

// onBroker creates the topic on a broker that earlier tests have used too.
func onBroker(addr string) func(t *testing.T) string {
	return func(t *testing.T) string { createAgain(t, addr, nil); return addr }
}

// createAgain replaces the topic and waits until the broker leads the new one. A publisher that
// came earlier would write to the old topic, or find none and take its rows for poison.
func createAgain(t *testing.T, addr string, settings map[string]*string) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	adm := kadm.NewClient(cl)
	if _, err := adm.DeleteTopic(ctx, "orders"); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Fatal(err)
	}
	await := func(what string, ok func() bool) {
		for ; !ok(); _ = wait.Sleep(ctx, 20*time.Millisecond) {
			if ctx.Err() != nil {
				t.Fatalf("waited in vain until %s", what)
			}
		}
	}
	await("the old topic is gone", func() bool {
		topics, _ := adm.ListTopics(ctx, "orders")
		return errors.Is(topics["orders"].Err, kerr.UnknownTopicOrPartition)
	})
	if _, err := adm.CreateTopic(ctx, 3, 1, settings, "orders"); err != nil {
		t.Fatal(err)
	}
	await("the new topic has leaders", func() bool {
		listed, err := adm.ListEndOffsets(ctx, "orders")
		return err == nil && listed.Error() == nil && len(listed["orders"]) == 3
	})
}

func sqliteFile(t *testing.T) (*sql.DB, error) {
	return sqlstore.OpenSQLite(filepath.Join(t.TempDir(), "outbox.db"))
}

func TestSQLite(t *testing.T) { runAll(t, SQLite, sqliteFile, fake) }

func TestPostgres(t *testing.T) {
	pg := testkit.StartPostgres(t)
	runAll(t, Postgres, func(t *testing.T) (*sql.DB, error) { return sqlstore.OpenPostgres(pg.Database(t)) }, fake)
	for _, c := range postgresTests {
		t.Run(c.name, func(t *testing.T) {
			url := pg.Database(t)
			c.run((&bench{t: t, addr: fake(t)}).through(sqlstore.OpenPostgres(url)), pg, url)
		})
	}
}

func TestTidemark(t *testing.T) {
	runAll(t, SQLite, sqliteFile, onBroker(tidemarktest.Start(t, tidemarktest.Options{}).BootstrapServers()))
}

func TestKafka(t *testing.T) {
	testkit.Need(t, rig.Kafka, false)
	runAll(t, SQLite, sqliteFile, onBroker(testkit.StartKafka(t).Bootstrap()))
}

func (b *bench) add(messages ...Message) {
	b.t.Helper()
	tx, err := b.db.DB.Begin()
	if err != nil {
		b.t.Fatal(err)
	}
	for _, m := range messages {
		if err := b.Add(context.Background(), tx, m); err != nil {
			b.t.Fatal(err)
		}
	}
	if err := tx.Commit(); err != nil {
		b.t.Fatal(err)
	}
}

// order returns event n of a key.
func order(key string, n int) Message {
	return Message{ID: fmt.Sprintf("%s/%d", key, n), Topic: "orders", Key: []byte(key), Value: []byte(fmt.Sprint(n))}
}

func (b *bench) publisher() *Publisher {
	b.t.Helper()
	p, err := NewPublisher(b.Outbox, PublisherOptions{
		Brokers: []string{b.addr}, Options: b.dial, Lease: cmp.Or(b.lease, 5*time.Second), Poll: 5 * time.Millisecond,
		RoundRows: 40, MaxAttempts: 1, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return p
}

// run lets publishers work until no row is pending or being sent, except for held ones.
func (b *bench) run(publishers, held int) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	work, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for range publishers {
		p := b.publisher()
		wg.Add(1)
		go func() { defer wg.Done(); _ = p.Run(work) }()
	}
	for {
		counts, err := b.Counts(b.t.Context())
		if err != nil || ctx.Err() != nil {
			b.t.Fatalf("waited in vain for the publishers: the rows are %v, %v", counts, err)
		}
		if counts[Pending]+counts[Sending] == int64(held) && counts[Sending] == 0 {
			break
		}
		_ = wait.Sleep(ctx, 5*time.Millisecond)
	}
	stop()
	wg.Wait()
	b.expireLease() // a publisher that is stopped in the middle of a query keeps it
}

// log returns the event ids in the topic, by key and in log order.
func (b *bench) log() map[string][]string {
	b.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		b.t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, "orders")
	if err != nil {
		b.t.Fatal(err)
	}
	left := int64(0)
	listed.Each(func(o kadm.ListedOffset) { left += o.Offset })
	ids := map[string][]string{}
	for left > 0 {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			b.t.Fatalf("%d records did not come", left)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			left--
			ids[string(r.Key)] = append(ids[string(r.Key)], eventID(r))
		})
	}
	return ids
}

// check verifies that the events 1 to n of every key are in the log, each once and in
// order.
func (b *bench) check(keys []string, n int) {
	b.t.Helper()
	ids := b.log()
	for _, key := range keys {
		if len(ids[key]) != n {
			b.t.Errorf("key %s: %d records, want %d: %v", key, len(ids[key]), n, ids[key])
			continue
		}
		for i, id := range ids[key] {
			if want := fmt.Sprintf("%s/%d", key, i+1); id != want {
				b.t.Fatalf("key %s: record %d is %s, want %s", key, i, id, want)
			}
		}
	}
}

var keys = []string{"a", "b", "c", "d", "e"}

// testOnceAndInOrder runs several writers and three publishers at the same time.
func testOnceAndInOrder(b *bench) {
	const n = 60
	var wg sync.WaitGroup
	for _, key := range keys {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for i := range n {
				tx, err := b.db.DB.Begin()
				for tries := 0; tries < 20 && err != nil && strings.Contains(err.Error(), "SQLITE_BUSY"); tries++ {
					tx, err = b.db.DB.Begin() // SQLite's lock is not fair, so a writer may wait for all the others
				}
				if err == nil {
					if err = b.Add(context.Background(), tx, order(key, i+1)); err == nil {
						err = tx.Commit()
					}
				}
				if err != nil {
					b.t.Error(err)
					return
				}
			}
		}()
	}
	b.run(3, 0)
	wg.Wait()
	b.run(3, 0)
	b.check(keys, n)
	r, err := b.Find(context.Background(), "a/1")
	if err != nil || r.Status != Published || r.Offset < 0 || r.Partition < 0 {
		b.t.Errorf("%+v %v", r, err)
	}
}

// testCrash ends publishers between claim, send and settle. The next one must find in the
// log what was sent, and must not send it again.
func testCrash(b *bench) {
	ctx := context.Background()
	const rounds, n = 3, 24
	for i := range n {
		for _, key := range keys {
			b.add(order(key, i+1))
		}
	}
	for crash := range rounds {
		p := b.publisher()
		cl, _, round := b.claimed(p)
		// The broker got the whole round, the first part of it, or nothing.
		if sent := round[:len(round)*(2-crash)/2]; len(sent) > 0 {
			p.send(ctx, cl, sent)
		}
		cl.Close()
		b.leaseOver(p)
	}
	b.run(2, 0)
	b.check(keys, n)
}

// testLostCommit sets the database back by one transaction, as a quick failover to an asynchronous replica does. The
// publisher must not carry on past the row that is Sending again.
func testLostCommit(b *bench) {
	b.add(order("a", 1))
	p := b.publisher()
	cl, from, round := b.claimed(p)
	if err := p.settle(b.t.Context(), from, p.send(b.t.Context(), cl, round)); err != nil {
		b.t.Fatal(err)
	}
	b.exec("UPDATE tidemark_outbox SET status = 1")
	b.exec("UPDATE tidemark_outbox_publisher SET expires_ms = expires_ms - 1, boundary = '{}'")
	b.add(order("a", 2))
	if _, err := p.claim(b.t.Context(), cl, from); err == nil {
		b.t.Error("the publisher did not notice that the database went back")
	}
	b.leaseOver(p)
	b.run(1, 0)
	b.check([]string{"a"}, 2)
}

// testPoison checks that a message which no broker accepts stops only its own key.
func testPoison(b *bench) {
	ctx := context.Background()
	b.lease = time.Minute // the large message must be sent and refused within half of it
	large := order("a", 2)
	large.Value = make([]byte, 3<<20)
	rand.Read(large.Value) // the broker judges the size after compression
	b.add(order("a", 1), large, order("a", 3), order("b", 1), order("a", 4))
	b.run(1, 2)
	b.check([]string{"a", "b"}, 1)
	poisoned, err := b.Poisoned(ctx, 10)
	if err != nil || len(poisoned) != 1 || poisoned[0].Message.ID != "a/2" || !strings.Contains(poisoned[0].Error, "MESSAGE_TOO_LARGE") {
		b.t.Fatalf("%+v %v", poisoned, err)
	}
	if err := b.Retry(ctx, "a/2"); err != nil {
		b.t.Fatal(err)
	}
	b.run(1, 2) // refused a second time
	if err := b.Skip(ctx, "a/2", "the photo is too large; sent by mail"); err != nil {
		b.t.Fatal(err)
	}
	if err := b.Skip(ctx, "a/1", "published"); err == nil {
		b.t.Error("a published row was skipped")
	}
	b.run(1, 0)
	if got := b.log()["a"]; fmt.Sprint(got) != "[a/1 a/3 a/4]" {
		b.t.Errorf("key a: %v", got)
	}
}

// neighbour returns another key that belongs to the same partition.
func neighbour(key string) []byte {
	p := kgo.StickyKeyPartitioner(nil).ForTopic("orders")
	want := p.Partition(&kgo.Record{Key: []byte(key)}, 3)
	for i := 0; ; i++ {
		if k := fmt.Append(nil, "x", i); p.Partition(&kgo.Record{Key: k}, 3) == want {
			return k
		}
	}
}

// testSpoiltBatch: a refused record makes the broker refuse its whole batch. The other
// rows must still be published in order, and only that one is poison.
func testSpoiltBatch(b *bench) {
	ctx := context.Background()
	createAgain(b.t, b.addr, map[string]*string{"max.message.bytes": kadm.StringPtr("2000")})
	for i := range 6 {
		m := order("a", i+1)
		if i == 3 {
			m.Key, m.Value = neighbour("a"), make([]byte, 5000)
			_, _ = rand.Read(m.Value) // random, so that compression does not make it small enough
		}
		b.add(m)
	}
	b.run(1, 0)
	counts, err := b.Counts(ctx)
	if err != nil || counts[Published] != 5 || counts[Poison] != 1 {
		b.t.Errorf("%v %v", counts, err)
	}
	if got := b.log()["a"]; fmt.Sprint(got) != "[a/1 a/2 a/3 a/5 a/6]" {
		b.t.Errorf("key a: %v", got)
	}
}

func testUnknownTopic(b *bench) {
	m := order("a", 1)
	m.Topic = "nowhere"
	b.add(m, order("b", 1))
	b.run(1, 0)
	r, err := b.Find(context.Background(), "a/1")
	if err != nil || r.Status != Poison {
		b.t.Errorf("%v %q %v", r.Status, r.Error, err)
	}
	b.check([]string{"b"}, 1)
}

// TestDeniedTopic checks that a row for a topic that we may not write to becomes poison
// and does not stop the rows of other topics.
func TestDeniedTopic(t *testing.T) {
	cluster := testkit.StartGuardedFake(t, kfake.SeedTopics(3, "orders"), kfake.SeedTopics(1, "secret"))
	testkit.DenyTopic(t, cluster, "secret")
	db, err := sqliteFile(t)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	box, err := Open(t.Context(), db, SQLite, "shop")
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{Outbox: box, t: t, addr: cluster.ListenAddrs()[0]}
	m := order("a", 1)
	m.Topic = "secret"
	b.add(m, order("b", 1))
	b.run(1, 0)
	r, err := b.Find(t.Context(), "a/1")
	if err != nil || r.Status != Poison || !strings.Contains(r.Error, "TOPIC_AUTHORIZATION_FAILED") {
		t.Errorf("%v %q %v", r.Status, r.Error, err)
	}
	b.check([]string{"b"}, 1)
}

// TestMissingTopicHoldsNoOther checks that a row for a missing topic gets its answer
// within the lease, that the rows of other topics go on, and that the log names the topic.
func TestMissingTopicHoldsNoOther(t *testing.T) { synctest.Test(t, testMissingTopic) }

func testMissingTopic(t *testing.T) {
	b, _ := inMemory(t)
	var logged bytes.Buffer
	p, err := NewPublisher(b.Outbox, PublisherOptions{Brokers: []string{b.addr}, Options: b.dial, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	if err != nil {
		t.Fatal(err)
	}
	m := order("a", 1)
	m.Topic = "nowhere"
	b.add(m)
	limit := p.o.Lease / 2 // of the default
	cl, from, round := b.claimed(p)
	leaveTime(p, limit)
	if err := p.settle(t.Context(), from, p.send(t.Context(), cl, round)); err != nil {
		t.Fatal(err)
	}
	if text := logged.String(); !strings.Contains(text, "topic=nowhere") || !strings.Contains(text, "UNKNOWN_TOPIC_OR_PARTITION") {
		t.Errorf("the log does not say what was refused: %s", text)
	}
	b.add(order("b", 1))
	if round, err = p.claim(t.Context(), cl, from); err != nil || len(round) != 1 || round[0].Message.ID != "b/1" {
		t.Errorf("the next round is %+v, %v", round, err)
	}
}

// TestTopicCreatedAgain checks that a running publisher goes on when a topic is deleted
// and created again, and that no row becomes poison.
func TestTopicCreatedAgain(t *testing.T) {
	b, _ := onFake(t)
	p, err := NewPublisher(b.Outbox, PublisherOptions{Brokers: []string{b.addr}, Lease: 2 * time.Second, Poll: 5 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- p.Run(ctx) }()
	defer func() { stop(); <-ended }()
	publish := func(m Message) {
		b.add(m)
		for {
			r, err := b.Find(ctx, m.ID)
			if err != nil || r.Status == Poison {
				t.Fatalf("%+v, %v", r, err)
			}
			if r.Status == Published {
				return
			}
			_ = wait.Sleep(ctx, 5*time.Millisecond)
		}
	}
	publish(order("a", 1))
	createAgain(t, b.addr, nil)
	publish(order("b", 1))
	b.check([]string{"b"}, 1)
}

func testAdd(b *bench) {
	ctx := context.Background()
	b.add(order("a", 1))
	tx, err := b.db.DB.Begin()
	if err != nil {
		b.t.Fatal(err)
	}
	if err := b.Add(ctx, tx, order("a", 2)); err != nil {
		b.t.Fatal(err)
	}
	if err := b.Add(ctx, tx, order("a", 1)); !errors.Is(err, ErrDuplicate) {
		b.t.Errorf("the same id again: %v", err)
	}
	if err := tx.Rollback(); err != nil {
		b.t.Fatal(err)
	}
	b.run(1, 0)
	b.check([]string{"a"}, 1) // what was rolled back is not published
	for _, m := range []Message{{ID: "x"}, {Topic: "orders"}} {
		tx, err := b.db.DB.Begin()
		if err != nil {
			b.t.Fatal(err)
		}
		if err := b.Add(ctx, tx, m); err == nil {
			b.t.Errorf("%+v was taken", m)
		}
		_ = tx.Rollback()
	}
	if _, err := NewPublisher(b.Outbox, PublisherOptions{}); err == nil {
		b.t.Error("a publisher without brokers")
	}
}

// testValues checks that null and empty values stay different, and that headers are kept.
func testValues(b *bench) {
	b.add(
		Message{ID: "1", Topic: "orders", Key: []byte("k"), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0, 255}}, {Key: "n"}}},
		Message{ID: "2", Topic: "orders", Key: []byte{}, Value: []byte{}},
		Message{ID: "3", Topic: "orders", Value: []byte("no key")},
	)
	for id, want := range map[string]string{
		"1": `[]byte{0x6b} []byte(nil) [{h [0 255]} {n []}]`,
		"2": `[]byte{} []byte{} []`,
		"3": `[]byte(nil) []byte{0x6e, 0x6f, 0x20, 0x6b, 0x65, 0x79} []`,
	} {
		r, err := b.Find(context.Background(), id)
		if got := fmt.Sprintf("%#v %#v %v", r.Message.Key, r.Message.Value, r.Message.Headers); err != nil || got != want {
			b.t.Errorf("%s: %s, want %s (%v)", id, got, want, err)
		}
	}
	b.run(1, 0)
	if got := b.log(); len(got["k"]) != 1 || len(got[""]) != 2 {
		b.t.Errorf("%v", got)
	}
}

func testPrune(b *bench) {
	ctx := context.Background()
	b.add(order("a", 1), order("a", 2))
	b.run(1, 0)
	b.add(order("a", 3))
	if n, err := b.Prune(ctx, time.Now().Add(time.Hour), 10); n != 2 || err != nil {
		b.t.Errorf("pruned %d, %v", n, err)
	}
	if _, err := b.Find(ctx, "a/1"); !errors.Is(err, sql.ErrNoRows) {
		b.t.Errorf("a pruned row: %v", err)
	}
	b.run(1, 0)
	b.check([]string{"a"}, 3)
}

// BenchmarkPublish measures how many rows per second are published to a broker in the
// same process.
func BenchmarkPublish(b *testing.B) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "orders"))
	if err != nil {
		b.Fatal(err)
	}
	defer cluster.Close()
	db, err := sqlstore.OpenSQLite(filepath.Join(b.TempDir(), "outbox.db"))
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	box, err := Open(b.Context(), db, SQLite, "shop")
	if err != nil {
		b.Fatal(err)
	}
	tx, err := db.Begin()
	if err != nil {
		b.Fatal(err)
	}
	for i := range b.N {
		if err := box.Add(b.Context(), tx, order(keys[i%len(keys)], i)); err != nil {
			b.Fatal(err)
		}
	}
	if err := tx.Commit(); err != nil {
		b.Fatal(err)
	}
	p, err := NewPublisher(box, PublisherOptions{Brokers: cluster.ListenAddrs()})
	if err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(b.Context())
	b.ResetTimer()
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	for {
		counts, err := box.Counts(ctx)
		if err != nil {
			b.Fatal(err)
		}
		if counts[Published] == int64(b.N) {
			break
		}
		_ = wait.Sleep(ctx, 5*time.Millisecond)
	}
	b.StopTimer()
	stop()
	<-ended
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "rows/s")
}

// slowPartitioning gives the client time to send a part of a round, and counts the batches that are written.
type slowPartitioning struct{ batches atomic.Int64 }

func (*slowPartitioning) OnProduceRecordPartitioned(*kgo.Record, int32) {
	time.Sleep(5 * time.Millisecond) // a busy machine
}

func (s *slowPartitioning) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	s.batches.Add(1)
}

// If the first round for a topic had two batches and the first were refused, the second would overtake it.
func TestTheFirstRoundForATopicIsOneBatch(t *testing.T) {
	cluster := tidemarktest.Start(t, tidemarktest.Options{Topics: []tidemarktest.Topic{{Name: "orders", Partitions: 1}}})
	hook := &slowPartitioning{}
	p, err := NewPublisher(nil, PublisherOptions{Brokers: cluster.Addrs(), Options: []kgo.Opt{kgo.WithHooks(hook)}, Lease: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	cl, err := p.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	round := make([]Row, 40)
	for i := range round {
		round[i].Message = order("a", i)
	}
	p.renewed = time.Now()
	for _, s := range p.send(t.Context(), cl, round) {
		if s.record == nil || s.err != nil {
			t.Fatalf("%s was not published: %v", s.row.Message.ID, s.err)
		}
	}
	testkit.Until(t, "the hook to hear of a batch", func() bool { return hook.batches.Load() > 0 })
	if batches := hook.batches.Load(); batches != 1 {
		t.Errorf("the round has %d batches", batches)
	}
}
