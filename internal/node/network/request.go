package network

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Handler answers requests.
type Handler interface {
	// Handle runs on the connection's reader goroutine, in request order. The next
	// request of that connection starts when it returns.
	//
	// Exactly one of Respond, RespondPayload, NoResponse and Close must be called on r,
	// during Handle or later, from any goroutine, even if ctx (the connection's) is
	// done. A handler that answers later must copy what it needs of r.Body.
	Handle(ctx context.Context, r *Request)
}

// slotState is the state of a request in its connection's queue.
type slotState int8

const (
	slotPending  slotState = iota
	slotAnswered           // resp or payload is ready to be written
	slotSilent             // answered without a response
	slotClosing            // the connection ends in place of an answer
)

// Request is one frame of a connection.
type Request struct {
	// Header is the parsed header. A handler may lower Header.Version before it answers
	// (ApiVersions answers an unknown version in version 0).
	Header wire.RequestHeader
	// Body is what follows the header. It is valid only until Handle returns, because
	// its buffer is pooled.
	Body []byte
	// Conn is the connection that sent the request.
	Conn *Conn
	// Identity is who the client was when the request started. It is never nil, and others share what it
	// points to. A handler that acts for somebody else replaces the pointer.
	Identity *principal.Identity
	// ReceivedAt is when the last byte of the frame arrived.
	ReceivedAt time.Time
	// Code is the error code under which the request is counted. A handler may set it
	// before it answers.
	Code int16

	frame     *memory.Buffer // Body points into it; nil once Handle has returned, and if it never goes back to the pool
	sizeBytes int            // of the frame, with its size field
	heapBytes int            // what decoding may allocate; charged until r is answered
	mem       memoryGrant

	claimed atomic.Bool // r has been answered or closed

	// Set by the goroutine that claimed r, before it calls complete.
	resp       *memory.Buffer // the whole frame, with its size field
	payload    wire.Payload
	hasPayload bool
	sizePrefix [4]byte
	answeredAt time.Time
	closeErr   error

	// Guarded by Conn.mu.
	state     slotState
	handledAt time.Time
	wait      Wait
	keptBytes int
	lane      Lane

	startedAt time.Time     // when Handle began
	waited    time.Duration // see Waited
	queued    time.Duration
	throttle  time.Duration // set before r is answered
	held      time.Duration // see Hold
	sentBytes int           // of the response, by ClientGaveUp
	bytesOut  int
	memory    int // result of memoryOut, once respBytes includes it
}

// Wait is something that an answer waits for, for example new records.
type Wait interface {
	// Abandon is called from any goroutine when the connection has ended. The request
	// must still be answered.
	Abandon()
}

// AbandonWithConn makes the connection call w.Abandon if it ends before r is answered.
// If it has ended already, AbandonWithConn calls it at once. It may be called while
// Handle runs.
func (r *Request) AbandonWithConn(w Wait) {
	c := r.Conn
	c.mu.Lock()
	gone := c.dead || c.muted
	if !gone {
		r.wait = w
	}
	c.mu.Unlock()
	if gone {
		w.Abandon()
	}
}

// KeptBytes adds up what the unanswered requests of the connection have told Keep.
func (c *Conn) KeptBytes() (bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := &c.queue
	for i := range q.n {
		if r := q.ring[(q.head+i)%len(q.ring)]; r.state == slotPending {
			bytes += r.keptBytes
		}
	}
	return bytes
}

// Keep says how much memory r holds while it waits for its answer. If more was charged for
// decoding r, the rest is released. Call it while Handle runs.
func (r *Request) Keep(bytes int) {
	c := r.Conn
	c.mu.Lock()
	defer c.mu.Unlock()
	r.keptBytes = bytes
	freed := max(0, r.heapBytes-bytes)
	r.heapBytes -= freed
	c.reqBytes -= freed
}

// Throttle makes the server read no further request from the connection for d, as the
// answer to r tells the client (KIP-219). Call it before r is answered. Requests that have
// been read already are not held up.
//
// During the pause, the server cannot notice that the client is gone. So the pause ends
// when an idle connection would.
func (r *Request) Throttle(d time.Duration) {
	r.throttle = min(d, r.Conn.srv.opts.MaxIdle)
	r.Conn.Pause(r.throttle)
}

// Pause makes the server read no further request from the connection for d. The client is not told.
func (c *Conn) Pause(d time.Duration) {
	until := time.Now().Add(d)
	c.mu.Lock()
	defer c.mu.Unlock()
	if until.After(c.pausedUntil) {
		c.pausedUntil = until
	}
}

