package network

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/allocs"
)

// TestC008JunkOnThePort is field case C008: the server closes every junk connection at
// once, allocates no buffer of the size it claims, and still serves a normal client.
func TestC008JunkOnThePort(t *testing.T) {
	const limit = 20 << 20
	if used := allocs.Bytes(limit, func() { sendJunk(t) }); used > limit {
		t.Errorf("200 junk sockets allocated %d bytes", used)
	}
}

// sendJunk starts a server, and opens 200 connections with junk beside a normal one.
func sendJunk(t *testing.T) {
	s, w := startServer(t, Options{}, echo)
	good := dial(t, s)
	good.send(0, nil)
	good.receive()
	junk := [][]byte{
		[]byte("GET / HTTP/1.1\r\n\r\n"),
		{0x16, 0x03, 0x01, 0x00, 0x05, 1, 2, 3},
		{0xff, 0xff, 0xff, 0xff},
		binary.BigEndian.AppendUint32(nil, 104857601),
	}
	var wg sync.WaitGroup
	for i := range 200 {
		c := dial(t, s)
		wg.Go(func() {
			c.Write(junk[i%len(junk)])
			c.wantEOF()
			c.Close()
		})
		if i%10 == 0 {
			good.send(int32(i), []byte("one record"))
			if corr, body := good.receive(); corr != int32(i) || string(body) != "one record" {
				t.Fatalf("the normal client got %d %q", corr, body)
			}
		}
	}
	wg.Wait()
	reasons := w.awaitClosed(t, 200)
	if n := len(slices.DeleteFunc(reasons, func(r string) bool { return r == string(ReasonFrameSize) })); n != 0 {
		t.Errorf("%d of 200 closed for another reason: %v", n, reasons)
	}
}

// TestC008ExactLimit: a frame of exactly socket.request.max.bytes is accepted.
func TestC008ExactLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("moves 100 MiB")
	}
	testkit.WithoutRace(t, "it tests a size, and the detector takes seconds for 100 MiB")
	h := handlerFunc(func(_ context.Context, r *Request) {
		var p wire.Payload
		p.AppendBytes(wire.AppendResponseHeader(nil, r.Header))
		p.AppendBytes(binary.BigEndian.AppendUint32(nil, uint32(len(r.Body))))
		r.RespondPayload(p)
	})
	f := frame(9, make([]byte, DefaultMaxRequestBytes-12))
	if got := binary.BigEndian.Uint32(f); got != 104857600 {
		t.Fatalf("the test's frame is %d bytes", got)
	}
	s, _ := startServer(t, Options{}, h)
	c := dial(t, s)
	c.Write(f)
	corr, body := c.receive()
	if corr != 9 || binary.BigEndian.Uint32(body) != uint32(len(f)-16) {
		t.Fatalf("answer %d %x", corr, body)
	}
}

// TestClaimIsNotTaken: a frame that claims 100 MiB and sends few bytes uses only a few
// bytes of the budget.
func TestClaimIsNotTaken(t *testing.T) {
	s, w := startServer(t, Options{}, echo)
	const n = 50
	for range n {
		c := dial(t, s)
		c.Write(binary.BigEndian.AppendUint32(nil, DefaultMaxRequestBytes))
		c.Write([]byte("only this"))
	}
	w.await(t, "all connected", func() bool { return w.opened == n })
	good := dial(t, s)
	good.send(1, make([]byte, 1<<20))
	good.receive()
	w.await(t, "the good request finished", func() bool { return len(w.samples) == 1 })
	if used := s.Stats().RequestMemoryBytes; used > n*2*scratchBytes {
		t.Errorf("%d claims of 100 MiB hold %d bytes", n, used)
	}
}

// pipeServer starts a server without sockets, for tests on fake time.
func pipeServer(t *testing.T, o Options, h Handler) (*Server, *watcher) {
	t.Helper()
	w := newWatcher()
	o.Observer, o.PoisonFreed, o.Logger = w, true, slog.New(slog.DiscardHandler)
	s, err := NewServer(o, h)
	if err != nil {
		t.Fatal(err)
	}
	return s, w
}

// connect starts a new connection and returns the client's end.
func (s *Server) connect() net.Conn {
	client, server := net.Pipe()
	s.admit(&boundListener{Listener: Listener{Name: "pipe"}, pendingLogins: newPendingLogins()}, server)
	return client
}

