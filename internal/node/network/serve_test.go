package network

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestRoundTrip(t *testing.T) {
	s, w := startServer(t, Options{}, echo)
	c := dial(t, s)
	for i, n := range []int{0, 1, 100, 5_000, 16_370, 20_000, 300_000, 3 << 20, 10} {
		body := bytes.Repeat([]byte{byte(i + 1)}, n)
		c.send(int32(i), body)
		corr, got := c.receive()
		if corr != int32(i) || !bytes.Equal(got, body) {
			t.Fatalf("%d bytes: answer %d with %d bytes", n, corr, len(got))
		}
	}
	w.await(t, "samples", func() bool { return len(w.samples) == 9 })
	last := w.samples[8]
	if last.APIKey != 3 || last.BytesIn != 26 || last.BytesOut != 18 || last.Handle < 0 || last.Wait < 0 || last.Send < 0 {
		t.Errorf("sample %+v", last)
	}
	if got := s.Stats(); got.RequestMemoryBytes != 0 || got.RequestsInFlight != 0 || got.Connections != 1 {
		t.Errorf("stats %+v; want nothing held and one connection", got)
	}
}

func TestRespondEncodesHeaderAndVersion(t *testing.T) {
	h := handlerFunc(func(_ context.Context, r *Request) {
		if r.Header.Key == wire.KeyAPIVersions {
			r.Header.Version = 0
			r.Conn.SetClientSoftware("librdkafka", "2.8")
			r.Respond(&kmsg.ApiVersionsResponse{ErrorCode: 35})
			return
		}
		name, version := r.Conn.ClientSoftware()
		r.Respond(&kmsg.MetadataResponse{ClusterID: kmsg.StringPtr(name + "/" + version + "@" + r.Conn.RemoteHost())})
	})
	s, _ := startServer(t, Options{}, h)
	c := dial(t, s)
	c.Write([]byte{0, 0, 0, 11, 0, 18, 0, 99, 0, 0, 0, 7, 0xff, 0xff, 0}) // version 99, no client id
	corr, body := c.receive()
	if want := []byte{0, 35, 0, 0, 0, 0}; corr != 7 || !bytes.Equal(body, want) {
		t.Fatalf("ApiVersions 99: %d %x, want 7 %x", corr, body, want)
	}
	req := frame(8, nil)
	req[7] = 2 // Metadata v2 has the cluster id
	c.Write(req)
	_, body = c.receive()
	resp := kmsg.MetadataResponse{Version: 2}
	if err := resp.ReadFrom(body); err != nil || *resp.ClusterID != "librdkafka/2.8@127.0.0.1" {
		t.Fatalf("metadata %v, %v", resp, err)
	}
}

// TestAnswersLeaveInRequestOrder answers pipelined requests in any order, from any
// goroutine and in every possible way. The responses still leave in request order.
func TestAnswersLeaveInRequestOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		n := rapid.IntRange(1, 60).Draw(rt, "requests")
		kinds := rapid.SliceOfN(rapid.IntRange(0, 4), n, n).Draw(rt, "kinds")
		order := rapid.Permutation(seq(n)).Draw(rt, "order")
		inFlight := rapid.SampledFrom([]int{n, 100}).Draw(rt, "inFlight")
		held := make(chan *Request, n)
		h := handlerFunc(func(_ context.Context, r *Request) {
			if kinds[r.Header.CorrelationID] == 0 {
				r.RespondPayload(answer(r, r.Body)) // answered inside Handle
				return
			}
			held <- r
		})
		s, _ := startServer(t, Options{MaxInFlight: inFlight}, h)
		defer s.Close()
		c := dial(t, s)
		defer c.Close()
		var all []byte
		for i := range n {
			all = append(all, frame(int32(i), fmt.Appendf(nil, "body %d", i))...)
		}
		cut := rapid.IntRange(0, len(all)).Draw(rt, "cut")
		c.Write(all[:cut])
		c.Write(all[cut:])
		endInOrder(held, kinds, order)
		for i := range n {
			if kinds[i] == 1 {
				continue // has no response
			}
			corr, body := c.receive()
			if corr != int32(i) || string(body) != fmt.Sprintf("body %d", i) {
				t.Fatalf("answer %d %q in the place of %d", corr, body, i)
			}
		}
	})
}

