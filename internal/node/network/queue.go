package network

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/telemetry"
)

// How a request passes through a connection
//
// A client may send many requests without waiting for their answers, and Kafka's
// protocol requires the responses in the order of the requests. Some answers take long:
// a Produce waits for an fsync, a Fetch for new records. So the requests of a
// connection wait at the same time, in a queue, and leave it in order:
//  1. The reader goroutine reads a request (readRequest) and appends it to the queue in
//     state slotPending (beginHandle).
//  2. It calls Handle, which answers at once or leaves that to another goroutine. When
//     Handle returns, the reader goroutine goes on to the next request.
//  3. The goroutine that answers calls complete, which changes the request's state.
//  4. A writer (writeAnswered) takes answered requests from the front of the queue,
//     writes them, and stops at the first one that is still pending.
//  5. finish frees what the request holds.
//
// Who writes. Conn.writing is true while a goroutine owns the sender. It is set and
// cleared under mu, and takeBatch clears it only if it finds nothing to write. So
// either the running writer sees a new answer, or complete or endHandle finds writing
// false and starts a writer. No answer is left behind. It would be wrong to write in
// complete itself: its caller may be the loop that fsyncs for every connection, and one
// client that does not read would stop them all. Only the reader goroutine writes
// without starting another one: if Handle has answered and no further request has
// arrived, it has nothing else to do (endHandle).
//
// The request in Handle. Conn.current is the request whose Handle is running. It stays
// in the queue even if it is answered already, since the Handler may still use it.
// endHandle takes over when Handle returns.
//
// Bounds. Before it reads a frame, the reader goroutine waits until the connection is
// within its limits (mustWait): the number of unanswered requests, the memory they were
// decoded into, and the memory of unread responses, its own and that of all
// connections. A connection without unanswered requests may always send one. While the
// reader goroutine waits, TCP slows the client down.
//
// Who frees what. A frame, which Request.Body points into, goes back to the pool when
// Handle returns (endHandle). If the request never reached the Handler, forget frees
// it. It is left to the garbage collector after a panic in the Handler, and if the
// decoded request points into it (wire.Cost). finish frees the rest. It runs once for
// each request, after it was answered and Handle has returned. The caller is
//   - the writer, after the response is written;
//   - die or mute, if the connection ended while the answer was in the queue;
//   - complete, if the answer came after the connection ended;
//   - endHandle, if the connection ended while Handle was running and had answered;
//   - recoverPanic, if the Handler panicked before it answered, or after it had answered
//     a connection that had ended.

// maxBatch limits the responses written together.
const maxBatch = 64

// requestQueue holds the requests of a connection that are not answered or not written
// yet, oldest first. It is a ring that grows as needed; MaxInFlight limits its length.
type requestQueue struct {
	ring []*Request
	head int
	n    int
}

func (q *requestQueue) push(r *Request) {
	if q.n == len(q.ring) {
		bigger := make([]*Request, max(4, 2*len(q.ring)))
		for i := range q.n {
			bigger[i] = q.ring[(q.head+i)%len(q.ring)]
		}
		q.ring, q.head = bigger, 0
	}
	q.ring[(q.head+q.n)%len(q.ring)] = r
	q.n++
}

func (q *requestQueue) front() *Request {
	if q.n == 0 {
		return nil
	}
	return q.ring[q.head]
}

func (q *requestQueue) at(i int) *Request { return q.ring[(q.head+i)%len(q.ring)] }

func (q *requestQueue) pop() {
	q.ring[q.head] = nil
	q.head = (q.head + 1) % len(q.ring)
	q.n--
}

// clear empties the queue. It returns the answered requests, for the caller to finish,
// and what the pending ones wait for, for the caller to abandon. It leaves out current,
// which the reader goroutine still uses and finishes itself.
func (q *requestQueue) clear(current *Request) (answered []*Request, waits []Wait) {
	for ; q.n > 0; q.pop() {
		switch r := q.front(); {
		case r.state == slotPending && r.wait != nil:
			waits = append(waits, r.wait)
		case r.state != slotPending && r != current:
			answered = append(answered, r)
		}
	}
	q.ring = nil
	return answered, waits
}

// drop finishes and abandons what clear returned.
func (c *Conn) drop(answered []*Request, waits []Wait) {
	for _, r := range answered {
		c.finish(r)
	}
	for _, w := range waits {
		w.Abandon()
	}
}

// writable reports whether the oldest request can leave the queue: it is answered, and
// its Handle has returned. The caller holds mu.
func (c *Conn) writable() bool {
	r := c.queue.front()
	return r != nil && r.state != slotPending && r != c.current
}

// complete records the outcome of r and starts a writer if r can leave now and none is
// running. It never blocks on the socket, because its caller may serve every
// connection.
func (c *Conn) complete(r *Request, state slotState) {
	out := r.memoryOut()
	c.mu.Lock()
	r.state = state
	if c.dead || c.muted {
		mine := r != c.current // endHandle finishes the current request
		c.mu.Unlock()
		if mine {
			c.finish(r)
		}
		return
	}
	r.memory = out
	if c.respBytes == 0 {
		c.unreadSince = r.answeredAt
	}
	c.respBytes += out
	shed := c.srv.respBytes.Add(int64(out)) > c.srv.opts.ResponseMemoryBytes && !c.srv.shedding.Swap(true)
	if state == slotClosing {
		c.stopReadingLocked(closeReason(r.closeErr), r.closeErr)
	}
	spawn := !c.writing && c.writable()
	if spawn {
		c.writing = true
		c.srv.wg.Add(1) // Close still waits: c is not dead, so its reader runs
	}
	if shed {
		c.srv.wg.Add(1)
	}
	c.mu.Unlock()
	if shed {
		go c.srv.shedUnread()
	}
	if spawn {
		c.srv.writers.Go(c.writeInBackground)
	}
}