// closedAfter reads until the server ends the connection and returns how long
// that took on the fake clock.
func closedAfter(t *testing.T, c net.Conn, start time.Time) time.Duration {
	t.Helper()
	if _, err := c.Read(make([]byte, 1)); err == nil {
		t.Fatal("the server answered junk")
	}
	return time.Since(start)
}

func wantReason(t *testing.T, w *watcher, want Reason) {
	t.Helper()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.closed) != 1 || w.closed[0] != string(want) {
		t.Errorf("closed for %v, want %s", w.closed, want)
	}
}

// fullServer is a pipeServer with room for one connection. crowd makes another client wait for that room.
func fullServer(t *testing.T, o Options) (s *Server, w *watcher, crowd func()) {
	t.Helper()
	o.Limits.MaxConnections = 1
	s, w = pipeServer(t, o, echo)
	return s, w, func() { go s.connect() }
}

func TestB1SilentConnectionHandshakeDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w, crowd := fullServer(t, Options{})
		defer s.Close()
		start := time.Now()
		c := s.connect()
		crowd()
		if d := closedAfter(t, c, start); d != DefaultHandshake {
			t.Errorf("closed after %v", d)
		}
		wantReason(t, w, ReasonHandshakeTimeout)
	})
}

// TestB1Slowloris sends a large first frame at one byte a second, while another client waits for room.
func TestB1Slowloris(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w, crowd := fullServer(t, Options{})
		defer s.Close()
		c := s.connect()
		crowd()
		start := time.Now()
		go func() {
			for _, b := range frame(1, make([]byte, 1<<20)) {
				if _, err := c.Write([]byte{b}); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		}()
		if d := closedAfter(t, c, start); d < DefaultStall || d > 3*time.Second+DefaultStall+defaultPressureLook {
			t.Errorf("closed after %v", d) // the frame begins with its fourth byte
		}
		wantReason(t, w, ReasonFrameTimeout)
		time.Sleep(2 * time.Second) // the client's goroutine ends too
	})
}

// TestStalledFrame: a full server closes a client that stops in the middle of a frame, and
// serves one that is slow but steady.
func TestStalledFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w, crowd := fullServer(t, Options{})
		defer s.Close()
		c := s.connect()
		crowd()
		greet(t, c)
		big := frame(2, make([]byte, 4<<20))
		go func() {
			for len(big) > 0 { // 64 KiB a second: 64 s for the frame
				n := min(64<<10, len(big))
				c.Write(big[:n])
				big = big[n:]
				time.Sleep(time.Second)
			}
			c.Write(big)
		}()
		if corr, _, err := readResponse(c); err != nil || corr != 2 {
			t.Fatalf("the slow frame: %d, %v", corr, err)
		}
		time.Sleep(2 * time.Second)
		c.Write(frame(3, make([]byte, 1000))[:500])
		if d := closedAfter(t, c, time.Now()); d < DefaultStall || d > DefaultStall+defaultPressureLook {
			t.Errorf("stalled frame closed after %v", d)
		}
		wantReason(t, w, ReasonFrameTimeout)
	})
}

// TestTrickleAfterABurst: a client that sends much of a large request at once may not hold
// its place on a full server with a byte now and then.
func TestTrickleAfterABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w, crowd := fullServer(t, Options{})
		defer s.Close()
		c := s.connect()
		crowd()
		greet(t, c)
		big := frame(2, make([]byte, 8<<20))
		c.Write(big[:4<<20])
		go func() {
			for i := 4 << 20; i < 4<<20+1000; i++ {
				time.Sleep(DefaultStall / 2)
				if _, err := c.Write(big[i : i+1]); err != nil {
					return
				}
			}
		}()
		if d := closedAfter(t, c, time.Now()); d >= 2*DefaultStall {
			t.Errorf("closed after %v", d)
		}
		wantReason(t, w, ReasonFrameTimeout)
		time.Sleep(DefaultStall) // the client's goroutine ends too
	})
}

