package log

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/tidemark-io/tidemark/internal/node/storage/cleaner"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// compacted is a log as the cleaner sees it.
type compacted struct{ l *Log }

var _ cleaner.Log = compacted{}

// CleanerStats describes the work of the cleaner.
func (m *Manager) CleanerStats() cleaner.Stats { return m.cleaner.Stats() }

// IsCompacted reports whether the log's cleanup.policy has "compact".
func (l *Log) IsCompacted() bool { return l.cfg.Load().CleanupCompact }

// compactedLogs returns the logs that the cleaner looks at.
func (m *Manager) compactedLogs() []cleaner.Log {
	if !m.retains.Load() {
		return nil
	}
	var out []cleaner.Log
	for _, l := range m.All() {
		if l.IsCompacted() && m.o.MayCompact(l) {
			out = append(out, compacted{l})
		}
	}
	return out
}

// KeepTombstones says whether tombstones and transaction markers must outlast
// delete.retention.ms, because another replica may not have them yet. If it never got them,
// it would keep the deleted records, and serve them once it leads.
func (l *Log) KeepTombstones(keep bool) { l.keepTombstones.Store(keep) }

// KeepsTombstones reports what KeepTombstones has said last.
func (l *Log) KeepsTombstones() bool { return l.keepTombstones.Load() }

// TopicPartition implements cleaner.Log.
func (c compacted) TopicPartition() types.TopicPartition { return c.l.tp }

// NewJob implements cleaner.Log.
func (c compacted) NewJob() *scheduler.Job {
	return c.l.home.disk.NewJob(c.l.home.m.compactedBytes.Load)
}

// Gone implements cleaner.Log.
func (c compacted) Gone() bool { return c.l.usable() != nil }

// CleanView implements cleaner.Log.
func (c compacted) CleanView(nowMs int64) (cleaner.View, error) {
	l := c.l
	if err := l.usable(); err != nil {
		return cleaner.View{}, err
	}
	cfg := l.cfg.Load()
	if !cfg.CleanupCompact || !l.MayDelete(nowMs, cfg) { // the cleaner may have chosen the log a while ago
		return cleaner.View{}, cleaner.ErrChanged
	}
	v := cleaner.View{SegmentBytes: int64(cfg.SegmentBytes), DeleteRetentionMs: cfg.DeleteRetentionMs}
	v.Policy = cleaner.Policy{MinDirtyRatio: cfg.MinCleanableDirtyRatio, MinLagMs: cfg.MinCompactionLagMs, MaxLagMs: cfg.MaxCompactionLagMs}
	l.mu.Lock()
	v.Files, v.Generation = l.segs.View(), l.segs.Generation()
	v.Cleaned, v.Decided = l.cleaned.Load(), min(l.LastStableOffset(), l.synced.Load())
	v.Copies = l.copies
	cutting := l.cutting != nil
	l.mu.Unlock()
	if cutting {
		return v, errCutting
	}
	if l.isKept() { // after Decided, which must not lie beyond the cut of a restore point
		return cleaner.View{}, cleaner.ErrChanged
	}
	v.KeepTombstones = l.KeepsTombstones() || l.Future() != nil // after Decided, so that it holds for all records below
	for _, s := range v.Files {
		seg := cleaner.Segment{BaseOffset: s.BaseOffset(), SizeBytes: s.Size(), FirstMs: -1, NewestMs: -1}
		if v.Policy.NeedsTimes() && seg.SizeBytes > 0 {
			var err error
			if seg.FirstMs, err = s.FirstTimestamp(); err == nil {
				seg.NewestMs, err = s.LargestTimestamp()
			}
			if err != nil {
				return v, err
			}
		}
		v.Segments = append(v.Segments, seg)
	}
	return v, nil
}

// LiveProducers implements cleaner.Log.
func (c compacted) LiveProducers() []int64 {
	var ids []int64
	for _, e := range c.l.Producers().All() {
		ids = append(ids, e.ProducerID)
	}
	return ids
}

// AbortedTxns implements cleaner.Log.
func (c compacted) AbortedTxns(from, upper int64) ([]index.AbortedTxn, error) {
	var out []index.AbortedTxn
	err := c.l.segs.Read(func(v segments.View) (err error) {
		out, err = v[v.Floor(from):].Aborted(from, upper, c.l.repairTxns)
		return err
	})
	return out, err
}

