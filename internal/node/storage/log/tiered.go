package log

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// This file has what a log keeps about its tiered part. The file "tiered" is written before anything relies on it, and
// its claim is lowered before a truncation can make it false. While it exists, a start does not raise the log start
// to the first segment. That would let the leader delete the slices below it.

// tieredFile is the name of the file with a tier.Local, in a partition directory.
const tieredFile = "tiered"

// ErrBehindBucket means that a log has not fsynced the last batch of a manifest, or has another one in its place.
var ErrBehindBucket = errors.New("the log does not have the last batch of the manifest yet")

// LocalStartOffset returns the first offset that Read serves. The records from the log start to here are only in the
// bucket.
func (l *Log) LocalStartOffset() int64 { return l.local.Load() }

// Tiered returns what the log knows of the bucket, without epochs and producers. It is zero if that is nothing.
func (l *Log) Tiered() tier.Local {
	if t := l.tiered.Load(); t != nil {
		return *t
	}
	return tier.Local{}
}

// NoteTiered records that the bucket has the log below t.End, so that local retention may delete those segments. t must
// come from a counted manifest that agrees with the log.
func (l *Log) NoteTiered(t tier.Local) error {
	l.cutMu.Lock() // no truncation may come between the comparison and the file
	defer l.cutMu.Unlock()
	has, err := l.HasBatch(t.Last)
	if err != nil {
		return err
	}
	t.LogStart = l.start.Load()
	if t.End() > t.LogStart && (!has || t.End() > l.durable.Load() || l.pointAhead.Load()) {
		return ErrBehindBucket
	}
	old := l.Tiered()
	if t.End() < old.End() {
		return ErrBehindBucket
	}
	t.RestartedAt = old.RestartedAt
	return l.saveTiered(&t)
}

// saveTiered writes the file, and then lets retention see it. The caller holds l.cutMu.
func (l *Log) saveTiered(t *tier.Local) error {
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.writeTiered(t); err != nil {
		return err
	}
	l.tiered.Store(summaryOf(t))
	return nil
}

// writeTiered refuses what belongs to another id than the topic has now. The caller holds l.files.
func (l *Log) writeTiered(t *tier.Local) error {
	if err := l.usable(); err != nil {
		return err
	}
	if t.ID != l.cfg.Load().RemoteLogID {
		return kerrors.New(kerrors.KafkaStorageError, "the tiering of %s has been turned off", l.tp)
	}
	return l.storage(checkpoint.WriteFile(l.home.m.o.FS, l.tieredPath(), t.Encode()), "note the tiered part")
}

func (l *Log) tieredPath() string { return filepath.Join(l.dir.Path(), tieredFile) }

// summaryOf leaves out what is large, and is needed only at a start or a truncation.
func summaryOf(t *tier.Local) *tier.Local {
	summary := *t
	summary.Epochs = nil
	summary.Producers = nil
	return &summary
}

