package runtime

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Shard is a coordinator core. The runtime never makes two calls at the same time.
type Shard interface {
	Replayer
	// Commit tells the core that all records below offset are committed.
	Commit(offset int64)
	// Revert undoes all records from offset on. None of them is committed.
	Revert(offset int64)
}

// Timed is a Shard with timers. The timers are not in the log: the core sets them
// again in Loaded.
type Timed interface {
	Shard
	// Loaded is called once, after the whole log has been replayed.
	Loaded(now coordinator.Now) coordinator.Output
	// NextTimer returns when the next timer is due, as Now.TickMs.
	NextTimer() (tickMs int64, ok bool)
	// FireTimer runs one timer that is due. It returns false if there is none.
	FireTimer(now coordinator.Now) (coordinator.Output, bool)
	// Unload returns the effects that answer all requests the core has parked. The
	// runtime delivers them with an error.
	Unload() []coordinator.Effect
}

// Log stores the shards' partitions. replica.Manager implements it.
type Log interface {
	Tail(tp types.TopicPartition) (replica.Tail, error)
	ReadTail(tp types.TopicPartition, offset, upper int64, maxBytes int) (wire.Payload, error)
	AppendCoordinator(in replica.CoordinatorAppend) (firstOffset, lastOffset int64, err error)
	AppendMarker(in replica.MarkerAppend) (offset int64, err error)
	// Listen sets the high watermark listener of tp and returns the high watermark, or
	// false if this broker does not lead tp. A nil listener removes the present one.
	Listen(tp types.TopicPartition, l replica.HighWatermarkListener) (int64, bool)
}

// Options of New.
type Options[S Shard] struct {
	// Topic is the internal topic whose partitions are the shards.
	Topic string
	Log   Log
	// NewShard returns an empty core for a partition.
	NewShard func(tp types.TopicPartition, leaderEpoch int32) S
	// NowMs is the wall clock, for record timestamps. Default: the system's.
	NowMs func() int64
	// TickMs is a monotonic clock, for timers. Default: the time since New.
	TickMs func() int64
	// LingerMs is how long a batch waits for more requests before it is appended
	// (group.coordinator.append.linger.ms). With -1 or 0, the shard appends as soon as no
	// request is queued.
	LingerMs int
	// WriteTimeout is how long a response may wait for the high watermark
	// (offsets.commit.timeout.ms).
	WriteTimeout time.Duration
	// Loaders is how many shards load at once. Default 4.
	Loaders int
	// LoadBufferBytes is the size of one read while loading
	// (offsets.load.buffer.size).
	LoadBufferBytes int
	// LoadRetry is the pause before a shard that failed twice is loaded again. It
	// doubles with each further failure, up to a minute. Default 1 s.
	LoadRetry time.Duration
	// Codec compresses batches (offsets.topic.compression.codec). Default: none.
	Codec record.Codec
	// MaxQueued bounds the queued requests of one shard, and separately the responses
	// that wait for the high watermark. Default 10000 each.
	MaxQueued int
	// Memory is the node's budget, to which the shards are charged as MemoryUse. Sizes tells the estimated memory of each
	// entry of a core (memory.go). Default: no limit.
	Memory    *memory.Budget
	MemoryUse memory.Use
	Sizes     func(core S, tell func(name string, sizeBytes int))
	// InDoubt reports whether another broker may lead a partition without this one knowing it.
	// Default: never. Proof is a record that changes nothing; reads commit it while in doubt.
	InDoubt func(tp types.TopicPartition) bool
	Proof   coordinator.Record
	Logger  *slog.Logger
}

