package volume

import (
	"fmt"
	"time"
)

// Limits are what a volume allows. A rate of 0 has no limit, so the zero value is as fast as the machine.
type Limits struct {
	OpsPerSecond   int64
	BytesPerSecond int64
	// Delay is added to each operation. Operations wait for it side by side.
	Delay time.Duration
}

// GP3 has the limits that AWS gives its general purpose volume without extra pay.
var GP3 = Limits{OpsPerSecond: 3000, BytesPerSecond: 125 << 20, Delay: time.Millisecond}

func (l Limits) check() error {
	if l.OpsPerSecond < 0 || l.BytesPerSecond < 0 || l.Delay < 0 {
		return fmt.Errorf("a limit of a volume is negative: %+v", l)
	}
	return nil
}

const (
	// burst is how much unused allowance may be spent at once.
	burst = 250 * time.Millisecond
	// maxWaiting is more than a loop device sends at once.
	maxWaiting = 1024
)

// operation is a read or a write.
type operation struct {
	id     uint64
	offset int64
	bytes  int64
	write  bool
	due    time.Duration
}

// queue decides when each operation ends. They end in the order of their arrival. Times count from any fixed moment.
type queue struct {
	limits Limits
	// opsUntil and bytesUntil are the times up to which each allowance is spent.
	opsUntil, bytesUntil time.Duration
	ring                 [maxWaiting]operation
	first, count         int
}

func (q *queue) full() bool { return q.count == maxWaiting }

func (q *queue) at(i int) *operation { return &q.ring[(q.first+i)%maxWaiting] }

// add takes an operation. The queue must not be full.
func (q *queue) add(now time.Duration, op operation) {
	op.due = q.charge(now, op.bytes)
	*q.at(q.count) = op
	q.count++
}

// charge spends the allowances for one operation, and returns when it ends.
func (q *queue) charge(now time.Duration, bytes int64) time.Duration {
	q.opsUntil = max(q.opsUntil, now-burst) + cost(1, q.limits.OpsPerSecond)
	q.bytesUntil = max(q.bytesUntil, now-burst) + cost(bytes, q.limits.BytesPerSecond)
	return max(now, q.opsUntil, q.bytesUntil) + q.limits.Delay
}

// cost returns the time that an amount takes, rounded up.
func cost(amount, perSecond int64) time.Duration {
	if perSecond == 0 {
		return 0
	}
	return time.Duration((amount*int64(time.Second) + perSecond - 1) / perSecond)
}

// set changes the limits. What waits is treated as if it arrived now.
func (q *queue) set(now time.Duration, l Limits) {
	q.limits = l
	q.opsUntil = now
	q.bytesUntil = now
	for i := range q.count {
		op := q.at(i)
		op.due = q.charge(now, op.bytes)
	}
}

// next returns when the first operation ends, if one waits.
func (q *queue) next() (due time.Duration, waits bool) { return q.at(0).due, q.count > 0 }

// take removes the first operation, if it has ended.
func (q *queue) take(now time.Duration) (operation, bool) {
	op := *q.at(0)
	if q.count == 0 || op.due > now {
		return operation{}, false
	}
	q.first = (q.first + 1) % maxWaiting
	q.count--
	return op, true
}
