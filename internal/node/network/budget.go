package network

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// budget limits the memory that all requests of the server use together: their frames,
// and what decoding them may allocate.
//
// Requests that do not fit wait in a first-come, first-served queue. Two exceptions
// keep the queue moving. Each lets one request exceed the limit, as Kafka's
// SimpleMemoryPool does:
//   - When nothing is in use, the next request gets whatever it asks for. Otherwise a
//     request larger than the limit would wait forever.
//   - The first request in the queue that already holds memory may exceed the limit
//     (overdraft). Without this, half-received frames could use up the budget and all
//     wait for each other. A request that is stuck, on a frozen disk for example, passes
//     the overdraft on (passOverdraft).
type budget struct {
	mu        sync.Mutex
	limit     int64
	used      int64
	head      *grant // the queue, oldest first
	tail      *grant
	waiting   int
	wanted    int64  // what those waiting want together
	holders   int    // how many of those waiting already hold memory
	overdraft *grant // the one request that may exceed the limit
}

// grant is the memory of one request. Only one goroutine at a time uses it.
type grant struct {
	held       int64
	want       int64
	queued     bool
	ready      chan struct{}
	prev, next *grant
	// handled is set once the request has gone to its handler. Other goroutines read it.
	handled atomic.Bool
}

// stuckAfter is how long a half-received request waits for an overdraft that a handler keeps.
const stuckAfter = 2 * time.Second

func newBudget(limit int64) *budget { return &budget{limit: limit} }

// tryTake adds n bytes to g if they are available without waiting.
func (b *budget) tryTake(g *grant, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.overdraft != g && (b.head != nil || !b.fits(n)) {
		return false
	}
	b.give(g, n)
	return true
}

// tryOverdraw is tryTake with twice the limit, for a budget in which nobody waits.
func (b *budget) tryOverdraw(g *grant, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used+n > 2*b.limit {
		return false
	}
	b.give(g, n)
	return true
}

// take adds n bytes to g and waits for them if necessary. It returns false if done is
// closed first.
func (b *budget) take(g *grant, n int64, done <-chan struct{}) bool {
	b.mu.Lock()
	g.want = n
	if g.ready == nil {
		g.ready = make(chan struct{}, 1)
	}
	b.enqueue(g)
	b.wake()
	holds := g.held > 0
	b.mu.Unlock()
	if b.await(g, holds, done) {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if g.queued {
		b.dequeue(g)
		b.wake()
	} else {
		<-g.ready // served just before done; the caller's release returns it
	}
	return false
}

// await returns false if done is closed before g is served. holds says whether g may need the overdraft.
func (b *budget) await(g *grant, holds bool, done <-chan struct{}) bool {
	var look <-chan time.Time
	if holds {
		ticker := time.NewTicker(stuckAfter)
		defer ticker.Stop()
		look = ticker.C
	}
	for {
		stuck := b.handledOverdraft()
		select {
		case <-g.ready:
			return true
		case <-done:
			return false
		case <-look:
			b.passOverdraft(stuck)
		}
	}
}

// handledOverdraft returns the grant that has the overdraft, if its request has gone to its handler. Otherwise it is nil.
func (b *budget) handledOverdraft() *grant {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.overdraft != nil && b.overdraft.handled.Load() {
		return b.overdraft
	}
	return nil
}

// passOverdraft takes the overdraft from stuck, if that still has it. Otherwise one request for a frozen disk would stop
// all that are half received. Each pass exceeds the limit further, so none follows at twice the limit.
func (b *budget) passOverdraft(stuck *grant) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if stuck != nil && b.overdraft == stuck && b.used < 2*b.limit {
		b.overdraft = nil
		b.wake()
	}
}

// release returns n of the bytes that g holds.
func (b *budget) release(g *grant, n int64) {
	if n == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= n
	g.held -= n
	// Once everything fits within the limit again, g is an ordinary grant and another
	// request may take the overdraft.
	if b.overdraft == g && (g.held == 0 || b.used <= b.limit) {
		b.overdraft = nil
	}
	b.wake()
}

// inUse returns the bytes in use and the number of requests waiting.
func (b *budget) inUse() (used int64, waiting int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used, b.waiting
}

// missing returns how many bytes must become free until nobody has to wait.
func (b *budget) missing() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.head == nil {
		return 0
	}
	return max(1, b.used+b.wanted-b.limit)
}

