package outbox

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// onFake returns a bench on an in-process cluster whose answers the test can delay.
func onFake(t *testing.T, opts ...kfake.Opt) (*bench, *kfake.Cluster) {
	t.Helper()
	cluster, err := kfake.NewCluster(append(opts, kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	db, err := sqliteFile(t)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	box, err := Open(t.Context(), db, SQLite, "shop")
	if err != nil {
		t.Fatal(err)
	}
	return &bench{Outbox: box, t: t, addr: cluster.ListenAddrs()[0]}, cluster
}

// inMemory is onFake without sockets, for a test in virtual time.
func inMemory(t *testing.T) (*bench, *kfake.Cluster) {
	t.Helper()
	var network kfake.VirtualNetwork
	b, cluster := onFake(t, kfake.ListenFn(network.Listen), kfake.Ports(1))
	b.dial = []kgo.Opt{kgo.Dialer(network.DialContext)}
	return b, cluster
}

// claimed takes the lease and claims a round, as term does before it sends. The lease is
// long, so that it does not run out on a slow machine: leaseOver ends it.
func (b *bench) claimed(p *Publisher) (*sender, ends, []Row) {
	b.t.Helper()
	p.o.Lease = time.Hour
	if held, err := p.acquire(b.t.Context()); err != nil || !held {
		b.t.Fatal(held, err)
	}
	cl, err := p.client()
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(cl.Close)
	from, err := p.recover(b.t.Context(), cl)
	if err != nil {
		b.t.Fatal(err)
	}
	round, err := p.claim(b.t.Context(), cl, from)
	if err != nil || len(round) == 0 {
		b.t.Fatal(round, err)
	}
	return cl, from, round
}

// leaseOver makes the lease of a publisher run out now.
func (b *bench) leaseOver(p *Publisher) {
	b.t.Helper()
	b.expireLease()
	p.renewed = p.renewed.Add(-p.o.Lease)
}

// expireLease ends the lease in the database, whoever has it.
func (b *bench) expireLease() {
	b.t.Helper()
	if _, err := b.db.DB.Exec("UPDATE tidemark_outbox_publisher SET expires_ms = 0"); err != nil {
		b.t.Fatal(err)
	}
}

// leaveTime makes the next send of a publisher give up after so long.
func leaveTime(p *Publisher, left time.Duration) { p.renewed = time.Now().Add(left - p.o.Lease/2) }

func (b *bench) wantLog(want string) {
	b.t.Helper()
	if got := fmt.Sprint(b.log()["a"]); got != want {
		b.t.Errorf("in the log: %v, want %s", got, want)
	}
}

// TestStoppedBeforeSend stops the process between claim and send, like SIGSTOP or a
// migrated virtual machine. Meanwhile another publisher sends the round.
func TestStoppedBeforeSend(t *testing.T) {
	b, _ := onFake(t)
	b.add(order("a", 1), order("a", 2))
	p := b.publisher()
	cl, from, round := b.claimed(p)
	b.leaseOver(p)
	b.run(1, 0)
	results := p.send(t.Context(), cl, round)
	if err := p.settle(t.Context(), from, results); err == nil {
		t.Error("a publisher without the lease settled its round")
	}
	b.wantLog("[a/1 a/2]")

	// The process may also stop inside the client, just before it writes a request.
	c, err := cl.OptValue(kgo.Dialer).(dialer)(t.Context(), "tcp", b.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if n, err := c.Write([]byte{0}); !errors.Is(err, errLate) {
		t.Errorf("a connection wrote %d bytes after the lease: %v", n, err)
	}
}

// TestLateSettle lets the database answer after the lease has run out. That must not
// change the rows that another publisher is sending by then.
func TestLateSettle(t *testing.T) {
	b, _ := onFake(t)
	b.add(order("a", 1))
	p := b.publisher()
	_, from, round := b.claimed(p)
	b.leaseOver(p)
	b.claimed(b.publisher())
	refused := []sent{{row: round[0], record: &kgo.Record{Topic: "orders"}, err: kerr.TopicAuthorizationFailed}}
	if err := p.settle(t.Context(), from, refused); err == nil {
		t.Error("a publisher without the lease settled its round")
	}
	if r, err := b.Find(t.Context(), "a/1"); err != nil || r.Status != Sending {
		t.Errorf("%v %v, want sending", r.Status, err)
	}
}

// TestNothingIsSentAfterSend checks that a broker which did not answer in time receives
// nothing more of the round when it comes back.
func TestNothingIsSentAfterSend(t *testing.T) { synctest.Test(t, testNothingIsSentAfterSend) }

func testNothingIsSentAfterSend(t *testing.T) {
	b, cluster := inMemory(t)
	back := make(chan struct{})
	cluster.ControlKey(int16(kmsg.InitProducerID), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.SleepControl(func() { <-back })
		return nil, nil, false
	})
	b.add(order("a", 1))
	p := b.publisher()
	cl, from, round := b.claimed(p)
	leaveTime(p, time.Second)
	results := p.send(t.Context(), cl, round)
	close(back)
	if err := p.settle(t.Context(), from, results); !errors.Is(err, errUnsettled) {
		t.Errorf("settle: %v", err)
	}
	// ProduceSync would wait for ever on an open client, which sends only when flushed.
	answer := make(chan error, 1)
	cl.Produce(t.Context(), &kgo.Record{Topic: "orders"}, func(_ *kgo.Record, err error) { answer <- err })
	_ = cl.Flush(t.Context()) // the answer tells
	if err := <-answer; !errors.Is(err, kgo.ErrClientClosed) {
		t.Errorf("the client still sends: %v", err)
	}
}

// TestRefusalAfterLostAnswer: the answer to a request was lost, and the broker refuses
// its repetition. The first request may still be in the log, so the row's state is
// unknown. Later rounds must not be affected.
func TestRefusalAfterLostAnswer(t *testing.T) {
	b, cluster := onFake(t)
	var answers []string // for the next requests
	cluster.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		answer := answers[0]
		answers = answers[1:]
		switch answer {
		case "lost":
			return nil, errors.New("the connection breaks"), true
		case "refused":
			return refusal(req.(*kmsg.ProduceRequest)), nil, true
		}
		return nil, nil, false
	})
	b.add(order("a", 1))
	p := b.publisher()
	cl, from, round := b.claimed(p)
	answers = []string{"lost", "taken"}
	if err := p.settle(t.Context(), from, p.send(t.Context(), cl, round)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		answers []string
		known   bool
	}{{[]string{"refused"}, true}, {[]string{"lost", "refused"}, false}} {
		answers = c.answers
		if got := p.send(t.Context(), cl, round)[0]; got.record != nil != c.known || len(answers) > 0 {
			t.Errorf("%v: %+v", c.answers, got)
		}
	}
}

