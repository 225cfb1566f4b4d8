package log

import (
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Future is the copy of a log in another data directory, which takes its place when it is complete
// (KIP-113). It lies in "topic-partition.id-future", and follows its source as a replica follows its
// leader. It has the scheduler and the checkpoints of its directory, but Get and All do not return it, so
// it is neither cleaned nor read.
//
// While it exists, the source keeps its tombstones and markers. Otherwise the copy could get a record, and
// miss the tombstone that deletes it.
//
// Call Copy, PauseAfter, Prepare and Switch one at a time. The other methods are safe for concurrent use.
type Future struct {
	source, log *Log
	// cutAt is the lowest offset at which the source was truncated since Copy last looked.
	cutAt atomic.Int64

	cfg       *config.TopicConfig // the source's, when the copy got its own
	buf       []byte
	knownFrom int64 // the log start in the last checkpoint that Prepare has written
	// waited is how long Switch has waited for the end of a shortage.
	waited time.Duration
	// The move is background work on both disks.
	reading, writing *scheduler.Job
}

const (
	notCut = math.MaxInt64
	// emptied is the cutAt of a source that has begun again at some offset.
	emptied = -1
	// maxCopyBytes is the most that one Copy reads, unless a batch is larger.
	maxCopyBytes = 1 << 20
)

// BeginFuture creates an empty copy of a partition's log in the data directory with the given id. Its
// name is fsynced, so the move begins again after any restart.
func (m *Manager) BeginFuture(tp types.TopicPartition, dirID types.UUID) (*Future, error) {
	defer m.lock(tp)()
	source, ok := m.Get(tp)
	at := slices.IndexFunc(m.dirs, func(d *dataDir) bool { return d.dir.ID == dirID })
	name := retiredName(tp, futureSuffix)
	named, _, _ := ParseDirectoryName(name)
	switch {
	case !ok:
		return nil, kerrors.ReplicaNotAvailable
	case at < 0:
		return nil, kerrors.LogDirNotFound
	case named != tp:
		return nil, kerrors.New(kerrors.InvalidTopicException, "the name of %s is too long for a move between directories", tp)
	case source.future.Load() != nil || source.home == m.dirs[at]:
		return nil, kerrors.New(kerrors.InvalidRequest, "%s is in that directory, or is being moved already", tp)
	}
	d := m.dirs[at]
	if err := errors.Join(source.usable(), d.err()); err != nil {
		return nil, err
	}
	if err := source.refuseGaps(0, math.MaxInt64); err != nil {
		return nil, err
	}
	f := &Future{source: source, cfg: source.cfg.Load()}
	f.reading = source.home.disk.NewJob(source.appendedBytes.Load)
	f.writing = d.disk.NewJob(source.appendedBytes.Load)
	f.cutAt.Store(notCut)
	var err error
	if err = d.forget(tp); err == nil {
		f.log, err = d.create(tp, name, source.TopicID(), futureConfig(*f.cfg), nil)
	}
	if err != nil {
		return nil, d.storage(err, "create a copy of "+tp.String())
	}
	m.mu.Lock()
	m.enter(f.log)
	m.mu.Unlock()
	source.future.Store(f)
	if err := d.synced(d.syncNames(), "sync the name of a copy of "+tp.String()); err != nil {
		return nil, errors.Join(err, f.discard())
	}
	d.logger.Info("moving a log here", "partition", tp.String(), "from", source.home.dir.Path, "sizeBytes", source.SizeBytes())
	return f, nil
}

// futureConfig returns the settings of a copy. Nobody waits for its fsyncs, and only its source decides
// what retention deletes.
func futureConfig(c config.TopicConfig) config.TopicConfig {
	c.Durability, c.FlushMessages, c.FlushMs, c.CleanupDelete = config.Relaxed, math.MaxInt64, math.MaxInt64, false
	c.RemoteLogID = ""
	return c
}

// Future returns the copy that is being made of l, or nil. After a start, it is that of a move that has
// begun again.
func (l *Log) Future() *Future { return l.future.Load() }

// Dir returns the data directory of the copy.
func (f *Future) Dir() *logdir.Dir { return f.log.Dir() }

// SizeBytes returns the size of the copy.
func (f *Future) SizeBytes() int64 { return f.log.SizeBytes() }

// Ends returns the log end of the copy and that of its source.
func (f *Future) Ends() (copied, source int64) { return f.log.end.Load(), f.source.end.Load() }

// noteCut tells the copy of l, if there is one, of a truncation. It comes before any byte changes. The
// caller holds l.mu.
func (l *Log) noteCut(c unfinishedCut) {
	f := l.future.Load()
	if f == nil {
		return
	}
	at := c.end
	if c.all {
		at = emptied
	}
	f.lowerCut(at)
}

func (f *Future) lowerCut(at int64) {
	for old := f.cutAt.Load(); at < old && !f.cutAt.CompareAndSwap(old, at); {
		old = f.cutAt.Load()
	}
}

// Copied is what one Copy has done.
type Copied struct {
	Bytes, Offsets int64
	// All is set if the copy has all that the source had when Copy began.
	All bool
}

// Copy appends about maxBytes more of the source, and at least one batch. If both data directories are
// online after an error, it may be called again.
func (f *Future) Copy(maxBytes int) (Copied, error) {
	if err := f.follow(); err != nil {
		return Copied{}, err
	}
	l := f.log
	from, upTo := f.Ends()
	batches, err := f.read(from, upTo, min(maxBytes, maxCopyBytes))
	switch {
	case f.cutAt.Load() != notCut, isBelowLocal(err):
		return Copied{}, nil // the source has changed during the read
	case err != nil:
		return Copied{}, err
	}
	var info AppendInfo
	if len(batches) > 0 {
		info, err = l.AppendAsFollower(batches, math.MaxInt32)
		if err == nil && info.SizeBytes == 0 {
			err = kerrors.New(kerrors.CorruptMessage, "the batch of %s at offset %d is cut short", l.tp, from)
		}
		l.entry.Log.WriteOut() // so that no fsync has much to write
	} else if from < upTo {
		err = l.skipTo(upTo) // the source ends with a hole
	}
	if err == nil {
		start := f.source.LogStartOffset()
		err = l.IncrementLogStartOffset(min(start, l.SetHighWatermark(max(start, f.source.hw.Load()))))
	}
	end := l.end.Load()
	return Copied{Bytes: int64(info.SizeBytes), Offsets: end - from, All: end >= upTo}, err
}

// PauseAfter returns how long a move must leave both disks to others, after a call of Copy that has just returned.
func (f *Future) PauseAfter(began time.Time, copied Copied) (time.Duration, error) {
	if f.log.home.disk.IsWanted() { // only an fsync shows how long the disk needs for the step
		if err := f.log.syncNow(); err != nil {
			return 0, err
		}
	}
	return max(f.reading.PauseAfter(began, copied.Bytes), f.writing.PauseAfter(began, copied.Bytes)), nil
}

// follow repeats what has happened to the source besides appends.
func (f *Future) follow() error {
	l := f.log
	if err := errors.Join(f.source.usable(), l.usable()); err != nil {
		return err
	}
	if cfg := f.source.cfg.Load(); cfg != f.cfg {
		f.cfg = cfg
		l.Reconfigure(futureConfig(*cfg))
	}
	f.source.mu.Lock() // a truncation notes itself and changes the offsets in one go
	at := f.cutAt.Swap(notCut)
	start := f.source.LogStartOffset()
	local := f.source.LocalStartOffset()
	f.source.mu.Unlock()
	var err error
	if at != emptied && at < l.end.Load() {
		err = l.TruncateTo(at)
	}
	if err == nil && (at == emptied || local > l.end.Load()) {
		if err = l.restartAt(local, start); err != nil {
			at = emptied
		}
	}
	if err != nil {
		f.lowerCut(at)
	}
	return err
}

// read returns batches of the source. They are valid until the next call.
func (f *Future) read(from, upTo int64, maxBytes int) ([]byte, error) {
	got, err := f.source.Read(ReadInput{StartOffset: from, MaxBytes: maxBytes, UpperBound: upTo, MinOneBatch: true})
	defer got.Release()
	if err != nil || got.SizeBytes == 0 {
		return nil, err
	}
	f.buf = slices.Grow(f.buf[:0], got.SizeBytes)[:got.SizeBytes]
	_, err = got.Records.File.ReadAt(f.buf, got.Records.Pos)
	if f.cutAt.Load() != notCut {
		return nil, nil // the file may have become shorter, and that is no fault of the disk
	}
	return f.buf, f.source.storage(err, "read the log")
}

// Discard ends the move and deletes the copy.
func (f *Future) Discard() error {
	defer f.log.home.m.lock(f.log.tp)()
	return f.discard()
}

// discard does nothing if the move has ended already. The caller holds the manager's lock of the partition.
func (f *Future) discard() error {
	if !f.source.future.CompareAndSwap(f, nil) {
		return nil
	}
	if err := f.log.home.err(); err != nil {
		return err
	}
	return f.log.home.m.retireLog(f.log, deleteSuffix)
}