// readTiered returns nil if there is no file. A damaged one gives a value without id and last batch: the log keeps its
// start, and deletes nothing until it has seen a manifest again.
func (l *Log) readTiered() (*tier.Local, error) {
	b, err := checkpoint.ReadFile(l.home.m.o.FS, l.tieredPath(), tier.MaxObjectBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var t *tier.Local
	if err == nil {
		t, err = tier.DecodeLocal(b)
	}
	if errors.Is(err, tier.ErrDamaged) || errors.Is(err, checkpoint.ErrCorrupt) {
		l.home.logger.Warn("the note of a log's tiered part is damaged; it is read from the bucket again", "file", l.tieredPath(), "error", err)
		return &tier.Local{}, nil
	}
	return t, err
}

// startsOf returns both starts of a log that is being opened. t may be nil. savedStart is that of the checkpoint.
func startsOf(t *tier.Local, savedStart, firstSegment int64) (start, local int64) {
	if t == nil {
		start = max(savedStart, firstSegment)
		return start, start
	}
	start = max(savedStart, t.LogStart)
	local = max(start, t.RestartedAt, firstSegment)
	if t.End() > 0 && t.End() < local { // segments went that the bucket lacks, so the log start had passed them
		return local, local
	}
	return start, local
}

// loadTiered gives a log that is being opened the epochs of its tiered part. onDisk are the entries of the epoch file.
func (l *Log) loadTiered(t *tier.Local, onDisk []checkpoint.EpochEntry) error {
	l.tiered.Store(summaryOf(t))
	local := l.local.Load()
	older := tier.EpochsBelow(t.Epochs, local)
	if len(older) == 0 {
		older = tier.EpochsBelow(tierEpochs(onDisk), local)
	}
	own := l.epochs.Entries()
	l.epochs.replace(older)
	for _, e := range own {
		if e.Epoch > l.epochs.LatestEpoch() && e.StartOffset < l.end.Load() {
			l.epochs.AssignNoFlush(e.Epoch, e.StartOffset)
		}
	}
	l.epochs.TruncateFromStart(l.start.Load())
	l.epochs.latest = l.epochs.LatestEpoch()
	l.epochs.behind = !slices.Equal(onDisk, l.epochs.Entries())
	return l.lowerTiered(l.end.Load()) // the disk may have lost records
}

// lowerTiered takes back the claim of the file, if the log is about to end at offset and that lies below the tiered
// end. The caller holds l.files, or is opening the log.
func (l *Log) lowerTiered(offset int64) error {
	old := l.tiered.Load()
	if old == nil || offset >= max(old.End(), old.RestartedAt, old.LogStart) {
		return nil
	}
	t := &tier.Local{ID: old.ID, LogStart: min(l.start.Load(), offset), RestartedAt: min(old.RestartedAt, offset)}
	if err := checkpoint.WriteFile(l.home.m.o.FS, l.tieredPath(), t.Encode()); err != nil {
		return err
	}
	l.tiered.Store(t)
	return nil
}

// tieredProducers are the producers of a log at the end of its tiered part.
type tieredProducers struct {
	end     int64
	entries []producerstate.Entry
}

// producersOf returns none for nil.
func producersOf(t *tier.Local) (tieredProducers, error) {
	if t == nil || len(t.Producers) == 0 {
		return tieredProducers{}, nil
	}
	entries, err := producerstate.DecodeSnapshot(t.Producers)
	return tieredProducers{end: t.End(), entries: entries}, err
}

// reloadProducers reads the producers again after a truncation. The caller holds l.files and l.mu.
func (l *Log) reloadProducers(end int64) (err error) {
	var t *tier.Local
	if l.tiered.Load() != nil {
		if t, err = l.readTiered(); err != nil {
			return err
		}
	}
	older, err := producersOf(t)
	if err != nil {
		return err
	}
	return l.producers.reload(l.local.Load(), end, l.home.m.o.Now(), older)
}

// ContinueFromBucket removes all local records. The log goes on at t.End, with the epochs and producers of t, and the
// bucket has the records before that. t must come from a counted manifest. Errors are as for TruncateTo.
//
// The file decides: a start that finds it begins the log at t.End, whatever older segments there are. So the records
// from there on must be gone before it is written.
func (l *Log) ContinueFromBucket(t tier.Local) error {
	if t.LogStart >= t.End() {
		return l.TruncateFullyAndStartAt(t.LogStart)
	}
	older, err := producersOf(&t)
	if err != nil {
		return kerrors.Wrap(kerrors.KafkaStorageError, err, "the producers of %s in the bucket", l.tp)
	}
	if l.end.Load() > t.End() {
		if err := l.TruncateTo(t.End()); err != nil {
			return err
		}
	}
	t.RestartedAt = t.End()
	t.LogStart = min(max(t.LogStart, l.start.Load()), t.End())
	var refused error
	err = l.cut(func() error {
		if refused = l.writeTiered(&t); refused != nil {
			return nil // nothing has changed, and the error has been dealt with
		}
		if err := l.beginRestart(unfinishedCut{end: t.End(), tieredOffsets: t.End() - t.LogStart, producers: older.entries}); err != nil {
			return err
		}
		l.tiered.Store(summaryOf(&t))
		l.epochs.replace(t.Epochs)
		l.epochs.TruncateFromStart(t.LogStart)
		return nil
	})
	return cmp.Or(refused, err)
}

// KeepTiered is told the topic's remote.log.id, which is "" if it has none. If the log's tiered part belongs to another
// id, tiering has been turned off, and the log start rises to the local start. Call it only with current metadata.
func (l *Log) KeepTiered(id string) error {
	t := l.tiered.Load()
	if t == nil || id != "" && (t.ID == id || t.ID == "") {
		return nil
	}
	err := l.changeFiles(func() error {
		if _, err := l.raiseStart(l.local.Load()); err != nil {
			return err
		}
		return l.forgetTiered()
	})
	l.home.checkpointWithin(startDelayMs)
	return l.storage(err, "turn off the tiering")
}

// forgetTiered removes the file of a log whose two starts are the same. The caller holds l.files.
func (l *Log) forgetTiered() error {
	if l.tiered.Swap(nil) == nil {
		return nil
	}
	if err := l.home.m.o.FS.Remove(l.tieredPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return l.segs.SyncNames()
}

// copyTieredTo gives the file to the copy of a move, before that takes the log's place.
func (l *Log) copyTieredTo(future *Log) error {
	if l.tiered.Load() == nil {
		return nil
	}
	t, err := l.readTiered()
	if err != nil || t == nil {
		return l.storage(err, "read the note of the tiered part")
	}
	err = checkpoint.WriteFile(l.home.m.o.FS, future.tieredPath(), t.Encode())
	return future.storage(err, "note the tiered part")
}

func tierEpochs(entries []checkpoint.EpochEntry) []tier.Epoch {
	epochs := make([]tier.Epoch, len(entries))
	for i, e := range entries {
		epochs[i] = tier.Epoch(e)
	}
	return epochs
}