// TestSlowRequestsGiveWay: a few clients announce 90 MiB, send a part at once and the rest
// at the slowest speed that is accepted. Together they use up the memory. They are closed
// when somebody else needs it, and an honest client with a slow link is not.
func TestSlowRequestsGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clients sync.WaitGroup
		defer clients.Wait()
		s, w := pipeServer(t, Options{RequestMemoryBytes: 8 << 20}, echo)
		defer s.Close()
		drip := func(c net.Conn, rest []byte, perSecond int) {
			for len(rest) > 0 {
				time.Sleep(time.Second)
				n := min(perSecond, len(rest))
				if _, err := c.Write(rest[:n]); err != nil {
					return
				}
				rest = rest[n:]
			}
		}
		honest := s.connect()
		greet(t, honest)
		clients.Go(func() { drip(honest, frame(2, make([]byte, 1<<20)), 2*DefaultMinBytesPerSecond) })
		big := binary.BigEndian.AppendUint32(nil, 90<<20)
		big = append(big, make([]byte, 6<<20)...)
		const greedy = 5
		for range greedy {
			c := s.connect()
			greet(t, c)
			clients.Go(func() {
				c.Write(big[:2<<20])
				drip(c, big[2<<20:], DefaultMinBytesPerSecond)
			})
		}
		time.Sleep(10 * time.Second)
		good := s.connect()
		greet(t, good)
		start := time.Now()
		for i := range 10 {
			good.Write(frame(int32(i), make([]byte, 100_000)))
			if corr, _, err := readResponse(good); err != nil || corr != int32(i) {
				t.Fatalf("answer %d, %v", corr, err)
			}
		}
		if d := time.Since(start); d > 10*time.Second {
			t.Errorf("ten requests of 100 KB took %v", d)
		}
		if corr, _, err := readResponse(honest); err != nil || corr != 2 {
			t.Errorf("the honest client on a slow link: answer %d, %v", corr, err)
		}
		w.mu.Lock()
		for _, reason := range w.closed {
			if reason != string(ReasonSlow) {
				t.Errorf("closed for %s", reason)
			}
		}
		w.mu.Unlock()
	})
}

// greet sends a first request and reads its answer.
func greet(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := c.Write(frame(1, nil)); err != nil {
		t.Fatal(err)
	}
	if corr, _, err := readResponse(c); err != nil || corr != 1 {
		t.Fatalf("greeting: %d, %v", corr, err)
	}
}

// TestIdleDeadline: connections.max.idle.ms counts from the last request or answer. It
// does not count while the server still owes an answer.
func TestIdleDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := handlerFunc(func(_ context.Context, r *Request) {
			wait := time.Duration(len(r.Body)) * time.Minute
			time.AfterFunc(wait, func() { r.RespondPayload(answer(r, nil)) })
		})
		s, w := pipeServer(t, Options{}, h)
		defer s.Close()
		c := s.connect()
		greet(t, c)
		time.Sleep(DefaultMaxIdle - time.Second)
		c.Write(frame(2, make([]byte, 25))) // answered after 25 minutes
		if corr, _, err := readResponse(c); err != nil || corr != 2 {
			t.Fatalf("long wait: %d, %v", corr, err)
		}
		if d := closedAfter(t, c, time.Now()); d != DefaultMaxIdle {
			t.Errorf("idle for %v when closed", d)
		}
		wantReason(t, w, ReasonIdle)
	})
}

func alwaysShort() bool { return true }

// TestWriteDeadlineOnFakeTime: a server that is short of storage closes a client that never
// reads, and frees the memory of its answers.
func TestWriteDeadlineOnFakeTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := pipeServer(t, Options{StorageShort: alwaysShort}, echo)
		defer s.Close()
		c := s.connect()
		start := time.Now()
		c.Write(frame(1, make([]byte, 100)))
		time.Sleep(DefaultWriteTimeout - time.Second)
		synctest.Wait()
		if n := s.Stats().Connections; n != 1 {
			t.Errorf("%d connections after %v", n, time.Since(start))
		}
		time.Sleep(2 * time.Second)
		wantReason(t, w, ReasonWriteTimeout)
		if st := s.Stats(); st.Connections != 0 || st.RequestMemoryBytes != 0 || st.RequestsInFlight != 0 {
			t.Errorf("left behind: %+v", st)
		}
	})
}