func (o Options[S]) withDefaults() Options[S] {
	if o.NowMs == nil {
		o.NowMs = func() int64 { return time.Now().UnixMilli() }
	}
	if o.TickMs == nil {
		start := time.Now()
		o.TickMs = func() int64 { return time.Since(start).Milliseconds() }
	}
	if o.Loaders == 0 {
		o.Loaders = 4
	}
	if o.LoadRetry == 0 {
		o.LoadRetry = time.Second
	}
	if o.MaxQueued == 0 {
		o.MaxQueued = 10_000
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Runtime runs the shards of one internal topic. Safe for concurrent use.
type Runtime[S Shard] struct {
	opts    Options[S]
	loading chan struct{} // holds a token for each shard that is loading

	// listening makes "check that the shard is open, then call Log.Listen" one step.
	// Without it, a closed shard could take the high watermarks from its successor.
	// Taken after mu and before shard.mu.
	listening sync.Mutex

	mu     sync.RWMutex
	shards map[int32]*shard[S]
	closed bool
	wg     sync.WaitGroup

	nextCount *time.Timer // guarded by mu
}

// New returns a runtime without shards. Register it for leadership changes with
// the replica manager (OnElected, OnResigned).
func New[S Shard](opts Options[S]) *Runtime[S] {
	r := &Runtime[S]{opts: opts.withDefaults(), shards: map[int32]*shard[S]{}}
	r.loading = make(chan struct{}, r.opts.Loaders)
	if r.opts.Memory != nil {
		r.opts.Memory.SetHolders(r.opts.MemoryUse, r.holders)
		r.countLater()
	}
	return r
}

// Write runs op on the shard of tp and calls done exactly once. If op fails, done gets
// its error immediately; otherwise done gets the response when the records are
// committed. Errors of the log are mapped to codes that clients of a coordinator
// understand. The result's effects are delivered after done.
func Write[S Shard, T any](r *Runtime[S], tp types.TopicPartition, op func(S) (coordinator.Result[T], error), done func(T, error)) {
	var none T
	r.submit(tp, func(s *shard[S]) { decide(s, op, done) }, func(err error) { done(none, err) })
}

func decide[S Shard, T any](s *shard[S], op func(S) (coordinator.Result[T], error), done func(T, error)) {
	var none T
	res, err := op(s.core)
	if err != nil {
		done(none, err)
		return
	}
	s.write(res.Records, spread{res.NonAtomic, res.Leading}, func(err error) {
		if err != nil {
			done(none, err)
		} else {
			done(res.Response, nil)
		}
		s.deliver(res.Effects, err)
	})
}

// Await calls start and returns what it passes to done, or an error when ctx ends.
func Await[T any](ctx context.Context, start func(done func(T, error))) (T, error) {
	type outcome struct {
		v   T
		err error
	}
	ch := make(chan outcome, 1)
	start(func(v T, err error) { ch <- outcome{v, err} })
	select {
	case o := <-ch:
		return o.v, o.err
	case <-ctx.Done():
		var none T
		return none, kerrors.Wrap(kerrors.CoordinatorNotAvailable, ctx.Err(), "the request was given up")
	}
}

// Now returns the time to pass to a core.
func (r *Runtime[S]) Now() coordinator.Now {
	return coordinator.Now{WallMs: r.opts.NowMs(), TickMs: r.opts.TickMs()}
}

func (r *Runtime[S]) submit(tp types.TopicPartition, do func(*shard[S]), fail func(error)) {
	s := r.shard(tp)
	if s == nil {
		fail(kerrors.NotCoordinator)
		return
	}
	s.submit(event[S]{do: do, fail: fail})
}

func (r *Runtime[S]) shard(tp types.TopicPartition) *shard[S] {
	if tp.Topic != r.opts.Topic {
		return nil
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.shards[tp.Partition]
}

// Leads reports whether this broker has the shard of tp, loaded or not.
func (r *Runtime[S]) Leads(tp types.TopicPartition) bool { return r.shard(tp) != nil }

// Active lists the partitions whose shards are loaded.
func (r *Runtime[S]) Active() []types.TopicPartition {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []types.TopicPartition
	for _, s := range r.shards {
		if s.isActive() {
			out = append(out, s.tp)
		}
	}
	return out
}

// Shards lists the partitions that this broker leads, loaded or not, in order.
func (r *Runtime[S]) Shards() []types.TopicPartition {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := make([]types.TopicPartition, 0, len(r.shards))
	for _, s := range r.shards {
		out = append(out, s.tp)
	}
	slices.SortFunc(out, func(a, b types.TopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return out
}

// OnElected implements replica.LeadershipListener. It loads the shard of tp in the
// background, and replaces a shard of an older leader epoch.
func (r *Runtime[S]) OnElected(tp types.TopicPartition, leaderEpoch int32) {
	if tp.Topic != r.opts.Topic {
		return
	}
	answer := func() {}
	r.mu.Lock()
	old := r.shards[tp.Partition]
	if r.closed || (old != nil && old.epoch >= leaderEpoch) {
		r.mu.Unlock()
		return
	}
	if old != nil {
		answer = old.detach(kerrors.NotCoordinator)
	}
	s := newShard(r, tp, leaderEpoch)
	r.shards[tp.Partition] = s
	r.wg.Go(s.load)
	r.mu.Unlock()
	answer()
}

// startLoad loads s in the background unless the runtime is closed.
func (r *Runtime[S]) startLoad(s *shard[S]) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if !r.closed {
		r.wg.Go(s.load)
	}
}

// OnResigned implements replica.LeadershipListener. It drops the shard's state and
// answers all waiting requests with NOT_COORDINATOR.
func (r *Runtime[S]) OnResigned(tp types.TopicPartition) {
	if tp.Topic != r.opts.Topic {
		return
	}
	r.mu.Lock()
	s := r.shards[tp.Partition]
	delete(r.shards, tp.Partition)
	answer := func() {}
	if s != nil {
		answer = s.detach(kerrors.NotCoordinator)
	}
	r.mu.Unlock()
	answer()
}

// Close drops all shards and answers all waiting requests with NOT_COORDINATOR.
func (r *Runtime[S]) Close() {
	r.mu.Lock()
	r.closed = true
	if r.nextCount != nil {
		r.nextCount.Stop()
	}
	var answers []func()
	for _, s := range r.shards {
		answers = append(answers, s.detach(kerrors.NotCoordinator))
	}
	r.shards = map[int32]*shard[S]{}
	r.mu.Unlock()
	for _, answer := range answers {
		answer()
	}
	r.wg.Wait()
}