// CreateCleaned implements cleaner.Log.
func (c compacted) CreateCleaned(old []*segment.Segment) (*segment.Segment, error) {
	c.l.files.Lock()
	defer c.l.files.Unlock()
	if err := c.l.usable(); err != nil {
		return nil, err
	}
	// A compaction would drop tombstones and markers that missing records need, and merge segments across the gap, so that
	// their files could not be put back. And it would keep the deleted keys of an outdated segment.
	for _, g := range c.l.ranges.Load().Lacked() {
		if g.Kind != ranges.Damaged {
			return nil, fmt.Errorf("offsets %d to %d are missing or outdated in %s; %s", g.Start, g.End-1, c.l.dir.Path(), damageRemedy)
		}
	}
	return c.l.segs.CreateCleaned(old)
}

// Replace implements cleaner.Log. It holds l.files, so that meanwhile nobody truncates or
// deletes the log, and retention deletes no segment. Appends go on.
func (c compacted) Replace(v *cleaner.View, old []*segment.Segment, fresh *segment.Segment) error {
	l := c.l
	l.files.Lock()
	defer l.files.Unlock()
	stale, err := c.beforeReplace(v, old, fresh)
	if err == nil && stale {
		err = l.home.m.o.FS.SyncDir(l.dir.Path())
	}
	if err == nil && slices.ContainsFunc(old, func(s *segment.Segment) bool { return s.CleanedBytes() != 0 }) {
		s := l.summary(false)
		s.AllowCleaning(old)
		err = l.permit(s)
	}
	published := false
	if err == nil {
		published, err = l.segs.Replace(&l.mu, old, fresh)
		l.summarizeSoon()
	}
	if err == nil {
		return nil
	}
	if published {
		l.home.offline(err) // memory and disk disagree; a restart finds out what is there
		return err
	}
	return errors.Join(err, fresh.Remove())
}

// beforeReplace checks that the log still is what the cleaner has read. It also removes
// the producer snapshots that the new segment makes wrong, and reports whether there were
// any. Their removal must be on disk before the replacement is.
//
// A snapshot names the open transactions. A start that loads it reads the log from the
// snapshot's offset on, to find out how they ended. But if the cleaner has removed their
// markers since, the transactions would stay open for ever. So no snapshot may be older
// than the end of the new segment.
func (c compacted) beforeReplace(v *cleaner.View, old []*segment.Segment, fresh *segment.Segment) (stale bool, err error) {
	l := c.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usable() != nil || l.segs.Generation() != v.Generation || !l.segs.Holds(old) {
		return false, cleaner.ErrChanged
	}
	end, err := fresh.NextOffset()
	if err != nil {
		return false, err
	}
	l.noteEmptyBelow(end)
	if s := l.producers.atRoll; s != nil && s.Offset < end { // taken, and not written yet
		l.producers.atRoll, l.producers.sinceSnap = nil, snapshotBytes
	}
	return l.producers.RemoveSnapshotsBelow(end)
}

// SetCleaned implements cleaner.Log. The offset waits for the next regular checkpoint,
// because a checkpoint touches every busy log of the data directory. After a crash before
// that, the same part is only cleaned again.
func (c compacted) SetCleaned(v *cleaner.View, offset int64) {
	l := c.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.segs.Generation() == v.Generation && l.copies == v.Copies {
		l.cleaned.Store(offset)
		l.home.noteChanged(l.tp)
		l.home.checkpointWithin(l.home.m.o.CheckpointMs)
	}
}

// RollNow implements cleaner.Log.
func (c compacted) RollNow() error {
	l := c.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil || l.cutting != nil {
		return err
	}
	return l.storage(l.roll(l.end.Load()), "roll a segment")
}

// Fault implements cleaner.Log. Only an error of the operating system can be a fault of
// the disk. Any other error is a fault of the cleaner.
func (c compacted) Fault(err error) {
	var errno syscall.Errno
	if errors.As(err, &errno) {
		_ = c.l.storage(err, "compact the log")
	}
}