// SizeBytes returns the size of the request on the wire.
func (r *Request) SizeBytes() int { return r.sizeBytes }

// Waited takes a time out of HandleTime in which Handle has only waited. Handle calls it.
func (r *Request) Waited(d time.Duration) {
	r.Conn.mu.Lock()
	defer r.Conn.mu.Unlock()
	r.waited += d
}

// HandleTime returns how long Handle has run for r.
func (r *Request) HandleTime() time.Duration {
	r.Conn.mu.Lock()
	defer r.Conn.mu.Unlock()
	if r.handledAt.IsZero() {
		return time.Since(r.startedAt) - r.waited
	}
	return r.handledAt.Sub(r.startedAt) - r.waited
}

// Respond answers with resp and sets its version to Header.Version.
func (r *Request) Respond(resp kmsg.Response) {
	if !r.claim("Respond") {
		return
	}
	c := r.Conn
	buf, err := r.encode(resp)
	if errors.Is(err, wire.ErrUnencodable) {
		r.closeErr = err
		c.complete(r, slotClosing)
		return
	}
	if err != nil {
		r.closeErr = err
		c.complete(r, slotClosing)
		c.die(ReasonPanic, err)
		return
	}
	r.resp = buf
	c.complete(r, slotAnswered)
}

// encode writes size, header and body into a pooled buffer. If the encoder panics (on a
// nil field, for example), only this connection ends.
func (r *Request) encode(resp kmsg.Response) (buf *memory.Buffer, err error) {
	s := r.Conn.srv
	defer func() {
		if p := recover(); p != nil {
			s.panicked("encode", r.Conn, p, debug.Stack())
			buf, err = nil, fmt.Errorf("encode answer to API %d: panic: %v", r.Header.Key, p)
		}
	}()
	hint := s.sizeHint(r.Header.Key)
	buf = s.pool.Get(int(hint.Load()))
	if buf.B, err = wire.AppendResponse(append(buf.B[:0], 0, 0, 0, 0), r.Header, resp); err != nil {
		return nil, err
	}
	if len(buf.B)-4 > math.MaxInt32 {
		return nil, fmt.Errorf("answer to API %d is %d bytes long", r.Header.Key, len(buf.B))
	}
	binary.BigEndian.PutUint32(buf.B, uint32(len(buf.B)-4))
	old := int(hint.Load())
	hint.Store(int32(min(max(len(buf.B), old-old/8), maxSizeHint)))
	return buf, nil
}

// RespondPayload answers with p, which holds the response header and body but not the
// 4-byte size. The connection owns p from now on.
func (r *Request) RespondPayload(p wire.Payload) {
	if !r.claim("RespondPayload") {
		p.Release()
		return
	}
	r.payload, r.hasPayload = p, true
	size := p.SizeBytes()
	if size > math.MaxInt32 {
		r.closeErr = fmt.Errorf("answer to API %d is %d bytes long", r.Header.Key, size)
		r.Conn.complete(r, slotClosing)
		return
	}
	binary.BigEndian.PutUint32(r.sizePrefix[:], uint32(size))
	r.Conn.complete(r, slotAnswered)
}

// NoResponse ends a request that has no response (Produce with acks=0).
func (r *Request) NoResponse() {
	if r.claim("NoResponse") {
		r.Conn.complete(r, slotSilent)
	}
}

// Close ends the connection in place of an answer. Earlier responses are still sent,
// and no later request starts. err is logged.
func (r *Request) Close(err error) {
	if r.claim("Close") {
		r.closeErr = err
		r.Conn.complete(r, slotClosing)
	}
}

// claim reports whether the caller is the first to answer r. A second answer is a bug
// in a handler; it is logged and ignored.
func (r *Request) claim(how string) bool {
	if !r.claimed.CompareAndSwap(false, true) {
		r.Conn.srv.log.Error("request was ended twice", "second", how,
			"api", r.Header.Key, "conn", r.Conn.id)
		return false
	}
	r.answeredAt = time.Now()
	return true
}

// rangeOverhead is the memory charged for each chunk of an answer that waits to be
// written.
const rangeOverhead = 128

// memoryOut returns how much memory the unwritten answer holds.
func (r *Request) memoryOut() int {
	if r.resp != nil {
		return cap(r.resp.B)
	}
	n := 0
	if r.hasPayload {
		for c := range r.payload.Chunks() {
			n += len(c.Bytes) + rangeOverhead
		}
	}
	return n
}