// endInOrder collects the requests that Handle left open, and ends them in the given
// order from many goroutines.
func endInOrder(held <-chan *Request, kinds, order []int) {
	requests := map[int]*Request{}
	for _, k := range kinds {
		if k != 0 {
			r := <-held
			requests[int(r.Header.CorrelationID)] = r
		}
	}
	var wg sync.WaitGroup
	for _, i := range order {
		r := requests[i]
		if r == nil {
			continue
		}
		end := func() {
			if kinds[i] == 1 {
				r.NoResponse()
			} else {
				r.RespondPayload(answer(r, fmt.Appendf(nil, "body %d", i)))
			}
		}
		if kinds[i] == 2 {
			end()
			continue
		}
		wg.Go(end)
	}
	wg.Wait()
}

func seq(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

// TestC006AcksZeroIsSilent is field case C006: a Produce with acks=0 gets no response,
// so the client next receives the response to the following request. An error closes
// the connection after the earlier responses.
func TestC006AcksZeroIsSilent(t *testing.T) {
	h := handlerFunc(func(_ context.Context, r *Request) {
		switch string(r.Body) {
		case "acks=0":
			go r.NoResponse()
		case "acks=0 to nowhere":
			r.Close(errors.New("unknown topic"))
		default:
			r.RespondPayload(answer(r, r.Body))
		}
	})
	s, w := startServer(t, Options{}, h)
	c := dial(t, s)
	c.send(1, []byte("acks=0"))
	c.send(2, []byte("metadata"))
	if corr, _ := c.receive(); corr != 2 {
		t.Fatalf("first bytes answer %d, want 2", corr)
	}
	all := slices.Concat(frame(3, []byte("metadata")), frame(4, []byte("acks=0 to nowhere")), frame(5, nil))
	c.Write(all)
	if corr, _ := c.receive(); corr != 3 {
		t.Fatalf("answer %d, want 3", corr)
	}
	c.wantEOF()
	c.Close()
	if got := w.awaitClosed(t, 1); got[0] != string(ReasonHandler) {
		t.Errorf("closed for %v", got)
	}
	w.await(t, "no request after Close", func() bool { return len(w.samples) == 4 })
}

func TestPanicClosesOneConnection(t *testing.T) {
	h := handlerFunc(func(_ context.Context, r *Request) {
		switch string(r.Body) {
		case "panic":
			panic("boom")
		case "encode":
			go r.Respond((*kmsg.MetadataResponse)(nil))
		default:
			r.RespondPayload(answer(r, r.Body))
		}
	})
	s, w := startServer(t, Options{}, h)
	good := dial(t, s)
	for i, kind := range []string{"panic", "encode"} {
		bad := dial(t, s)
		bad.send(1, []byte(kind))
		bad.wantEOF()
		w.await(t, "the panic counted", func() bool { return w.panics == i+1 })
		if got := w.awaitClosed(t, i+1); got[i] != string(ReasonPanic) {
			t.Errorf("%s: closed for %v", kind, got)
		}
		good.send(2, []byte("still here"))
		if _, body := good.receive(); string(body) != "still here" {
			t.Fatalf("healthy client got %q", body)
		}
	}
	w.await(t, "all requests finished", func() bool { return len(w.samples) == 4 })
	if st := s.Stats(); st.RequestMemoryBytes != 0 || st.RequestsInFlight != 0 {
		t.Errorf("a panic leaked: %+v", st)
	}
}

// TestAnswerAfterDeath answers requests after their connection has ended. Nothing may
// leak.
func TestAnswerAfterDeath(t *testing.T) {
	held := make(chan *Request, 8)
	h := handlerFunc(func(ctx context.Context, r *Request) { held <- r })
	s, w := startServer(t, Options{}, h)
	c := dial(t, s)
	for i := range 5 {
		c.send(int32(i), []byte("hold"))
	}
	var rs []*Request
	for range 5 {
		rs = append(rs, <-held)
	}
	rs[1].RespondPayload(answer(rs[1], nil)) // waits behind request 0
	c.Close()
	w.awaitClosed(t, 1)
	rs[0].Respond(&kmsg.MetadataResponse{})
	rs[2].NoResponse()
	rs[3].Close(nil)
	rs[4].RespondPayload(answer(rs[4], nil))
	rs[4].NoResponse() // the second answer has no effect
	w.await(t, "all finished", func() bool { return len(w.samples) == 5 })
	if st := s.Stats(); st.RequestMemoryBytes != 0 || st.RequestsInFlight != 0 {
		t.Errorf("leaked: %+v", st)
	}
}

// TestPanicAfterDeath: a handler answers after its connection has ended, and then panics.
// Nothing may leak.
func TestPanicAfterDeath(t *testing.T) {
	h := handlerFunc(func(_ context.Context, r *Request) {
		r.Conn.Close(nil)
		r.RespondPayload(answer(r, nil))
		panic("boom")
	})
	s, w := startServer(t, Options{}, h)
	dial(t, s).send(1, []byte("any"))
	w.awaitClosed(t, 1)
	s.Close()
	if st := s.Stats(); len(w.samples) != 1 || st.RequestMemoryBytes != 0 || st.RequestsInFlight != 0 {
		t.Errorf("%d requests finished, left behind: %+v", len(w.samples), st)
	}
}

// TestWaitingRequestsHoldNoFrame: requests of 4 MiB that wait for their answers leave
// the budget to others, whether their clients are still connected or not.
func TestWaitingRequestsHoldNoFrame(t *testing.T) {
	const size, n = 4 << 20, 8
	held := make(chan *Request, n)
	h := handlerFunc(func(_ context.Context, r *Request) {
		if r.Header.Key == 3 {
			held <- r
			return
		}
		r.RespondPayload(answer(r, nil))
	})
	s, w := startServer(t, Options{RequestMemoryBytes: 2 * size}, h)
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	req.UnknownTags.Set(1000, make([]byte, size))
	f := kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
	for i := range n {
		c := dial(t, s)
		if _, err := c.Write(f); err != nil {
			t.Fatalf("the server reads no frame while %d requests wait and hold %d bytes: %v", i, s.Stats().RequestMemoryBytes, err)
		}
		r := awaitValue(t, "memory that waiting requests should have freed", held) // the budget has room for one frame at a time
		defer r.NoResponse()
		if i%2 == 0 {
			c.Close()
		}
	}
	w.awaitClosed(t, n/2)
	last := dial(t, s)
	req.UnknownTags = kmsg.Tags{}
	last.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 2))
	defer awaitValue(t, "the small request", held).NoResponse()
	for end := time.Now().Add(testTimeout); s.Stats().RequestMemoryBytes > (n+1)*4096; runtime.Gosched() {
		if time.Now().After(end) { // the last Handle has long returned
			t.Fatalf("waiting requests hold %d bytes", s.Stats().RequestMemoryBytes)
		}
	}
	if got := s.Stats().RequestsInFlight; got != n+1 {
		t.Errorf("%d requests wait, want %d", got, n+1)
	}
}

