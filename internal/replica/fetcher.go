package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/fetchsession"
	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/partition"
	"github.com/tidemark-io/tidemark/internal/types"
)

const (
	// minSyncWait and maxSyncWait bound how long a fetcher waits for its fsyncs before it
	// fetches again. The wait doubles while the leader has no new records.
	minSyncWait = time.Millisecond
	maxSyncWait = 16 * time.Millisecond
	// cutsAtOnce is how many logs are truncated in parallel, sharing their checkpoints.
	cutsAtOnce = 128
)

// fetcher copies the partitions that one other broker leads, over one connection and with
// one fetch at a time.
//
// A fetch is also the acknowledgement of the records before it. In strict durability the
// leader counts only the durable end that the fetch reports. So while an fsync is
// unfinished, a fetch must not wait at the leader: it would delay the next fetch, which
// reports the fsync. The fetcher waits here instead, briefly, and then asks for an
// immediate answer. A fast disk is thus reported with the very next fetch, and a slow one
// does not keep the network idle.
type fetcher struct {
	m      *Manager
	leader int32
	logger *slog.Logger
	stop   context.CancelFunc
	conn   leaderConn

	changed chan struct{} // assigned has changed
	synced  chan struct{} // one of the logs was fsynced

	mu       sync.Mutex
	assigned map[*Partition]int32 // with the leader epoch
	stale    bool                 // parts does not show assigned yet

	// Only the method run uses the fields below.
	parts    map[types.PartitionKey]*followed
	order    []*followed
	first    int // where in order a request begins
	session  fetchsession.Client
	want     []fetchsession.Partition
	owing    []*Partition // whose fsync the leader waits for
	syncWait time.Duration
	timer    *time.Timer
	trouble  backoff // of the connection
}

// followed is a partition that a fetcher copies, in one leader epoch.
type followed struct {
	p           *Partition
	leaderEpoch int32
	leaderStart int64
	asked       partition.FetchPosition
	awaited     bool // the current fetch includes it, and no answer has been applied yet
	trouble     backoff
}

func newFetcher(m *Manager, leader int32, stop context.CancelFunc) *fetcher {
	return &fetcher{
		m: m, leader: leader, logger: m.opts.Logger.With("leader", leader), stop: stop, conn: leaderConn{m: m, leader: leader},
		changed: make(chan struct{}, 1), synced: make(chan struct{}, 1), assigned: map[*Partition]int32{}, timer: time.NewTimer(0),
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (f *fetcher) add(p *Partition, leaderEpoch int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if epoch, ok := f.assigned[p]; ok && epoch == leaderEpoch {
		return
	}
	f.assigned[p], f.stale = leaderEpoch, true
	f.conn.hurry(true)
	signal(f.changed)
}

func (f *fetcher) full() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.assigned) >= maxFetcherPartitions
}

// remove returns how many partitions are left.
func (f *fetcher) remove(p *Partition) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.assigned, p)
	f.stale = true
	return len(f.assigned)
}

func (f *fetcher) run(ctx context.Context) {
	defer f.conn.close()
	for ctx.Err() == nil {
		adopted := f.adopt()
		maxWait := f.plan()
		if len(f.want) == 0 {
			if len(f.owing) > 0 {
				f.syncWait = maxSyncWait
				f.awaitSyncs()
			} else {
				f.sleep(ctx, max(maxWait, minBackoff))
			}
			continue
		}
		if adopted {
			maxWait = 0 // such a fetch is never given up, so a stream of changes cannot starve the fetcher
		}
		resp, err := f.conn.fetch(ctx, f.session.Next(f.want), maxWait)
		if err != nil {
			f.failed(ctx, err)
			continue
		}
		if f.trouble.passed() {
			f.logger.Info("the leader answers again")
		}
		f.session.Answered(resp.SessionID)
		f.apply(resp)
		f.awaitSyncs()
	}
}

// adopt brings parts in line with assigned, and reports whether that had changed.
func (f *fetcher) adopt() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.stale {
		return false
	}
	f.stale = false
	f.conn.hurry(false)
	old := f.parts
	f.parts = make(map[types.PartitionKey]*followed, len(f.assigned))
	for p, epoch := range f.assigned {
		key := p.tp.Key()
		fp := old[key]
		if fp == nil || fp.p != p || fp.leaderEpoch != epoch {
			fp = &followed{p: p, leaderEpoch: epoch}
			if rest := p.rest(); rest > 0 {
				fp.trouble.until = time.Now().Add(rest)
			}
			f.session.Reset() // to hear the leader's offsets even if they have not changed
		}
		f.parts[key] = fp
	}
	f.order = slices.SortedFunc(maps.Values(f.parts), func(a, b *followed) int {
		return cmp.Or(bytes.Compare(a.p.tp.TopicID[:], b.p.tp.TopicID[:]), cmp.Compare(a.p.tp.Partition, b.p.tp.Partition))
	})
	return true
}

