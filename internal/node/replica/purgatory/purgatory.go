package purgatory

import (
	"hash/maphash"
	"sync/atomic"
	"time"
)

// Reason tells why an operation finished.
type Reason int8

const (
	// Completed means that Ready returned true.
	Completed Reason = iota
	// TimedOut means that the deadline passed first.
	TimedOut
	// Overflow means that MaxOperations were already waiting. Treat it like a timeout.
	Overflow
	// Closed means that the purgatory was closed.
	Closed
	// Failed means that Ready panicked; Options.OnPanic was called.
	Failed
)

// String returns the reason's name in the metrics.
func (r Reason) String() string {
	return [...]string{"completed", "timed_out", "overflow", "closed", "failed"}[r]
}

// Operation is something that waits in a purgatory. Use a new value for each wait.
type Operation interface {
	// Ready reports whether the operation can finish successfully now. It may change
	// the operation. It must not block or call the purgatory. It never runs in two
	// goroutines at once.
	Ready() bool
	// Finish ends the operation. It is called exactly once, on any goroutine. It must
	// not block. It may call the purgatory.
	Finish(why Reason)
}

// AllKeys is the argument of Incremental.Changed once the watches are in place.
const AllKeys = -1

// Incremental is an Operation that watches many keys, and rechecks only those that have changed.
type Incremental interface {
	Operation
	// Changed is called before Ready, with the position of a completed key among those that the operation watches. It
	// must not block or call the purgatory. It may run on any goroutine, also during Ready and after Finish.
	Changed(key int)
}

// DefaultMaxOperations limits the operations that wait at once.
const DefaultMaxOperations = 200_000

// shards is the number of watch-list shards. It is larger than the number of cores, so
// that two partitions rarely need the same lock.
const shards = 64

// Options configure New. The zero value is usable.
type Options struct {
	// MaxOperations limits the operations that wait at once; 0 means
	// DefaultMaxOperations.
	MaxOperations int
	// OnPanic, if set, is called when Ready or Finish panics. After a panic in Ready
	// the operation finishes with Failed. If OnPanic is nil, the panic continues.
	OnPanic func(recovered any)
}

// Purgatory holds operations that watch keys of type K. It is safe for concurrent use.
type Purgatory[K comparable] struct {
	opts    Options
	seed    maphash.Seed
	shards  [shards]shard[K]
	timer   timerHeap[K]
	waiting atomic.Int64
	closed  atomic.Bool
}

// New returns an empty purgatory.
func New[K comparable](o Options) *Purgatory[K] {
	if o.MaxOperations <= 0 {
		o.MaxOperations = DefaultMaxOperations
	}
	p := &Purgatory[K]{opts: o, seed: maphash.MakeSeed()}
	for i := range p.shards {
		p.shards[i].lists = map[K]*watcher[K]{}
	}
	p.timer.init(func(e *entry[K]) { p.end(e, TimedOut) })
	return p
}

// TryCompleteOrWatch finishes op at once if it is ready. Otherwise op waits until one
// of keys is completed and op is ready, or until timeout passes. With timeout <= 0 op
// never waits. The result reports whether op has finished.
func (p *Purgatory[K]) TryCompleteOrWatch(op Operation, timeout time.Duration, keys ...K) bool {
	e := &entry[K]{op: op, heapIndex: -1}
	if p.check(e) {
		return true
	}
	if timeout <= 0 {
		p.end(e, TimedOut)
		return true
	}
	if p.waiting.Add(1) > int64(p.opts.MaxOperations) {
		p.waiting.Add(-1)
		p.end(e, Overflow)
		return true
	}
	e.parked.Store(true)
	e.deadline = p.timer.now() + timeout
	if len(keys) <= len(e.one) {
		e.watches = e.one[:len(keys)]
	} else {
		e.watches = make([]watcher[K], len(keys))
	}
	for i, k := range keys {
		e.watches[i] = watcher[K]{entry: e, key: k, position: i}
	}
	for i := range e.watches {
		w := &e.watches[i]
		p.shard(w.key).link(w)
	}
	// Check again: a change before the watches were in place called Complete too early
	// for op (Kafka's DelayedOperationPurgatory does the same).
	e.changed(AllKeys)
	if p.check(e) {
		return true
	}
	p.timer.add(e)
	if p.closed.Load() {
		p.end(e, Closed)
	}
	if e.done() { // finished before timer.add, so nobody has removed it from the timer
		p.forget(e)
		return true
	}
	return false
}