// A heartbeat is still with the controller when its handler has given up. Its tagged fields are bytes of the frame.
func TestADecodedRequestOutlivesItsHandler(t *testing.T) {
	queued := make(chan kmsg.Request, 1)
	s, _ := startServer(t, Options{}, handlerFunc(func(_ context.Context, r *Request) {
		req, err := wire.DecodeRequest(r.Header, r.Body)
		if err != nil {
			t.Error(err)
		}
		queued <- req
		r.RespondPayload(answer(r, nil))
	}))
	sent := kmsg.NewPtrBrokerHeartbeatRequest()
	sent.UnknownTags.Set(1000, []byte("a tagged field"))
	c := dial(t, s)
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, sent, 1)); err != nil {
		t.Fatal(err)
	}
	c.receive()
	if got, want := awaitValue(t, "the request", queued).AppendTo(nil), sent.AppendTo(nil); !bytes.Equal(got, want) {
		t.Errorf("the request is %q, and was %q", got, want)
	}
}

// awaitValue returns the next value from ch, and fails the test if none comes.
func awaitValue[T any](t *testing.T, what string, ch <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-ch:
	case <-time.After(testTimeout):
		t.Fatalf("waited in vain for %s", what)
	}
	return v
}

// waitFunc is a Wait made from a function.
type waitFunc func()

