package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/epochcache"
	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	indexIntervalBytes = 4096
	// indexBytes limits an index file to the entries for 512 MiB of log. Kafka
	// preallocates 10 MiB, but its readers accept any size.
	indexBytes = 1 << 20
	// partitionMetadataFile holds the topic id (PartitionMetadataFile).
	partitionMetadataFile = "partition.metadata"
)

// store keeps the batches of the metadata log on disk. They arrive with their offsets and
// epochs set, and are stored byte for byte. The files are those of any partition.
//
// mu is held by everything that changes the log, and during its fsyncs too. Reading takes
// no lock.
type store struct {
	opts   Options
	logger *slog.Logger
	segs   *segments.List
	epochs *epochcache.Cache
	// committed is committedEndFile. Only the writer changes it.
	committed *durableMark

	mu    sync.Mutex
	mark  *durableMark
	start atomic.Int64
	end   atomic.Int64
	// cutting is true while a truncation has lowered end, and has not finished with the files.
	cutting bool
}

// errFinal marks an error after which a write must not be tried again, even if the disk
// was only full: a failed fsync.
var errFinal = errors.New("the metadata log must be opened again")

func final(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errFinal, err)
}

// openStore opens the log. Everything below recoveryPoint is known to be whole. From there
// on every batch is checked, and the log is cut behind the last good one. Offsets have no
// gaps here, so a hole is always damage. Everything is durable on return. A log that does
// not reach recoveryPoint begins there anew.
func openStore(o Options, dir string, recoveryPoint int64) (*store, error) {
	if err := writePartitionMetadata(o.FS, dir); err != nil {
		return nil, err
	}
	s := &store{opts: o, logger: o.Logger}
	var err error
	s.epochs, err = epochcache.New(o.FS, filepath.Join(dir, checkpoint.LeaderEpochFile))
	if errors.Is(err, checkpoint.ErrCorrupt) {
		s.logger.Warn("rebuilding the leader epoch checkpoint of the metadata log", "err", err)
		err = nil
	}
	if err != nil {
		return nil, errorf("%w", err)
	}
	cache, directory := filecache.New(o.FS, 0), segment.NewDirectory(dir)
	var opened segments.Opened
	s.segs, opened, err = segments.Open(func() segment.Options {
		return segment.Options{
			Cache: cache, Directory: directory, Logger: o.Logger,
			IndexIntervalBytes: indexIntervalBytes, IndexBytes: indexBytes, NowMs: o.NowMs(),
		}
	}, segments.Start{Offset: recoveryPoint, RecoveryPoint: recoveryPoint, Visit: s.epochs.Visit})
	if err != nil {
		return nil, errorf("open the metadata log: %w", err)
	}
	if opened.Lost {
		s.epochs.Clear()
	}
	s.start.Store(s.segs.View()[0].BaseOffset())
	s.end.Store(opened.End)
	if err := s.settle(); err != nil {
		return nil, errors.Join(errorf("open the metadata log: %w", err), s.Close(true))
	}
	return s, nil
}

// settle makes durable what recovery found.
func (s *store) settle() error {
	if err := s.segs.Settle(); err != nil {
		return err
	}
	if _, err := s.epochs.TruncateFromEnd(s.EndOffset()); err != nil {
		return err
	}
	s.epochs.TruncateFromStart(s.StartOffset())
	if err := s.epochs.Flush(); err != nil {
		return err
	}
	return s.Sync()
}

// setEpochs makes the leader epoch checkpoint say what the batches say. The file has no checksum, and may be lost.
func (s *store) setEpochs(epochs []epochcache.Entry) error {
	if slices.Equal(s.epochs.Entries(), epochs) {
		return nil
	}
	s.epochs.Clear()
	for _, e := range epochs {
		s.epochs.AssignNoFlush(e.Epoch, e.StartOffset)
	}
	if err := s.epochs.Flush(); err != nil && !vfs.IsFull(err) { // a full disk must not stop the start
		return errorf("%w", err)
	}
	return nil
}

func writePartitionMetadata(fsys vfs.FS, dir string) error {
	path := filepath.Join(dir, partitionMetadataFile)
	if _, err := fsys.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return checkpoint.WriteFile(fsys, path, []byte("version: 0\ntopic_id: "+types.MetadataTopicID.String()))
}

// StartOffset returns the first offset in the log.
func (s *store) StartOffset() int64 { return s.start.Load() }

// EndOffset returns the offset after the last record.
func (s *store) EndOffset() int64 { return s.end.Load() }

// SizeBytes returns the total size of the .log files.
func (s *store) SizeBytes() int64 { return s.segs.View().SizeBytes() }

// EndOffsetForEpoch returns the largest epoch that is not above epoch, and its end offset.
// It returns (-1, -1) if there is none.
func (s *store) EndOffsetForEpoch(epoch int32) (int32, int64) {
	return s.epochs.EndOffsetFor(epoch, s.EndOffset())
}

// Append writes whole batches at the end. They are durable after the next Sync. If an
// earlier attempt at the same append has written some of them, those are skipped.
func (s *store) Append(batches []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for b, err := range record.Batches(batches) {
		if err != nil || b.NextOffset() > s.EndOffset() {
			break
		}
		batches = batches[len(b):]
	}
	if err := s.noteEpochs(batches); err != nil {
		return err
	}
	limits := segments.Limits{Bytes: int64(s.opts.Config.SegmentBytes), AgeMs: s.opts.Config.SegmentMs, NowMs: s.opts.NowMs()}
	if limits.AgeMs <= 0 {
		limits.AgeMs = math.MaxInt64
	}
	for len(batches) > 0 {
		set, err := firstSet(batches, limits.Bytes)
		if err != nil {
			return err
		}
		full, err := s.segs.Full(&set, limits)
		if err == nil && full {
			_, err = s.segs.Roll(set.First)
		}
		if err == nil {
			err = s.segs.Append(&set)
		}
		if err != nil {
			return err
		}
		s.end.Store(set.Last + 1)
		batches = batches[len(set.Bytes):]
	}
	return nil
}