// TestB6ClientNeverReads is the same over TCP, where the kernel buffers the first
// megabytes, with thousands of pipelined requests. The server's memory stays within the
// connection's limits until the write deadline closes the connection.
func TestB6ClientNeverReads(t *testing.T) {
	big := make([]byte, 64<<10)
	h := handlerFunc(func(_ context.Context, r *Request) { r.RespondPayload(answer(r, big)) })
	s, w := startServer(t, Options{
		WriteTimeout: 300 * time.Millisecond, SendBufferBytes: 64 << 10, StorageShort: alwaysShort, pressureLook: 50 * time.Millisecond,
	}, h)
	c := dial(t, s)
	done := make(chan struct{})
	go func() {
		defer close(done)
		f := frame(1, nil)
		for range 10_000 {
			if _, err := c.Write(f); err != nil {
				return
			}
		}
	}()
	if got := w.awaitClosed(t, 1); got[0] != string(ReasonWriteTimeout) {
		t.Errorf("closed for %v", got)
	}
	c.Close()
	<-done
	s.Close() // waits for writers
	if st := s.Stats(); st.RequestsInFlight != 0 || st.RequestMemoryBytes != 0 {
		t.Errorf("left behind: %+v", st)
	}
}

// TestB6BudgetBackPressure: all clients are served although together they want far more
// memory than the budget has. The memory in use exceeds the budget by one request at
// most.
func TestB6BudgetBackPressure(t *testing.T) {
	const limit, size = 256 << 10, 60_000
	var (
		mu   sync.Mutex
		most int64
	)
	h := handlerFunc(func(_ context.Context, r *Request) {
		used := r.Conn.srv.Stats().RequestMemoryBytes
		mu.Lock()
		most = max(most, used)
		mu.Unlock()
		go r.RespondPayload(answer(r, r.Body[:8]))
	})
	s, w := startServer(t, Options{RequestMemoryBytes: limit}, h)
	var wg sync.WaitGroup
	for i := range 24 {
		c := dial(t, s)
		wg.Go(func() {
			f := frame(int32(i), make([]byte, size))
			for range 20 {
				if _, err := c.Write(f); err != nil {
					t.Errorf("client %d: %v", i, err)
					return
				}
			}
			for range 20 {
				if corr, _, err := readResponse(c); err != nil || corr != int32(i) {
					t.Errorf("client %d: answer %d, %v", i, corr, err)
					return
				}
			}
		})
	}
	wg.Wait()
	w.await(t, "all finished", func() bool { return len(w.samples) == 24*20 })
	if most > limit+int64(2*memory.RoundUp(size)) {
		t.Errorf("%d bytes were taken of a budget of %d", most, limit)
	}
	if used := s.Stats().RequestMemoryBytes; used != 0 {
		t.Errorf("%d bytes never came back", used)
	}
}