// plan fills want with the partitions to fetch now. It returns how long the fetch may wait
// at the leader.
func (f *fetcher) plan() time.Duration {
	cfg, now := &f.m.opts.Config, time.Now()
	maxWait := time.Duration(cfg.FetchWaitMaxMs) * time.Millisecond
	f.want, f.owing = f.want[:0], f.owing[:0]
	for i := range f.order {
		fp := f.order[(f.first+i)%len(f.order)]
		fp.awaited = false
		if fp.trouble.until.After(now) {
			maxWait = min(maxWait, fp.trouble.until.Sub(now)+time.Millisecond)
			continue
		}
		if fp.leaderStart > fp.asked.LogStart {
			if err := fp.p.followLogStart(fp.leaderEpoch, fp.leaderStart); err != nil {
				f.note(fp, err)
			}
		}
		at, owes, ok := fp.p.nextFetch()
		if owes {
			f.owing, maxWait = append(f.owing, fp.p), 0
		}
		if !ok || at.LeaderEpoch != fp.leaderEpoch {
			continue
		}
		fp.asked, fp.awaited = at, true
		f.want = append(f.want, fetchsession.Partition{
			TP: fp.p.tp, CurrentLeaderEpoch: at.LeaderEpoch, FetchOffset: at.Offset, LastFetchedEpoch: at.LastEpoch,
			LogStartOffset: at.LogStart, DurableOffset: at.Durable, MaxBytes: int32(cfg.FetchMaxBytes),
		})
	}
	return maxWait
}

// apply gives each partition its answer. Appends only write to the page cache, so they run
// here. Truncations wait for the disk, and after a crash there may be thousands.
func (f *fetcher) apply(resp *kmsg.FetchResponse) {
	var cuts errgroup.Group
	cuts.SetLimit(cutsAtOnce)
	f.syncWait = min(max(2*f.syncWait, minSyncWait), maxSyncWait)
	for key, a := range answersOf(resp) {
		fp := f.parts[key]
		if fp == nil || !fp.awaited {
			continue
		}
		fp.awaited = false
		if a.Diverging != nil || a.Code == kerrors.OffsetOutOfRange {
			// The high watermark in this answer does not hold for this log yet, and the
			// session would not repeat it.
			f.session.Reset()
			cuts.Go(func() error { f.answered(fp, a); return nil })
			continue
		}
		f.answered(fp, a)
		if len(a.records) > 0 {
			f.owing, f.syncWait = append(f.owing, fp.p), minSyncWait
			f.first = (f.first + 1) % len(f.order) // without a session, nobody else gives each partition its turn
		}
	}
	_ = cuts.Wait() // answered handles the errors
}

func (f *fetcher) answered(fp *followed, a leaderAnswer) {
	action, err := fp.p.fetched(fp.asked, &a)
	if action == partition.AppendRecords {
		fp.leaderStart = a.LogStart
	}
	f.note(fp, err)
}

// note leaves a partition out for a while after an error. The others go on.
func (f *fetcher) note(fp *followed, err error) {
	switch {
	case err == nil && fp.trouble.passed():
		f.logger.Info("the replica follows its leader again", "partition", fp.p.tp.TopicPartition().String())
	case err != nil && fp.trouble.failed(f.m.opts.Config.FetchBackoffMs):
		f.logger.Warn("a replica cannot follow its leader and falls behind; it keeps trying", "partition", fp.p.tp.TopicPartition().String(), "error", err)
	}
}

// failed handles a fetch without an answer.
func (f *fetcher) failed(ctx context.Context, err error) {
	f.session.Reset()
	if ctx.Err() != nil || errors.Is(err, errHurried) {
		return
	}
	if f.trouble.failed(f.m.opts.Config.FetchBackoffMs) {
		f.logger.Warn("cannot fetch from a leader, so its replicas here fall behind; check that it runs and that its advertised address can be reached",
			"listener", f.m.opts.Listener, "partitions", len(f.order), "error", err)
	}
	f.sleep(ctx, time.Until(f.trouble.until))
}

// awaitSyncs waits for the fsyncs that the leader waits for, but at most for syncWait.
func (f *fetcher) awaitSyncs() {
	f.timer.Reset(f.syncWait)
	defer f.timer.Stop()
	for _, p := range f.owing {
		for p.owesDurable() {
			select {
			case <-f.synced:
			case <-f.timer.C:
				return
			}
		}
	}
}

func (f *fetcher) sleep(ctx context.Context, d time.Duration) {
	f.timer.Reset(d)
	select {
	case <-f.timer.C:
	case <-f.changed:
	case <-ctx.Done():
	}
}

const (
	// minBackoff is the first pause after an error. It is short, because most errors only mean
	// that the leader reads of its election a moment later than this broker.
	minBackoff = 5 * time.Millisecond
	// reportAfter is how long errors must last until they are worth a line in the log.
	reportAfter = 3 * time.Second
)

// backoff spaces out the attempts at something that keeps failing.
type backoff struct {
	since, until time.Time
	reported     bool
}

// failed pauses for as long as the errors have lasted, up to maxMs. It returns true once,
// when it is time to report them.
func (b *backoff) failed(maxMs int64) (report bool) {
	now := time.Now()
	if b.since.IsZero() {
		b.since = now
	}
	lasted := now.Sub(b.since)
	b.until = now.Add(max(minBackoff, min(lasted, time.Duration(maxMs)*time.Millisecond)))
	report = !b.reported && lasted >= reportAfter
	b.reported = b.reported || report
	return report
}

// passed notes a success, and returns whether the errors before it were reported.
func (b *backoff) passed() (reported bool) {
	reported = b.reported
	*b = backoff{}
	return reported
}