// beginHandle appends r to the queue. It returns false if the connection is stopping.
func (c *Conn) beginHandle(r *Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping {
		return false
	}
	c.queue.push(r)
	c.current, c.pending = r, nil
	c.inFlight++
	c.reqBytes += r.heapBytes
	c.srv.inFlight.Add(1)
	return true
}

// endHandle runs when Handle has returned, and writes the answers that can leave now.
// If the next request has already arrived, another goroutine writes them. The next
// request then starts at once, and its answer may join the same write.
func (c *Conn) endHandle(r *Request) {
	now := time.Now()
	c.giveBackFrame(r)
	c.mu.Lock()
	c.current = nil
	r.handledAt = now
	if c.dead || c.muted {
		mine := r.state != slotPending
		c.mu.Unlock()
		if mine {
			c.finish(r)
		}
		return
	}
	run := !c.writing && c.writable()
	background := run && c.pipelined
	if run {
		c.writing = true
	}
	if background {
		c.srv.wg.Add(1)
	}
	c.mu.Unlock()
	switch {
	case background:
		c.srv.writers.Go(c.writeInBackground)
	case run:
		c.writeAnswered()
	}
}

// giveBackFrame frees r.Body, which no answer needs any more. If r is not answered yet,
// it stays charged for the memory it was decoded into.
func (c *Conn) giveBackFrame(r *Request) {
	c.srv.pool.Put(r.frame)
	r.frame, r.Body = nil, nil
	kept := 0
	if !r.claimed.Load() {
		kept = r.heapBytes
	}
	c.srv.memory.keep(&r.mem, int64(kept))
}

func (c *Conn) writeInBackground() {
	defer c.srv.wg.Done()
	c.writeAnswered()
}

// writeAnswered writes answers in request order until it reaches a request that is not
// answered yet. The caller has set writing.
func (c *Conn) writeAnswered() {
	for {
		batch, closing := c.takeBatch()
		if len(batch) == 0 && closing == nil {
			return
		}
		err := c.send.responses(batch)
		if err == nil {
			c.touch(time.Now())
		}
		c.release(batch)
		switch {
		case err != nil && isTimeout(err):
			c.die(ReasonWriteTimeout, err)
		case err != nil:
			c.die(ReasonWriteError, err)
		case closing != nil:
			c.touch(time.Now()) // closing the connection counts as the answer
			c.mute()
			c.finish(closing)
		}
	}
}

// takeBatch removes answered requests from the front of the queue, for the writer. If
// the next one ends the connection, it is returned as closing. If there is nothing to
// do, takeBatch clears writing, and the writer must stop.
func (c *Conn) takeBatch() (batch []*Request, closing *Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	batch = c.send.batch[:0]
	for !c.dead && !c.muted && c.writable() && len(batch) < maxBatch && closing == nil {
		r := c.queue.front()
		c.queue.pop()
		if r.state == slotClosing {
			closing = r
		} else {
			batch = append(batch, r)
		}
	}
	c.send.batch = batch
	if len(batch) == 0 && closing == nil {
		c.writing = false
	}
	return batch, closing
}

// mute stops all further answers, queued or still to come. The reader goroutine then
// closes the connection.
func (c *Conn) mute() {
	c.mu.Lock()
	c.muted = true
	answered, waits := c.queue.clear(c.current)
	c.changed.Broadcast()
	c.mu.Unlock()
	c.drop(answered, waits)
}

// release finishes the requests of a written batch.
func (c *Conn) release(batch []*Request) {
	for i, r := range batch {
		c.finish(r)
		batch[i] = nil
	}
}

// finish frees what r holds and reports r to the Observer. It is called once for each
// request, after r was answered and Handle has returned. See the top of this file for
// who calls it.
func (c *Conn) finish(r *Request) {
	s := c.srv
	now := time.Now()
	sample := telemetry.RequestSample{
		APIKey: r.Header.Key, ErrorCode: r.Code, BytesIn: r.sizeBytes, BytesOut: r.bytesOut,
		Queue: r.queued, Handle: r.handledAt.Sub(r.startedAt), Send: now.Sub(r.answeredAt), Throttle: r.held + r.throttle,
	}
	if wait := r.answeredAt.Sub(r.handledAt); wait > 0 {
		sample.Wait = wait
	} else { // answered inside Handle
		sample.Handle = r.answeredAt.Sub(r.startedAt)
	}
	answered := r.bytesOut > 0
	r.payload.Release()
	s.pool.Put(r.resp)
	r.resp = nil
	s.memory.release(&r.mem)
	s.inFlight.Add(-1)
	s.respBytes.Add(int64(-r.memory))

	c.mu.Lock()
	if answered && !opens(r.Header.Key) {
		c.grownLocked()
	}
	c.inFlight--
	c.reqBytes -= r.heapBytes
	c.respBytes -= r.memory
	c.unreadSince = now
	c.changed.Broadcast()
	c.mu.Unlock()
	s.opts.Observer.RequestDone(sample)
}
