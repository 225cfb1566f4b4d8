package scheduler

import (
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// These are the times within which an append must be on its way to the disk. Appended takes shorter delays too.
const (
	Awaited time.Duration = 0
	// CatchingUp is like Awaited for a short tail. A long one yields to the logs that somebody waits for.
	CatchingUp   time.Duration = -1
	MaxDelay                   = time.Second
	AtCheckpoint time.Duration = math.MaxInt64
)

// One part in deferredParts of the limit of the backlog may wait for MaxDelay in all logs together, and at most
// maxDeferredBytes. As much may wait for a checkpoint.
const deferredParts, maxDeferredBytes = 4, 256 << 20

// Log is what the scheduler needs of a partition's log.
type Log interface {
	// TailBytes returns how many of the appended bytes are not durable yet. It is 0 once the log is closed.
	TailBytes() int64
	// UnwrittenBytes returns about how much an fsync of the segments would write: the tail, and what only the journal has.
	UnwrittenBytes() int64
	// CopyTail copies the tail into the memory of buf. The copy is empty if the log is durable. The result is false if
	// the tail has more than maxBytes, or if the log needs an fsync of its segments.
	CopyTail(buf []byte, maxBytes int64) (journal.Entry, bool)
	// OnJournaled says that the last copy of the tail is durable.
	OnJournaled()
	// WriteOut starts writing what Sync would write now. WriteBehind starts writing one step of what the journal has
	// too, and returns the size of that step. Neither waits until the bytes are written, but both block while the
	// disk's queue is full. So they are called without a lock.
	WriteOut()
	WriteBehind() int64
	// IsBehind reports whether WriteBehind has work.
	IsBehind() bool
	// WriteStep writes up to maxBytes of UnwrittenBytes, waits for them, and returns how many. Its errors are those of Sync.
	WriteStep(maxBytes int64) (int64, error)
	// Sync makes all appended records durable in their segments. SyncJournaled does so for those that are durable
	// in the journal, and takes the data directory offline if it fails.
	Sync() error
	SyncJournaled() error
	// OnDurable follows Sync and OnJournaled, with no lock held. Calls may overlap.
	OnDurable()
}

// Entry is the scheduler's record of one log. Set Log before the first use. Scheduler.mu guards the other fields.
type Entry struct {
	Log Log
	// Only the goroutine of the round uses averageTail.
	averageTail averageBytes

	awaited  bool        // the entry is in Scheduler.awaited
	deferred atomic.Bool // the entry is in Scheduler.deferred; it is read without the lock
	timed    bool        // a timer will queue a background fsync
	// inBacklog is set while the entry is in tails.logs. It is used without the lock.
	inBacklog atomic.Bool

	// queued is set while the log waits for an fsync of its segments, and requests counts who waits for that fsync. If
	// syncing is set too, the request came during an fsync, and enters a queue when that fsync ends.
	queued, syncing bool
	requests        int32
	round           *openRound // waits for the queued fsync, or nil
}

// Observer is told about each fsync: how long it took, how many requests it served, and its error. Calls may overlap.
type Observer interface {
	Synced(took time.Duration, requests int, err error)
}

// Options configure a Scheduler. Only Observer, Copiers and DeferDelay may be left out.
type Options struct {
	FS  vfs.FS
	Dir string
	// JournalBytes is the size of both files of the journal together. With 0 there is no journal.
	JournalBytes int64
	// MaxOpenFiles limits the logs that use the journal between two checkpoints, and the files that are being freed.
	MaxOpenFiles int
	// Copiers is how many goroutines may copy the tails of a round. The default follows the cores.
	Copiers int
	// DeferDelay takes the place of MaxDelay in tests.
	DeferDelay time.Duration
	Observer   Observer

	// Err returns an error once the data directory is offline, and OnOffline takes it offline.
	Err       func() error
	OnOffline func(error)
	// OnJournalFillsUp asks for a checkpoint.
	OnJournalFillsUp func()
	// IsFull reports whether the data directory refuses records for lack of space.
	IsFull func() bool
	// SpareBytes asks the disk how much it can take before it comes close to that.
	SpareBytes func() int64
}

// Scheduler orders the work of one disk; see the package comment.
type Scheduler struct {
	Journal *Journal

	o Options
	// These are runRound, runFsync and runWriteBehind. A goroutine that starts from them needs no closure of its own.
	roundFunc, fsyncFunc, behindFunc func()
	// appendedBytes counts all appends, and deferredBytes those that wait in deferred.
	appendedBytes, deferredBytes atomic.Int64
	behind                       writeBehind
	roundTailBytes               atomic.Int64 // the longest tail that waits for a round
	gate                         gate
	tails                        tails
	meter                        meter

	mu sync.Mutex
	roundState
	fsyncState
	freeState
	awaitedAt  time.Time // when the disk last began work that somebody waits for
	restUntil  time.Time // when background work has paid for its steps
	goroutines int
	idle       *sync.Cond // goroutines has reached zero
	closing    bool       // Close waits for the rest of the work
	stopped    bool       // no more work begins, after Close or a failure
	failed     error
}

// New returns an idle scheduler.
func New(o Options) *Scheduler {
	if o.DeferDelay == 0 {
		o.DeferDelay = MaxDelay
	}
	if o.Copiers == 0 {
		o.Copiers = min(runtime.GOMAXPROCS(0)/coresPerCopier, maxCopiers)
	}
	s := &Scheduler{o: o}
	s.gate.began = time.Now()
	s.gate.window = window{rate: firstRate, reads: readAllowance{limitBytes: firstAllowanceBytes}}
	s.gate.want() // some replicas are back in sync while others still catch up
	s.tails.limitBytes.Store(firstBacklogBytes)
	s.roundTailBytes.Store(maxRoundTailBytes)
	s.Journal = newJournal(s)
	s.roundFunc = s.runRound
	s.fsyncFunc = s.runFsync
	s.behindFunc = s.runWriteBehind
	s.idle = sync.NewCond(&s.mu)
	return s
}

// Appended tells the scheduler of an append, which must be on its way to the disk within delay. It returns at once.
func (s *Scheduler) Appended(e *Entry, sizeBytes int64, delay time.Duration) {
	s.appendedBytes.Add(sizeBytes)
	s.tails.add(e)
	switch {
	case delay == AtCheckpoint:
		if s.backlog(deferredParts).excessBytes > 0 {
			s.deferToRound(e, sizeBytes)
		}
	case delay >= MaxDelay:
		s.deferToRound(e, sizeBytes)
	case delay == CatchingUp && e.Log.TailBytes() > minJournalTailBytes:
		s.syncSegments(e, false)
	case delay > Awaited:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.queueFsyncAfter(e, delay)
	case e.Log.TailBytes() > s.roundTailBytes.Load():
		s.Sync(e)
	case s.o.JournalBytes == 0:
		s.gate.want()
		s.Sync(e)
	default:
		s.gate.want()
		s.awaitRound(e, sizeBytes)
	}
}

func (s *Scheduler) observe(began time.Time, requests int, err error) {
	if s.o.Observer != nil {
		s.o.Observer.Synced(time.Since(began), requests, err)
	}
}

// fail stops the scheduler for good, and takes the data directory offline.
func (s *Scheduler) fail(err error) {
	s.mu.Lock()
	first := s.failed == nil
	if first {
		s.failed = err
	}
	s.stopped = true
	s.mu.Unlock()
	if first {
		s.o.OnOffline(err)
	}
}

// goroutineEnds is the last step of each goroutine. The caller holds s.mu.
func (s *Scheduler) goroutineEnds() {
	s.goroutines--
	if s.goroutines == 0 {
		s.idle.Broadcast()
	}
}

// Close serves the logs that wait for a round or stand in a queue, and waits for that. It leaves the other logs to the
// fsync with which they are closed. It returns the error of a failed fsync. Call FreeRest when the logs are closed.
func (s *Scheduler) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	s.releaseDeferred()
	s.startFsyncs()
	for s.goroutines > 0 {
		s.idle.Wait()
	}
	s.stopped = true
	return s.failed
}