func refusal(req *kmsg.ProduceRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ProduceResponse)
	for _, rt := range req.Topics {
		st := kmsg.NewProduceResponseTopic()
		st.Topic, st.TopicID = rt.Topic, rt.TopicID
		for _, rp := range rt.Partitions {
			sp := kmsg.NewProduceResponseTopicPartition()
			sp.Partition, sp.ErrorCode = rp.Partition, kerr.TopicAuthorizationFailed.Code
			st.Partitions = append(st.Partitions, sp)
		}
		resp.Topics = append(resp.Topics, st)
	}
	return resp
}

// TestEmptiedLog: retention has deleted the whole log before the next publisher searches
// it.
func TestEmptiedLog(t *testing.T) {
	b, _ := onFake(t)
	b.add(order("a", 1), order("a", 2))
	p := b.publisher()
	cl, _, round := b.claimed(p)
	p.send(t.Context(), cl, round)
	adm := kadm.NewClient(cl.Client)
	ends, err := adm.ListEndOffsets(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := adm.DeleteRecords(t.Context(), ends.Offsets()); err != nil {
		t.Fatal(err)
	}
	b.leaseOver(p)
	b.run(1, 0)
}

// fill writes n records of another producer, as n batches.
func (b *bench) fill(n int, at time.Time) {
	b.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(1<<20))
	if err != nil {
		b.t.Fatal(err)
	}
	defer cl.Close()
	for range n {
		if err := cl.ProduceSync(b.t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 1e6), Timestamp: at}).FirstErr(); err != nil {
			b.t.Fatal(err)
		}
	}
}

