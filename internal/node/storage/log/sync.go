package log

import (
	"cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Sync fsyncs all appended records in their segments, and raises DurableEndOffset to them, unless the log was truncated
// meanwhile. Log explains why.
//
// An error is final for the data directory, because the kernel may have dropped what it
// could not write. The exception is an fsync that never began (vfs.MayRepeatSync):
// then the next Sync does the work that this one did not finish.
func (l *Log) Sync() error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if l.gone.Load() {
		return nil
	}
	l.mu.Lock()
	upTo := l.mark()
	l.mu.Unlock()
	if err := l.fsync(); err != nil || l.gone.Load() {
		return err
	}
	if l.raiseDurable(upTo) {
		l.synced.Store(max(l.synced.Load(), upTo.end))
	}
	return nil
}

// mark is the end of a log at one moment.
type mark struct {
	generation         uint64
	end, appendedBytes int64
}

// mark returns the present end. The caller holds l.mu.
func (l *Log) mark() mark { return mark{l.segs.Generation(), l.end.Load(), l.appendedBytes.Load()} }

// raiseDurable notes that all below m is on disk. It returns false if the log was truncated
// since m.
func (l *Log) raiseDurable(m mark) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.generation != l.segs.Generation() {
		return false
	}
	l.durable.Store(max(l.durable.Load(), m.end))
	l.durableBytes.Store(max(l.durableBytes.Load(), m.appendedBytes))
	return true
}

// syncJournaled fsyncs the segments, so that the durable records need the journal no longer.
func (l *Log) syncJournaled() error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	durable := l.durable.Load()
	if err := l.fsync(); err != nil || l.gone.Load() {
		return l.home.synced(err, "sync the log of "+l.tp.String())
	}
	l.synced.Store(durable)
	return nil
}

// fsync makes durable what the log contained when it was called. If the log is closed or
// deleted meanwhile, files are missing, and that is no error. The caller holds l.syncMu.
func (l *Log) fsync() error {
	if l.syncErr != nil {
		return l.syncErr // another fsync would succeed without writing anything
	}
	l.mu.Lock()
	id, work := l.newID, l.segs.TakeUnsynced()
	l.newID = false
	l.mu.Unlock()
	err := l.syncAll(id, work)
	if vfs.IsNotOpened(err) {
		// Logs that wait for their fsync may hold all descriptors, so give ours back.
		err = cmp.Or(work.SyncRecords(), err)
		l.home.m.cache.CloseIdle()
	}
	if err == nil || l.gone.Load() {
		return nil
	}
	if !vfs.MayRepeatSync(err) {
		l.syncErr = err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.newID = l.newID || id
	l.segs.PutBack(work)
	return err
}

// syncAll fsyncs the topic id if id is set, the name of the partition directory, and the
// segments.
func (l *Log) syncAll(id bool, work segments.Unsynced) error {
	if id {
		// The fsync of the id usually commits the names too, so do it first.
		if err := logdir.SyncPartitionMetadata(l.home.m.o.FS, l.dir.Path()); err != nil {
			return err
		}
	}
	if err := l.home.syncNamesTo(l.made); err != nil {
		return err
	}
	return l.segs.Sync(work)
}

// onDurable tells the replica and the cleaner of an fsync.
func (l *Log) onDurable() {
	if l.gone.Load() {
		return
	}
	l.home.m.o.OnDurable(l)
	if l.rolled.Load() && l.synced.Load() >= l.segs.Active().BaseOffset() {
		l.rolled.Store(false)
		l.home.m.cleaner.Wake()
	}
}

// recoveryPoint returns the offset for the checkpoint file. That is synced, or
// the start of the first epoch that the epoch file lacks if that is lower. Recovery finds
// an epoch in the batches only if it reads them.
func (l *Log) recoveryPoint() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(l.synced.Load(), l.epochs.UnflushedFrom())
}

// prepareCheckpoint writes index entries that are only in memory, and producer snapshots:
// the one taken at the last roll, and a new one if much was appended since. They make a
// restart after a crash faster. Appends go on meanwhile. A failure is only logged, because
// recovery can rebuild both. It reports whether the next checkpoint owes a snapshot if the log is quiet until then.
func (l *Log) prepareCheckpoint() (owesSnapshot bool) {
	if l.usable() != nil {
		return false
	}
	if err := l.segs.Active().FlushIndexes(); err != nil {
		l.home.logger.Warn("index entries were not written", "partition", l.tp.String(), "error", err)
	}
	l.files.Lock()
	defer l.files.Unlock()
	l.mu.Lock()
	if l.cutting != nil || l.producers.partial {
		l.mu.Unlock()
		return false
	}
	quietBytes := quietSnapshotBytes(l.home.logCount.Load())
	due, inside := l.producers.dueSnapshots(quietBytes)
	owesSnapshot = l.producers.sinceSnap >= quietBytes
	l.mu.Unlock()
	if !l.store.HasRoom() && !l.gone.Load() {
		l.writeSummary(false)
	}
	if len(due) == 0 || l.gone.Load() {
		return owesSnapshot
	}
	// A start that loads a snapshot does not read the markers below its offset again. So
	// the transaction indexes must be on disk first.
	err := l.home.synced(l.segs.SyncAborted(), "transaction index of "+l.tp.String())
	for i := 0; i < len(due) && err == nil; i++ {
		err = due[i].Write()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.home.logger.Warn("no producer snapshot; a restart after a crash replays more of the log",
			"partition", l.tp.String(), "error", err)
		l.producers.sinceSnap = max(l.producers.sinceSnap, snapshotBytes) // the next checkpoint tries again
		return false
	}
	l.producers.written(due, inside)
	hasAborts := l.segs.Active().AbortedSum(l.end.Load()).Count > 0
	if hasAborts || l.appendedBytes.Load()-l.summarizedBytes >= summaryBytes {
		l.summarizeSoon() // a check of the transaction index can then begin at the new snapshot
	}
	return owesSnapshot
}

// close fsyncs the log, writes what a clean start relies on, and closes the files. After
// an error the data directory must not be marked as cleanly closed.
func (l *Log) close() error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.files.Lock()
	defer l.files.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone.Load() {
		return nil
	}
	l.gone.Store(true)
	defer l.segs.Close()
	if err := l.home.err(); err != nil {
		return err
	}
	if l.cutting != nil {
		return errCutting
	}
	if err := l.segs.Finish(); err != nil {
		return err
	}
	if err := l.epochs.FlushBelow(l.end.Load()); err != nil {
		return err
	}
	if err := l.syncAll(l.newID, l.segs.TakeUnsynced()); err != nil {
		return err
	}
	l.segs.Active().Unreserve()
	// The other indexes and the snapshot are not fsynced. The next start checks them and
	// can rebuild them, while a thousand idle partitions would need thousands of fsyncs.
	if !l.producers.partial {
		if _, _, err := l.producers.TakeSnapshot(); err != nil && !vfs.IsShortage(err) {
			return err
		}
	}
	l.writeSummary(true)
	l.durable.Store(l.end.Load())
	l.synced.Store(l.end.Load())
	return nil
}

// abandon closes the files and writes nothing. It is for partitions that are deleted, and
// for data directories that are offline.
func (l *Log) abandon() {
	l.files.Lock()
	defer l.files.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone.Store(true)
	l.segs.Close()
}