// firstSet returns as many of the batches as one segment can hold, and at least one.
func firstSet(batches []byte, segmentBytes int64) (segments.Set, error) {
	set := segments.Set{First: record.Batch(batches).BaseOffset()}
	n := 0
	for b, err := range record.Batches(batches) {
		if err != nil {
			return set, err
		}
		if n > 0 && int64(n+len(b)) > segmentBytes {
			break
		}
		n += len(b)
		set.Last, set.MaxTimestampMs = b.LastOffset(), max(set.MaxTimestampMs, b.MaxTimestamp())
	}
	set.Bytes = batches[:n]
	return set, nil
}

// noteEpochs writes the epoch file before the first batch of an epoch is written. If the
// batch is lost, the next start drops the entry.
func (s *store) noteEpochs(batches []byte) error {
	latest := s.epochs.LatestEpoch()
	var fresh []epochcache.Entry
	for b, err := range record.Batches(batches) {
		if err != nil {
			return err
		}
		if e := b.PartitionLeaderEpoch(); e > latest {
			fresh = append(fresh, epochcache.Entry{Epoch: e, StartOffset: b.BaseOffset()})
			latest = e
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	_, err := s.epochs.AssignAll(fresh)
	return err
}

// Sync fsyncs everything appended. After an error the log must be opened again, unless a
// file could not be opened (vfs.IsNotOpened). Then Sync may be called again.
func (s *store) Sync() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.syncLocked()
}

func (s *store) syncLocked() error {
	work := s.segs.TakeUnsynced()
	err := s.segs.Sync(work)
	if err != nil {
		s.segs.PutBack(work)
		return final(err)
	}
	s.mark.raise(s.EndOffset())
	return nil
}

// Read returns whole batches, starting with the one that holds offset. It returns at least
// one batch, and more while they fit maxBytes. At the end of the log it returns nothing.
func (s *store) Read(offset int64, maxBytes int) ([]byte, error) {
	end := s.EndOffset()
	if offset < s.StartOffset() || offset >= end {
		return nil, nil
	}
	var data []byte
	err := s.segs.Read(func(v segments.View) error {
		r, err := v.Read(&segments.Request{Offset: offset, Upper: end, MaxBytes: maxBytes, MinOneBatch: true})
		if err != nil || r.File == nil {
			return err
		}
		defer r.File.Release()
		data = make([]byte, r.Len)
		_, err = r.File.ReadAt(data, r.Pos)
		return err
	})
	return wholeBatches(data), err
}

// wholeBatches cuts a partial batch off the end.
func wholeBatches(data []byte) []byte {
	n := 0
	for b, err := range record.Batches(data) {
		if err != nil {
			break
		}
		n += len(b)
	}
	return data[:n]
}

// TruncateTo durably removes everything from offset on. After a shortage it may be called again.
func (s *store) TruncateTo(offset int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset < s.StartOffset() {
		return errorf("truncate to offset %d, the log starts at %d", offset, s.StartOffset())
	}
	if err := s.mark.lower(offset); err != nil {
		return err
	}
	if offset < s.EndOffset() || s.cutting {
		s.end.Store(offset)
		_, gone, err := s.segs.TruncateTo(offset) // raft truncates between batches only
		s.remove(gone)
		if s.cutting = err != nil; s.cutting {
			return err
		}
	}
	if _, err := s.epochs.TruncateFromEnd(offset); err != nil {
		return err
	}
	if err := s.epochs.Flush(); err != nil { // only if an earlier attempt could not write it
		return err
	}
	return s.syncLocked()
}

// ResetTo durably empties the log. The next batch starts at offset. After a shortage it may be
// called again.
func (s *store) ResetTo(offset int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.mark.lower(0); err != nil {
		return err
	}
	s.start.Store(offset)
	s.end.Store(offset)
	gone, err := s.segs.RestartAt(offset)
	if s.remove(gone); err != nil {
		return err
	}
	s.epochs.Clear()
	if err := s.epochs.Flush(); err != nil {
		return err
	}
	return s.syncLocked()
}

// DeleteBefore raises the start offset and removes the segments that lie wholly below it.
// The active segment stays.
func (s *store) DeleteBefore(offset int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset <= s.StartOffset() {
		return nil
	}
	s.start.Store(min(offset, s.EndOffset()))
	gone, err := s.segs.DropOldest(s.segs.View().Floor(offset))
	s.remove(gone)
	if err != nil {
		return err
	}
	s.epochs.TruncateFromStart(s.StartOffset())
	return errors.Join(s.epochs.Flush(), s.segs.Active().FlushIndexes())
}

// remove deletes the files of segments that left the log. A file that stays is removed by
// the next start.
func (s *store) remove(gone []*segment.Segment) {
	for _, seg := range gone {
		if err := seg.Remove(); err != nil {
			s.logger.Warn("a deleted metadata segment was not removed", "segment", seg.BaseOffset(), "err", err)
		}
	}
}

// Close makes everything durable and closes the files. After a failure (abandon), it only
// closes them.
func (s *store) Close(abandon bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.segs.Close()
	defer s.mark.close()
	defer s.committed.close()
	if abandon {
		return nil
	}
	if err := s.segs.Finish(); err != nil && !vfs.IsShortage(err) {
		return err
	}
	return s.syncLocked()
}