// TestSearchKeepsLease: reading the log takes longer than a lease. At every fetch the
// lease has nearly run out, and must have been renewed since the last one.
func TestSearchKeepsLease(t *testing.T) {
	b, cluster := onFake(t)
	b.add(order("a", 1))
	p := b.publisher()
	b.claimed(p) // never sent, so the whole log has to be searched
	b.fill(5, time.Now())
	b.leaseOver(p)
	next := b.publisher()
	next.o.Lease = time.Hour
	fetches := 0
	cluster.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		fetches++
		var expires int64
		if err := b.db.DB.QueryRow("SELECT expires_ms FROM tidemark_outbox_publisher").Scan(&expires); err != nil || time.Until(time.UnixMilli(expires)) < next.o.Lease/2 {
			t.Errorf("fetch %d: the lease ends in %v, %v", fetches, time.Until(time.UnixMilli(expires)), err)
		}
		next.expiresMs = time.Now().Add(next.o.Lease / 4).UnixMilli()
		if _, err := b.db.DB.Exec("UPDATE tidemark_outbox_publisher SET expires_ms = $1", next.expiresMs); err != nil {
			t.Error(err)
		}
		next.renewed = next.renewed.Add(-next.o.Lease * 3 / 4)
		return nil, nil, false
	})
	b.claimed(next)
	if fetches < 5 {
		t.Errorf("%d fetches", fetches)
	}
}

// TestSearchedSpans checks that the search begins at the log start if retention has
// passed the stored end, and that it stops at records that were written long after the
// round.
func TestSearchedSpans(t *testing.T) {
	b, _ := onFake(t)
	b.add(order("a", 1))
	b.fill(3, time.Now())
	p := b.publisher()
	cl, _, _ := b.claimed(p)
	b.fill(2, time.Now())
	b.fill(2, time.Now().Add(3*time.Hour))
	for _, c := range []struct {
		from ends
		want string
	}{
		{ends{claimed: {0: time.Now().UnixMilli()}, "orders": {0: 3}}, "map[orders:map[0:{3 5}]]"},
		{ends{"orders": {0: 3}}, "map[orders:map[0:{3 7}]]"}, // written by an older version
		{ends{claimed: {0: time.Now().UnixMilli()}, "orders": {0: 6}}, "map[orders:map[0:{6 7}]]"},
		{ends{claimed: {0: time.Now().UnixMilli()}, "orders": {0: 7}}, "map[]"},
	} {
		spans, err := searched(t.Context(), cl, c.from, []string{"orders"})
		if got := fmt.Sprint(spans); err != nil || got != c.want {
			t.Errorf("from %v: %s %v, want %s", c.from, got, err, c.want)
		}
	}
}

// TestSearchReachesTheLogEnd: the leader has appended a round, and its followers have not.
// The next publisher finds the rows all the same and does not send them again.
func TestSearchReachesTheLogEnd(t *testing.T) {
	b, cluster := onFake(t)
	b.add(order("a", 1))
	p := b.publisher()
	cl, _, round := b.claimed(p)
	p.send(t.Context(), cl, round)
	cl.Close() // before the results are stored
	b.leaseOver(p)
	cluster.ControlKey(int16(kmsg.ListOffsets), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		req := kreq.(*kmsg.ListOffsetsRequest)
		if req.ReplicaID != -1 || req.Topics[0].Partitions[0].Timestamp != -1 {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse) // the high watermark is 0
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{}}}}
		return resp, nil, true
	})
	b.add(order("b", 1))
	_, _, round = b.claimed(b.publisher())
	if len(round) != 1 || round[0].Message.ID != "b/1" {
		t.Errorf("the next round is %+v", round)
	}
}

// TestRoundReadsWhatItSends checks that only the messages of the round are read from a
// table of large ones. The others have headers that fail whoever reads them.
func TestRoundReadsWhatItSends(t *testing.T) {
	b, _ := onFake(t)
	for i := range 5 {
		m := order("a", i+1)
		m.Value = make([]byte, 300_000)
		b.add(m)
	}
	p := b.publisher()
	readable := 0
	for _, want := range []int{2, 2, 1} {
		readable += want
		if _, err := b.db.DB.ExecContext(t.Context(), `UPDATE tidemark_outbox SET headers = CASE WHEN position <= $1 THEN 'null' ELSE 'no JSON' END`, readable); err != nil {
			t.Fatal(err)
		}
		round, err := p.next(t.Context())
		if err != nil || len(round) != want {
			t.Fatalf("%d rows, %v, want %d", len(round), err, want)
		}
		if err := b.setStatus(t.Context(), b.db.DB, round, Pending, Published); err != nil {
			t.Fatal(err)
		}
	}
}