func (b *budget) fits(n int64) bool { return b.used == 0 || b.used+n <= b.limit }

func (b *budget) give(g *grant, n int64) {
	b.used += n
	g.held += n
}

// wake serves waiting requests in order while they fit. Then it gives the overdraft, if
// it is free, to the first one that already holds memory.
func (b *budget) wake() {
	for b.head != nil && b.fits(b.head.want) {
		b.serve(b.head)
	}
	if b.overdraft != nil || b.holders == 0 {
		return
	}
	for g := b.head; g != nil; g = g.next {
		if g.held > 0 {
			b.overdraft = g
			b.serve(g)
			return
		}
	}
}

func (b *budget) serve(g *grant) {
	b.dequeue(g)
	b.give(g, g.want)
	g.ready <- struct{}{} // never blocks: a grant waits for one take at a time
}

func (b *budget) enqueue(g *grant) {
	g.queued, g.prev, g.next = true, b.tail, nil
	if b.tail != nil {
		b.tail.next = g
	} else {
		b.head = g
	}
	b.tail = g
	b.waiting++
	b.wanted += g.want
	if g.held > 0 {
		b.holders++
	}
}

func (b *budget) dequeue(g *grant) {
	if g.prev != nil {
		g.prev.next = g.next
	} else {
		b.head = g.next
	}
	if g.next != nil {
		g.next.prev = g.prev
	} else {
		b.tail = g.prev
	}
	g.queued, g.prev, g.next = false, nil, nil
	b.waiting--
	b.wanted -= g.want
	if g.held > 0 {
		b.holders--
	}
}

// One part in reserveShare of the request memory is reserved for requests that need at
// most smallRequest in all. Heartbeats, metadata requests and small batches therefore
// get through even when large or stalled frames use up the rest.
const (
	reserveShare = 8
	smallRequest = 64 << 10
)

// requestMemory is the budget for all requests, with the part reserved for small ones.
type requestMemory struct {
	all     *budget
	reserve *budget
}

// memoryGrant is what one request holds of both budgets. small is true if the frame
// announces a small size. Without it, the first bytes of large frames would use up the
// reserve.
type memoryGrant struct {
	all, reserve grant
	small        bool
	// urgent lets a broker's request overdraw the reserve. The requests that hold the memory may be waiting for it.
	urgent bool
}

func newMemory(limit int64) requestMemory {
	reserve := limit / reserveShare
	return requestMemory{all: newBudget(limit - reserve), reserve: newBudget(reserve)}
}

// tryTake adds n bytes to g if they are available without waiting.
func (m *requestMemory) tryTake(g *memoryGrant, n int64) bool {
	if g.small && g.all.held == 0 && g.reserve.held+n <= smallRequest && m.reserve.tryTake(&g.reserve, n) {
		return true
	}
	if m.all.tryTake(&g.all, n) {
		return true
	}
	return g.urgent && m.reserve.tryOverdraw(&g.reserve, n)
}

// take adds n bytes to g and waits in the queue of the common budget.
func (m *requestMemory) take(g *memoryGrant, n int64, done <-chan struct{}) bool {
	return m.all.take(&g.all, n, done)
}

// keep releases everything g holds except n bytes.
func (m *requestMemory) keep(g *memoryGrant, n int64) {
	all := max(0, min(g.all.held, g.all.held+g.reserve.held-n))
	m.all.release(&g.all, all)
	m.reserve.release(&g.reserve, max(0, g.all.held+g.reserve.held-n))
}

func (m *requestMemory) release(g *memoryGrant) { m.keep(g, 0) }

// inUse returns the bytes in use in both budgets, and the number of requests waiting.
func (m *requestMemory) inUse() (used int64, waiting int) {
	small, _ := m.reserve.inUse()
	used, waiting = m.all.inUse()
	return used + small, waiting
}

// takeDecoded charges what decoding the request may take. One request may exceed the budget, so its size needs a limit
// of its own.
func (c *Conn) takeDecoded(sizeBytes int) error {
	if limit := c.srv.opts.MaxDecodedBytes; limit > 0 && int64(sizeBytes) > limit {
		return &badRequestError{fmt.Errorf("decoding the request may take %d bytes, and the node's memory allows %d; "+
			"send smaller requests, or raise the limit (node.memory.bytes)", sizeBytes, limit)}
	}
	return c.takeMemory(sizeBytes)
}
