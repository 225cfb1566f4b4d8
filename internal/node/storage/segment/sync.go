package segment

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Sync fsyncs the .log, the transaction index if it is dirty, and the other indexes if
// the segment is sealed. It covers at least what was written when it began. Do not retry
// it after an error; see package scheduler.
func (s *Segment) Sync() error {
	if s.deleted.Load() {
		return nil
	}
	s.mu.Lock()
	indexes := s.indexDirty && s.sealed.Load()
	s.mu.Unlock()
	if err := s.SyncRecords(); err != nil {
		return err
	}
	if s.sealed.Load() {
		s.Unreserve()
	}
	if indexes {
		return s.syncIndexes()
	}
	_, err := s.SyncAborted()
	return err
}

// SyncRecords is the part of Sync that fsyncs the .log. It opens nothing, and afterwards the
// cache may close the file.
func (s *Segment) SyncRecords() error {
	s.mu.Lock()
	h := s.pin
	s.pin = nil
	s.behind.Store(s.size.Load())
	s.mu.Unlock()
	if h == nil {
		return nil
	}
	defer h.Release()
	if err := s.syncLog(h); err != nil {
		if vfs.MayRepeatSync(err) && !s.deleted.Load() {
			s.mu.Lock()
			s.keepOpen(h)
			s.mu.Unlock()
		}
		return fmt.Errorf("sync %s: %w", s.FilePath(kindLog), err)
	}
	s.reserve(h)
	return nil
}

func (s *Segment) syncLog(h *filecache.Handle) error { return s.inTurn(h.Sync) }

// inTurn runs a call that waits for writes of the .log. Linux tells only one such call of a failure, and an append may
// fsync while Sync runs. So they take turns, and the error stays for all that follow.
func (s *Segment) inTurn(await func() error) error {
	s.logSync.Lock()
	defer s.logSync.Unlock()
	if s.syncErr != nil {
		return s.syncErr
	}
	err := await()
	if !vfs.MayRepeatSync(err) {
		s.syncErr = err
	}
	return err
}

// SyncInherited fsyncs the .log, although this process has not changed it.
func (s *Segment) SyncInherited() error {
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	if err := s.syncLog(h); err != nil {
		return vfs.Final(fmt.Errorf("sync %s: %w", s.FilePath(kindLog), err))
	}
	return nil
}

// Unsynced reports whether the .log has changed since the last Sync began.
func (s *Segment) Unsynced() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.pin != nil
}

// SyncAborted fsyncs the transaction index if it is dirty, and reports whether it had to.
//
// This index must be on disk before the recovery point or a producer snapshot passes the
// abort marker. Recovery can tell when an entry of the other indexes is missing. It
// cannot tell here, and read_committed consumers would see the aborted records.
func (s *Segment) SyncAborted() (synced bool, err error) {
	s.txnSync.Lock()
	defer s.txnSync.Unlock()
	s.mu.Lock()
	dirty := s.txnDirty
	s.txnDirty = false
	s.mu.Unlock()
	if !dirty || s.deleted.Load() {
		return false, nil
	}
	if err := s.txns.Sync(); err != nil {
		if s.deleted.Load() {
			return false, nil // the segment was deleted meanwhile
		}
		s.mu.Lock()
		s.txnDirty = true
		s.mu.Unlock()
		return false, fmt.Errorf("sync the transaction index of %s: %w", s.FilePath(kindLog), err)
	}
	return true, nil
}

// Settle makes durable what Recover kept. from is Recovered.Unproven.
//
// An fsync alone is not enough. The previous process may have ended because an fsync had
// failed. Linux then marks the pages that it could not write as clean: they can still be
// read, so Recover has found whole batches, but no fsync writes them any more. After a
// power cut they would be gone. So Settle writes these bytes again first. That makes the
// pages dirty, and the fsync has to bring them to the disk. Writing the same bytes to the
// same place does no harm if they were on disk already.
func (s *Segment) Settle(from int64) error {
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	if err := writeAgain(h, from, s.Size()); err != nil {
		return fmt.Errorf("write the end of %s again: %w", s.FilePath(kindLog), err)
	}
	if err := h.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", s.FilePath(kindLog), err)
	}
	s.mu.Lock()
	s.unpin()
	err = s.txns.WriteAgain()
	s.txnDirty = true
	s.mu.Unlock()
	if err != nil && !errors.Is(err, index.ErrCorrupt) { // a corrupt one is rebuilt from the log
		return fmt.Errorf("write the transaction index of %s again: %w", s.FilePath(kindLog), err)
	}
	if !s.sealed.Load() {
		// The other indexes of the active segment are checked or rebuilt at every start.
		_, err := s.SyncAborted()
		return err
	}
	return s.syncIndexes()
}

func writeAgain(h *filecache.Handle, from, to int64) error {
	buf := make([]byte, max(0, min(to-from, scanBytes)))
	for from < to {
		b := buf[:min(to-from, scanBytes)]
		if err := readFull(h, b, from); err != nil {
			return err
		}
		if _, err := h.WriteAt(b, from); err != nil {
			return err
		}
		from += int64(len(b))
	}
	return nil
}

func (s *Segment) syncIndexes() error {
	for _, sync := range []func() error{s.offsets.Sync, s.times.Sync, s.txns.Sync} {
		if err := sync(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			if s.deleted.Load() {
				return nil
			}
			return fmt.Errorf("sync indexes of %s: %w", s.FilePath(kindLog), err)
		}
	}
	s.mu.Lock()
	s.indexDirty, s.txnDirty = false, false
	s.mu.Unlock()
	return nil
}