func (f waitFunc) Abandon() { f() }

// TestWaitEndsWithConnection: a Wait is abandoned when the client leaves, when an
// earlier request ends the connection, and at once if the connection has already ended.
// It is not abandoned if the answer came first.
func TestWaitEndsWithConnection(t *testing.T) {
	abandoned := make(chan string, 10)
	held := make(chan *Request, 10)
	h := handlerFunc(func(_ context.Context, r *Request) {
		name := string(r.Body)
		if name != "held" {
			r.AbandonWithConn(waitFunc(func() {
				abandoned <- name
				r.NoResponse()
			}))
		}
		if name == "answered" {
			r.RespondPayload(answer(r, nil))
			return
		}
		held <- r
	})
	s, w := startServer(t, Options{}, h)
	c := dial(t, s)
	c.send(1, []byte("answered"))
	c.receive()
	c.send(2, []byte("client leaves"))
	c.send(3, []byte("held"))
	<-held
	r := <-held
	c.Close()
	if got := awaitValue(t, "the end of a wait", abandoned); got != "client leaves" {
		t.Errorf("abandoned %s", got)
	}
	w.awaitClosed(t, 1)
	r.AbandonWithConn(waitFunc(func() { abandoned <- "at once" }))
	if got := awaitValue(t, "the end of a wait", abandoned); got != "at once" {
		t.Errorf("abandoned %s", got)
	}
	r.NoResponse()
	c = dial(t, s)
	c.send(4, []byte("held"))
	c.send(5, []byte("behind it"))
	r = <-held
	<-held
	r.Close(nil)
	if got := awaitValue(t, "the end of a wait", abandoned); got != "behind it" {
		t.Errorf("abandoned %s", got)
	}
	c.wantEOF()
	w.await(t, "all finished", func() bool { return len(w.samples) == 5 })
	if len(abandoned) > 0 {
		t.Errorf("abandoned %s", <-abandoned)
	}
}

func TestInFlightBound(t *testing.T) {
	held := make(chan *Request, 100)
	h := handlerFunc(func(_ context.Context, r *Request) { held <- r })
	s, _ := startServer(t, Options{MaxInFlight: 3}, h)
	c := dial(t, s)
	for i := range 10 {
		c.send(int32(i), nil)
	}
	for i := range 10 {
		if n := s.Stats().RequestsInFlight; n > 3 {
			t.Fatalf("%d requests in flight, bound 3", n)
		}
		r := <-held
		if r.Header.CorrelationID != int32(i) {
			t.Fatalf("request %d came in the place of %d", r.Header.CorrelationID, i)
		}
		r.RespondPayload(answer(r, nil))
		c.receive()
	}
}

func TestPerIPCap(t *testing.T) {
	s, w := startServer(t, Options{Limits: Limits{MaxConnectionsPerIP: 2}}, echo)
	a, b := dial(t, s), dial(t, s)
	a.send(1, nil)
	a.receive()
	b.send(1, nil)
	b.receive()
	if nc, err := net.Dial("tcp", s.Addr("PLAINTEXT").String()); err == nil {
		turned := &client{t: t, Conn: nc}
		turned.SetDeadline(time.Now().Add(testTimeout))
		turned.wantEOF()
		turned.Close()
	} else if !errors.Is(err, syscall.ECONNRESET) { // the server may close it before Dial returns
		t.Fatal(err)
	}
	w.await(t, "one turned away", func() bool { return slices.Equal(w.turned, []string{string(ReasonTooManyPerIP)}) })
	s.SetLimits(Limits{MaxConnectionsPerIP: 2, PerIPOverrides: map[netip.Addr]int{netip.MustParseAddr("127.0.0.1"): 3}})
	d := dial(t, s)
	d.send(1, nil)
	d.receive()
}