// TestB6SmallRequestsPassStalledFrames: large, stalled frames hold the whole budget,
// and other requests wait for it. A small request is still served.
func TestB6SmallRequestsPassStalledFrames(t *testing.T) {
	s, w := startServer(t, Options{RequestMemoryBytes: 4 << 20}, echo)
	big := frame(1, make([]byte, 16<<20))
	for range 8 {
		c := dial(t, s)
		go c.Write(big[:8<<20])
	}
	limit := time.AfterFunc(testTimeout, func() { panic("the budget never filled") })
	for s.Stats().BudgetWaiters < 7 { // one of the eight may exceed the limit
		runtime.Gosched()
	}
	limit.Stop()
	good := dial(t, s)
	for i := range 20 {
		good.send(int32(i), make([]byte, 20_000))
		if corr, body := good.receive(); corr != int32(i) || len(body) != 20_000 {
			t.Fatalf("answer %d with %d bytes", corr, len(body))
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.closed) != 0 {
		t.Errorf("closed meanwhile: %v", w.closed)
	}
}

// TestB6UnreadAnswersAreBounded: 20 clients that pipeline requests and never read.
// Their answers together exceed the limit by one round of answers at most.
func TestB6UnreadAnswersAreBounded(t *testing.T) {
	const clients, limit, size = 20, 4 << 20, 200 << 10
	var most atomic.Int64
	h := handlerFunc(func(_ context.Context, r *Request) {
		r.RespondPayload(answer(r, make([]byte, size)))
		for now, old := r.Conn.srv.respBytes.Load(), most.Load(); now > old && !most.CompareAndSwap(old, now); old = most.Load() {
		}
	})
	s, w := startServer(t, Options{
		ResponseMemoryBytes: limit, WriteTimeout: 300 * time.Millisecond, SendBufferBytes: 64 << 10,
		StorageShort: alwaysShort, pressureLook: 50 * time.Millisecond,
	}, h)
	for range clients {
		c := dial(t, s)
		c.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
		c.Write(bytes.Repeat(frame(1, nil), 500))
	}
	for _, reason := range w.awaitClosed(t, clients) {
		if reason != string(ReasonWriteTimeout) && reason != string(ReasonUnread) {
			t.Errorf("closed for %s", reason)
		}
	}
	if most.Load() > limit+clients*2*(size+1000) {
		t.Errorf("%d bytes of unread answers, bound %d", most.Load(), limit)
	}
	s.Close() // waits for writers
	if n := s.respBytes.Load(); n != 0 {
		t.Errorf("%d bytes still count", n)
	}
}

// TestB6UnreadAnswersOfManyClients: clients that send one request each and never read
// exceed the limit together. The server closes those that cost most, and keeps serving
// a client that reads.
func TestB6UnreadAnswersOfManyClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, limit, size = 40, 4 << 20, 400 << 10
		h := handlerFunc(func(_ context.Context, r *Request) { r.RespondPayload(answer(r, make([]byte, size))) })
		s, w := pipeServer(t, Options{ResponseMemoryBytes: limit, WriteTimeout: 10 * testTimeout}, h)
		defer s.Close()
		good := &client{t: t, Conn: s.connect()}
		for i := range clients {
			// The good client's answer is unread too, but only briefly, when the next answer passes the limit.
			good.send(int32(i), nil)
			time.Sleep(100 * time.Millisecond)
			bad := &client{t: t, Conn: s.connect()}
			bad.send(1, nil)
			time.Sleep(100 * time.Millisecond)
			if corr, _ := good.receive(); corr != int32(i) {
				t.Fatalf("answer %d in the place of %d", corr, i)
			}
		}
		for _, reason := range w.awaitClosed(t, clients-limit/size) {
			if reason != string(ReasonUnread) {
				t.Errorf("closed for %s", reason)
			}
		}
		good.send(1, nil)
		good.receive()
	})
}

// FuzzConnection sends any bytes to a live connection. The server must not panic and
// must free all memory it used.
func FuzzConnection(f *testing.F) {
	f.Add(frame(1, []byte("hello")))
	f.Add(append(frame(1, nil), frame(2, nil)...))
	f.Add([]byte{0, 0, 0, 11, 0, 18, 0, 99, 0, 0, 0, 7, 0xff, 0xff, 0})
	f.Add([]byte{0, 0, 0, 12, 0, 3, 0, 9, 0, 0, 0, 7, 0, 0, 0x7f, 0xff})
	f.Add([]byte{0, 0, 0, 10, 0x7f, 0xff, 0, 0, 0, 0, 0, 1, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, stream []byte) {
		w := newWatcher()
		s, err := NewServer(Options{Observer: w, PoisonFreed: true, Logger: slog.New(slog.DiscardHandler)}, decodeAndEcho)
		if err != nil {
			t.Fatal(err)
		}
		c := s.connect()
		go io.Copy(io.Discard, c)
		c.Write(stream)
		c.Close()
		w.awaitClosed(t, 1)
		s.Close()
		if st := s.Stats(); w.panics != 0 || st.RequestMemoryBytes != 0 || st.RequestsInFlight != 0 || st.Connections != 0 {
			t.Fatalf("%d panics, left behind %+v", w.panics, st)
		}
	})
}

// decodeAndEcho decodes the request as a real handler would, and answers with its body.
var decodeAndEcho = handlerFunc(func(_ context.Context, r *Request) {
	if _, err := wire.DecodeRequest(r.Header, r.Body); err != nil {
		r.Close(err)
		return
	}
	r.RespondPayload(answer(r, r.Body))
})

// TestFirstRequestWaitsForMemory: the wait for memory is no part of the handshake time.
func TestFirstRequestWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, crowd := fullServer(t, Options{RequestMemoryBytes: 8 << 20})
		defer s.Close()
		var others memoryGrant
		s.memory.tryTake(&others, 8<<20)
		time.AfterFunc(3*DefaultHandshake, func() { s.memory.release(&others) })
		c := s.connect()
		defer c.Close()
		crowd()
		if _, err := c.Write(frame(1, make([]byte, 1<<20))); err != nil {
			t.Fatal(err)
		}
		if _, _, err := readResponse(c); err != nil {
			t.Fatal(err)
		}
	})
}
