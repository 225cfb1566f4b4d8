package consumer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestClassifySend(t *testing.T) {
	never, answered, lost := traces{}, traces{written: true}, traces{written: true, lost: true}
	for _, c := range []struct {
		err     error
		traces  traces
		outcome SendOutcome
		append  AppendState
	}{
		{nil, answered, SendAcked, AppendCommitted},
		{nil, lost, SendAcked, AppendCommitted},
		{kerr.NotEnoughReplicas, answered, SendRejected, AppendNo},
		{kerr.NotEnoughReplicasAfterAppend, answered, SendUnknown, AppendUnknown},
		{kerr.MessageTooLarge, answered, SendRejected, AppendNo},
		{kerr.TopicAuthorizationFailed, lost, SendUnknown, AppendUnknown},
		{kerr.RequestTimedOut, answered, SendUnknown, AppendUnknown},
		{context.Canceled, never, SendRejected, AppendNo},
		{context.DeadlineExceeded, answered, SendRejected, AppendNo},
		{kgo.ErrRecordTimeout, answered, SendRejected, AppendNo},
		{kgo.ErrRecordTimeout, lost, SendUnknown, AppendUnknown},
		{kgo.ErrClientClosed, answered, SendUnknown, AppendUnknown},
		{fmt.Errorf("wrapped: %w", kgo.ErrMaxBuffered), never, SendRejected, AppendNo},
	} {
		if o, a := (&ledger{patient: true}).classify(c.err, c.traces); o != c.outcome || a != c.append {
			t.Errorf("%v, %+v: %s/%s, want %s/%s", c.err, c.traces, o, a, c.outcome, c.append)
		}
	}
	if o, _ := (&ledger{}).classify(kgo.ErrRecordTimeout, answered); o != SendUnknown {
		t.Errorf("a client that gives up before the answer came: %s", o)
	}
}

// TestSendIsRefused checks what Send concludes from a refusal when its time is over.
// After NOT_ENOUGH_REPLICAS the record is in no log. After
// NOT_ENOUGH_REPLICAS_AFTER_APPEND it may be, and also if the answer to an earlier
// request was lost.
func TestSendIsRefused(t *testing.T) {
	for _, c := range []struct {
		name   string
		answer *kerr.Error
		lose   bool // lose the first answer
		want   SendOutcome
	}{
		{"not enough replicas", kerr.NotEnoughReplicas, false, SendRejected},
		{"not enough replicas after append", kerr.NotEnoughReplicasAfterAppend, false, SendUnknown},
		{"not authorized", kerr.TopicAuthorizationFailed, false, SendRejected},
		{"not authorized after an answer was lost", kerr.TopicAuthorizationFailed, true, SendUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl, fk := fakeInMemory(t)
				topic := cl.topic(t, 1)
				fk.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
					fk.KeepControl()
					if c.lose {
						c.lose = false
						return nil, errors.New("the connection breaks"), true
					}
					return refuseProduce(req, c.answer), nil, true
				})
				cfg := cl.config("g", topic)
				cfg.SendTimeout = 5 * time.Second
				con, err := Open(cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer stop(t, con)
				ctx, cancel := context.WithTimeout(ctxOf(t), patience)
				defer cancel()
				r := con.Send(ctx, "id", &kgo.Record{Topic: topic, Value: []byte("a")})
				if ctx.Err() != nil {
					t.Error("SendTimeout did not end Send, which waited as long as its context let it")
				}
				if r.Outcome != c.want {
					t.Errorf("%s/%s, want %s: %v", r.Outcome, r.Append, c.want, r.Err)
				}
			})
		})
	}
}