// TestDescriptorsAreKeptForFiles: a connection that takes a descriptor kept for files
// is closed, except on the protected listener, which brokers need.
func TestDescriptorsAreKeptForFiles(t *testing.T) {
	s, w := startServer(t, Options{descriptors: 1, Listeners: []Listener{
		{Name: "CONTROLLER", Addr: "127.0.0.1:0", Protected: true},
		{Name: "PLAINTEXT", Addr: "127.0.0.1:0"},
	}}, echo)
	if nc, err := net.Dial("tcp", s.Addr("PLAINTEXT").String()); err == nil {
		nc.Close()
	} else if !errors.Is(err, syscall.ECONNRESET) {
		t.Fatal(err)
	}
	w.await(t, "one turned away", func() bool { return slices.Equal(w.turned, []string{string(ReasonDescriptors)}) })
	c := dial(t, s)
	c.send(1, nil)
	c.receive()
	for limit, want := range map[uint64]uint64{160: 120, 1024: 768, 1 << 20: 1<<20 - 256} {
		if got := clientDescriptors(limit); got != want {
			t.Errorf("of %d descriptors clients get %d, want %d", limit, got, want)
		}
	}
	if got := (&Listener{Protected: true, Shared: true}).descriptors(1024); got != 896 {
		t.Errorf("of 1024 descriptors the listener between brokers gets %d", got)
	}
}

// TestMaxConnectionsWaits: as in Kafka, a client above max.connections is not refused
// but waits until another leaves. A protected listener does not wait.
func TestMaxConnectionsWaits(t *testing.T) {
	s, w := startServer(t, Options{
		Limits: Limits{MaxConnections: 1},
		Listeners: []Listener{
			{Name: "PLAINTEXT", Addr: "127.0.0.1:0"},
			{Name: "CONTROLLER", Addr: "127.0.0.1:0", Protected: true},
		},
	}, echo)
	first := dial(t, s)
	first.send(1, nil)
	first.receive()
	second := dial(t, s)
	second.send(2, nil)
	nc, err := net.Dial("tcp", s.Addr("CONTROLLER").String())
	if err != nil {
		t.Fatal(err)
	}
	protected := &client{t: t, Conn: nc}
	defer protected.Close()
	protected.send(3, nil)
	protected.receive()
	w.mu.Lock()
	if w.opened != 2 {
		t.Errorf("%d connections opened, want 2", w.opened)
	}
	w.mu.Unlock()
	first.Close()
	protected.Close()
	if corr, _ := second.receive(); corr != 2 {
		t.Errorf("answer %d, want 2", corr)
	}
}

// TestPerListenerCap: a listener's own limit delays only that listener.
func TestPerListenerCap(t *testing.T) {
	q := newQuota(Options{Limits: Limits{PerListener: map[string]int{"A": 1}}})
	a, b := &Listener{Name: "A"}, &Listener{Name: "B"}
	q.enter(&ticket{listener: a})
	if !q.full(a) || q.full(b) {
		t.Errorf("with one connection on A: A is full %v, B is full %v", q.full(a), q.full(b))
	}
	q.setLimits(Limits{PerListener: map[string]int{"A": 2}})
	if q.full(a) {
		t.Error("A is full although its limit was raised")
	}
}

func TestCreationRate(t *testing.T) {
	q := newQuota(Options{Limits: Limits{MaxCreationRate: 10}})
	l := &Listener{Name: "PLAINTEXT"}
	now := time.Unix(100, 0)
	for i := range 10 {
		if d := q.pace(l, now); d != 0 {
			t.Fatalf("connection %d waits %v", i, d)
		}
	}
	if d := q.pace(l, now); d != 100*time.Millisecond {
		t.Errorf("the eleventh waits %v, want 100ms", d)
	}
	if d := q.pace(&Listener{Protected: true}, now); d != 0 {
		t.Errorf("a protected listener waits %v", d)
	}
	if d := q.pace(l, now.Add(time.Second)); d != 0 {
		t.Errorf("a second later it waits %v", d)
	}
}

