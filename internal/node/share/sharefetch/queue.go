package sharefetch

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// queue runs the core of one group in one partition, for one leader epoch and one state epoch.
type queue struct {
	m     *Manager
	key   types.QueueKey
	topic string
	led   replica.Led
	// life ends when the queue is dropped. Its cause is the error for those who wait.
	life context.Context
	kill context.CancelCauseFunc

	// writes hands a write to the queue's goroutine, if that is idle. A new goroutine has to grow its stack first.
	writes chan sharepartition.Write

	reading sync.Mutex
	// wakes counts the calls of wake that serve has not dealt with. One goroutine serves while it is above 0.
	wakes atomic.Int64
	// lastOmitted belongs to sendLetters, of which one runs at a time.
	lastOmitted string

	mu         sync.Mutex
	core       *sharepartition.Queue // nil until it is loaded
	stateEpoch int32
	users      int
	waiting    []*request // for records, oldest first
	acks       []pendingAck
	timer      *time.Timer
	timerMs    int64 // when the timer fires, or 0
	storing    storing
}

// pendingAck is an acknowledgement that waits for its write. Each has finished or released a record that was
// held, so the limit of locks bounds their number.
type pendingAck struct {
	ticket sharepartition.Ticket
	done   func(error)
}

// newQueue returns a queue with one user. The caller holds m.mu.
func (m *Manager) newQueue(key types.QueueKey, topic string, led replica.Led) *queue {
	q := &queue{m: m, key: key, topic: topic, led: led, users: 1, writes: make(chan sharepartition.Write)}
	q.life, q.kill = context.WithCancelCause(context.Background())
	m.work.Go(func() {
		end := func() { q.kill(kerrors.NotLeaderOrFollower) }
		defer context.AfterFunc(m.stopping, end)()
		stop := led.Watch(q.wake, end)
		for q.life.Err() == nil {
			select {
			case w := <-q.writes:
				q.write(w)
			case <-q.life.Done():
			}
		}
		stop()
		q.drop(kerrors.NotLeaderOrFollower)
	})
	return q
}

// join adds a user, unless the queue was dropped.
func (q *queue) join() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.users++
	return q.life.Err() == nil
}

// leave removes a user, and releases what its member holds.
func (q *queue) leave(member string) {
	q.update(func(now sharepartition.Now) {
		if q.users--; q.core != nil {
			q.core.Leave(now, member)
		}
	})
}

// drop ends the queue, and answers all who wait for it. Only the first reason counts.
func (q *queue) drop(reason error) {
	q.mu.Lock()
	q.kill(reason)
	acks, waiting := q.acks, q.waiting
	if q.acks, q.waiting, q.core = nil, nil, nil; q.timer != nil {
		q.timer.Stop()
	}
	q.mu.Unlock()
	q.m.forget(q)
	for _, a := range acks {
		a.done(kerrors.Wrap(kerrors.NotLeaderOrFollower, context.Cause(q.life), "the acknowledgement may not be stored"))
	}
	for _, r := range waiting {
		r.attempt()
	}
}

// update gives an input to the core, and carries out what follows from it. It does nothing once the queue
// is dropped.
func (q *queue) update(input func(now sharepartition.Now)) {
	q.mu.Lock()
	if q.life.Err() != nil {
		q.mu.Unlock()
		return
	}
	now := q.m.now()
	input(now)
	settled := q.follow(now)
	if q.users == 0 && (q.core == nil || q.core.Idle()) {
		q.kill(kerrors.NotLeaderOrFollower)
	}
	q.mu.Unlock()
	for _, a := range settled {
		a.done(nil)
	}
}

// follow starts the work that the core asks for, and returns the acknowledgements that are stored. The caller
// holds q.mu.
func (q *queue) follow(now sharepartition.Now) (settled []pendingAck) {
	if q.core == nil {
		return nil
	}
	if p := q.core.Progress(); p != q.storing.progress {
		q.storing.progress, q.storing.progressMs = p, now.TickMs
	}
	if letters, ok := q.core.NextLetters(); ok {
		q.m.work.Go(func() { q.sendLetters(letters) })
	}
	if w, ok := q.core.NextWrite(); ok {
		select {
		case q.writes <- w:
		default: // it still answers those who waited for the last write
			q.m.work.Go(func() { q.write(w) })
		}
	}
	if due, ok := q.core.NextDeadline(); ok && (q.timerMs == 0 || due < q.timerMs) {
		if q.timerMs = due; q.timer != nil {
			q.timer.Stop()
		}
		q.timer = time.AfterFunc(time.Duration(due-now.TickMs)*time.Millisecond, q.tick)
	}
	q.acks = slices.DeleteFunc(q.acks, func(a pendingAck) bool {
		if !q.core.Settled(a.ticket) {
			return false
		}
		settled = append(settled, a)
		return true
	})
	return settled
}

func (q *queue) tick() {
	q.update(func(now sharepartition.Now) {
		q.timerMs = 0
		q.core.Tick(now)
	})
	q.wake()
}

// acknowledge calls done once, when the acknowledgements are stored or have failed.
func (q *queue) acknowledge(member string, s *settings, acks []sharepartition.Ack, done func(error)) {
	var err error = kerrors.New(kerrors.InvalidRecordState, "this leader has delivered nothing to the member; the records will be delivered again")
	awaited := false
	q.update(func(now sharepartition.Now) {
		if q.core == nil {
			return
		}
		awaited = len(q.waiting) > 0 // a fetch that comes later looks for itself
		q.core.Config = s.forTopic(q.topic)
		var ticket sharepartition.Ticket
		if ticket, err = q.core.Acknowledge(now, member, acks); err == nil {
			q.acks = append(q.acks, pendingAck{ticket, done})
		}
	})
	if err != nil {
		done(err)
	} else if awaited {
		q.wake() // there may be room again
		// Those who wait go first. They can work at once, while this member gets its response only
		// after the write.
		runtime.Gosched()
	}
}

// wake lets the fetches that wait try again. It does not wait.
func (q *queue) wake() {
	if q.wakes.Add(1) == 1 {
		go q.serve()
	}
}

func (q *queue) serve() {
	for n := q.wakes.Load(); n > 0; n = q.wakes.Add(-n) {
		_, end, err := q.led.Bounds(false)
		if err != nil {
			q.kill(err)
			continue
		}
		q.mu.Lock()
		var waiting []*request
		if q.offers(end) {
			waiting = slices.Clone(q.waiting)
		}
		q.mu.Unlock()
		for _, r := range waiting {
			r.attempt()
			q.mu.Lock()
			more := q.offers(end)
			q.mu.Unlock()
			if !more {
				break
			}
		}
	}
}

// offers reports whether a fetch may get something below end. The caller holds q.mu.
func (q *queue) offers(end int64) bool {
	if q.core == nil || len(q.waiting) == 0 {
		return false
	}
	from, ok := q.core.Wanted(q.m.now())
	return ok && from < end
}

// await adds r to those who wait for records, and unawait removes it.
func (q *queue) await(r *request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.life.Err() == nil {
		q.waiting = append(q.waiting, r)
	}
}

func (q *queue) unawait(r *request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(q.waiting, r); i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
	}
}