// refuseProduce returns a Produce response with an error for every partition.
func refuseProduce(req kmsg.Request, e *kerr.Error) kmsg.Response {
	r := req.(*kmsg.ProduceRequest)
	resp := r.ResponseKind().(*kmsg.ProduceResponse)
	for _, rt := range r.Topics {
		t := kmsg.NewProduceResponseTopic()
		t.Topic, t.TopicID = rt.Topic, rt.TopicID
		for _, rp := range rt.Partitions {
			p := kmsg.NewProduceResponseTopicPartition()
			p.Partition, p.ErrorCode = rp.Partition, e.Code
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// TestSendLedger checks that the results of a cluster that acknowledges, refuses or does
// not answer are counted separately.
func TestSendLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, fk := fakeInMemory(t)
		topic := cl.topic(t, 1)
		var mu sync.Mutex
		var book []SendResult
		cfg := cl.config("g", topic)
		cfg.SendTimeout = 10 * time.Second
		cfg.Ledger = func(r SendResult) { mu.Lock(); defer mu.Unlock(); book = append(book, r) }
		c, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer stop(t, c)
		ok := c.Send(ctxOf(t), "id-1", &kgo.Record{Topic: topic, Value: []byte("a")})
		if ok.Outcome != SendAcked || ok.Append != AppendCommitted || ok.Offset != 0 || ok.Partition != 0 || ok.Err != nil {
			t.Errorf("acked: %+v", ok)
		}
		if r := cl.quarantined(t, topic, 1)[0]; (&Record{Headers: r.Headers}).EventID() != "id-1" {
			t.Errorf("the record does not carry its id: %v", r.Headers)
		}
		no := c.Send(ctxOf(t), "id-2", &kgo.Record{Topic: topic, Value: make([]byte, 2<<20)})
		if no.Outcome != SendRejected || no.Append != AppendNo || no.Offset != Absent || !errors.Is(no.Err, kerr.MessageTooLarge) {
			t.Errorf("rejected: %+v", no)
		}
		silent := make(chan struct{})
		ctx, cancel := context.WithCancel(ctxOf(t))
		defer cancel()
		fk.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
			cancel() // the record was sent, but nobody waits for the answer
			fk.SleepControl(func() { <-silent })
			return nil, nil, false
		})
		maybe := c.Send(ctx, "id-3", &kgo.Record{Topic: topic, Value: []byte("c")})
		if maybe.Outcome != SendUnknown || maybe.Append != AppendUnknown || maybe.Err == nil {
			t.Errorf("unknown: %+v", maybe)
		}
		if c.sends.counts() != (SendCounts{1, 1, 1}) {
			t.Errorf("counts %+v", c.sends.counts())
		}
		close(silent)
		eventually(t, "the answer that came late is a second line", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(book) == 4 && book[3].ID == "id-3" && book[3].Outcome == SendAcked
		})
	})
}

// TestBrokerEndsConnectionsBeforeAnAnswer: Apache Kafka, when it stops, may close a new
// connection before its first answer. A running consumer must treat that as an outage and
// retry. Open must report it at once, because it may also mean a wrong security setting.
func TestBrokerEndsConnectionsBeforeAnAnswer(t *testing.T) {
	cl, _ := fake(t)
	topic := cl.topic(t, 1)
	var endings atomic.Int32 // how many of the next connections the broker closes
	cfg := cl.config("g", topic)
	cfg.Options = append(cfg.Options, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if endings.Add(-1) < 0 {
			return (&net.Dialer{}).DialContext(ctx, network, addr)
		}
		ours, theirs := net.Pipe()
		go func() {
			theirs.Read(make([]byte, 4096))
			theirs.Close()
		}()
		return ours, nil
	}))
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, c)
	endings.Store(3)
	if r := c.Send(ctxOf(t), "id", &kgo.Record{Topic: topic, Value: []byte("a")}); r.Outcome != SendAcked {
		t.Errorf("a record sent while connections end: %+v", r)
	}
	if left := endings.Load(); left >= 0 {
		t.Errorf("%d connections more should have ended", left+1)
	}
	endings.Store(1 << 30)
	if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), "is TLS missing?") {
		t.Errorf("open where every connection ends: %v", err)
	}
	endings.Store(0)
}

// TestLedgerTo checks that a result can be read back as a line of a ledger.
func TestLedgerTo(t *testing.T) {
	var out bytes.Buffer
	write := LedgerTo(&out)
	at := time.UnixMilli(1_766_000_000_000)
	write(SendResult{ID: "order-1/1", Topic: "orders", Partition: 2, Epoch: 7, Offset: 1422, Outcome: SendAcked, Append: AppendCommitted, At: at})
	write(SendResult{ID: "order-1/2", Topic: "orders", Partition: -1, Epoch: -1, Offset: Absent, Outcome: SendUnknown, Append: AppendUnknown, Err: errNoWord, At: at})
	want := `{"id":"order-1/1","topic":"orders","outcome":"acked","append":"committed","partition":2,"offset":1422,"epoch":7,"at_ms":1766000000000}
{"id":"order-1/2","topic":"orders","outcome":"unknown","append":"unknown","error":"no last word of the brokers within SendTimeout","at_ms":1766000000000}
`
	if out.String() != want {
		t.Errorf("got\n%s", out.String())
	}
}