// Complete checks every operation that watches key, finishes those that are ready, and
// returns how many it finished.
func (p *Purgatory[K]) Complete(key K) int {
	var few [8]*watcher[K]
	n := 0
	for _, w := range p.shard(key).snapshot(key, few[:0]) {
		w.entry.changed(w.position)
		if p.check(w.entry) {
			n++
		}
	}
	return n
}

// MayWatch reports whether an operation may be watching key. If it returns false, the
// caller can skip Complete for a change that it has already published with an atomic.
// An operation that arrives later sees the change itself, because it checks after its
// watches are in place.
func (p *Purgatory[K]) MayWatch(key K) bool { return p.shard(key).linked.Load() > 0 }

// Waiting returns the number of operations that wait.
func (p *Purgatory[K]) Waiting() int { return int(p.waiting.Load()) }

// Watched returns the number of keys that at least one operation watches.
func (p *Purgatory[K]) Watched() int {
	n := 0
	for i := range p.shards {
		s := &p.shards[i]
		s.mu.Lock()
		n += len(s.lists)
		s.mu.Unlock()
	}
	return n
}

// Close finishes every waiting operation with Closed. Operations that come later are
// checked and then finished in the same way.
func (p *Purgatory[K]) Close() {
	p.closed.Store(true)
	for _, e := range p.timer.drain() {
		p.end(e, Closed)
	}
}

// check runs Ready if no other goroutine does; otherwise that one runs it again. It
// reports whether this call finished e.
func (p *Purgatory[K]) check(e *entry[K]) bool {
	if !e.beginCheck() {
		return false
	}
	for {
		ready, failed := p.ready(e)
		if ready || failed {
			e.state.Store(stateDone)
			why := Completed
			if failed {
				why = Failed
			}
			p.finish(e, why)
			return true
		}
		switch next, why := e.endCheck(); next {
		case checkEnded:
			p.finish(e, why)
			return true
		case checkIdle:
			return false
		}
	}
}

// end finishes e for a reason other than Ready. If a goroutine is running Ready, that
// one finishes e.
func (p *Purgatory[K]) end(e *entry[K], why Reason) {
	if e.beginEnd(why) {
		p.finish(e, why)
	}
}

// finish removes e from the timer and the watch lists and calls Finish. Its caller has
// moved e to stateDone.
func (p *Purgatory[K]) finish(e *entry[K], why Reason) {
	if e.parked.Swap(false) {
		p.forget(e)
		p.waiting.Add(-1)
	}
	p.tell(e, why)
}

// ready calls op.Ready. failed is true if it panicked.
func (p *Purgatory[K]) ready(e *entry[K]) (ready, failed bool) {
	if p.opts.OnPanic != nil {
		defer func() {
			if r := recover(); r != nil {
				p.opts.OnPanic(r)
				ready, failed = false, true
			}
		}()
	}
	return e.op.Ready(), false
}

func (p *Purgatory[K]) tell(e *entry[K], why Reason) {
	if p.opts.OnPanic != nil {
		defer func() {
			if r := recover(); r != nil {
				p.opts.OnPanic(r)
			}
		}()
	}
	e.op.Finish(why)
}

// forget removes e from the timer and from every watch list. It may run twice.
func (p *Purgatory[K]) forget(e *entry[K]) {
	p.timer.remove(e)
	for i := range e.watches {
		w := &e.watches[i]
		p.shard(w.key).unlink(w)
	}
}

func (p *Purgatory[K]) shard(key K) *shard[K] {
	return &p.shards[maphash.Comparable(p.seed, key)%shards]
}
