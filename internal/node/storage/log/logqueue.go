package log

import "sync"

// queueKind tells the logQueues of a data directory apart.
type queueKind uint8

const (
	forRound queueKind = iota
	forTelling
	forTrickle
	forQuiet
	queueKinds
)

// logQueue holds logs in the order of their arrival, each at most once.
type logQueue struct {
	kind        queueKind
	mu          sync.Mutex
	logs, taken []*Log
}

// add returns false if l is in the queue already, or another call is about to put it there.
func (q *logQueue) add(l *Log) bool {
	if has := &l.queued[q.kind]; has.Load() || has.Swap(true) {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.logs = append(q.logs, l)
	return true
}

// take empties the queue. The result is valid until the next call.
func (q *logQueue) take() []*Log {
	q.mu.Lock()
	defer q.mu.Unlock()
	clear(q.taken)
	q.logs, q.taken = q.taken[:0], q.logs
	for _, l := range q.taken {
		l.queued[q.kind].Store(false)
	}
	return q.taken
}