func TestDrainAnswersWhatIsInFlight(t *testing.T) {
	held := make(chan *Request, 1)
	h := handlerFunc(func(_ context.Context, r *Request) { held <- r })
	addr := fmt.Sprint("127.0.0.1:", testkit.FreePort(t)) // nobody else gets it when the server lets it go
	s, w := startServer(t, Options{Listeners: []Listener{{Name: "PLAINTEXT", Addr: addr}}}, h)
	idle, busy := dial(t, s), dial(t, s)
	busy.send(1, []byte("in flight"))
	r := <-held
	w.await(t, "both accepted", func() bool { return w.opened == 2 })
	drained := make(chan error, 1)
	go func() { drained <- s.Drain(context.Background()) }()
	idle.wantEOF()
	idle.Close()
	if _, err := net.Dial("tcp", addr); err == nil {
		t.Error("a draining server accepted")
	}
	busy.Write(frame(2, []byte("too late")))
	r.RespondPayload(answer(r, []byte("in flight")))
	if corr, body := busy.receive(); corr != 1 || string(body) != "in flight" {
		t.Errorf("answer %d %q", corr, body)
	}
	busy.wantEOF()
	busy.Close()
	if err := <-drained; err != nil {
		t.Errorf("drain: %v", err)
	}
	if got := w.awaitClosed(t, 2); got[0] != string(ReasonDrained) || got[1] != string(ReasonDrained) {
		t.Errorf("closed for %v", got)
	}
}

// TestDrainDoesNotWaitForIdleClients: a client received its last answer long ago and
// does not notice that its connection ends. It does not delay the server's stop.
func TestDrainDoesNotWaitForIdleClients(t *testing.T) {
	defer func(old time.Duration) { lingerTime = old }(lingerTime)
	lingerTime = 10 * testTimeout
	s, w := startServer(t, Options{}, echo)
	c := dial(t, s)
	c.send(1, nil)
	c.receive()
	w.await(t, "the answer has left", func() bool { return len(w.samples) == 1 })
	s.mu.Lock()
	for conn := range s.conns {
		conn.touch(time.Now().Add(-2 * lingerTime))
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := s.Drain(ctx); err != nil {
		t.Errorf("an idle client holds the server up: %v", err)
	}
}

func TestDrainGivesUp(t *testing.T) {
	held := make(chan *Request, 1)
	h := handlerFunc(func(_ context.Context, r *Request) { held <- r })
	s, _ := startServer(t, Options{}, h)
	c := dial(t, s)
	c.send(1, nil)
	r := <-held
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := s.Drain(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("drain: %v", err)
	}
	c.wantEOF()
	r.NoResponse()
}

// failingListener fails as accept does when the process has no descriptor left.
type failingListener struct {
	net.Listener
	fails int
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.fails > 0 {
		l.fails--
		return nil, errors.New("accept4: too many open files")
	}
	return l.Listener.Accept()
}

// TestL2AcceptSurvivesEMFILE: after failed accepts the server pauses and then accepts
// again.
func TestL2AcceptSurvivesEMFILE(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, _ := startServer(t, Options{Listeners: []Listener{}}, echo)
	b := &boundListener{Listener: Listener{Name: "X"}, pendingLogins: newPendingLogins(), ln: &failingListener{Listener: ln, fails: 4}}
	if err := s.addListener(b); err != nil {
		t.Fatal(err)
	}
	s.wg.Add(1)
	go s.acceptLoop(b)
	nc, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c := &client{t: t, Conn: nc}
	defer c.Close()
	c.send(1, nil)
	c.receive()
}

func TestOptionsRefused(t *testing.T) {
	for _, o := range []Options{
		{MaxInFlight: -1},
		{Listeners: []Listener{{Name: "A"}, {Name: "A"}}},
	} {
		if _, err := NewServer(o, echo); err == nil {
			t.Errorf("%+v was taken", o)
		}
	}
	s, err := NewServer(Options{Listeners: []Listener{{Name: "A", Addr: "256.0.0.1:0"}}}, echo)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Listen(); err == nil {
		t.Error("listening on an impossible address succeeded")
	}
	s.Close()
}

var _ io.Reader = (*client)(nil)
