package epochcache

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Undefined is the epoch and offset that EndOffsetFor returns when it has no answer
// (UNDEFINED_EPOCH, UNDEFINED_EPOCH_OFFSET in Kafka).
const Undefined = -1

// Entry is a leader epoch and the offset at which it began.
type Entry = checkpoint.EpochEntry

// Cache holds the epochs of one partition in memory and in a file.
type Cache struct {
	fs   vfs.FS
	path string

	// writing is held while the file is written, so that an older list cannot overwrite a
	// newer one. Take it before mu.
	writing sync.Mutex

	mu      sync.RWMutex
	entries list
	dirty   bool   // memory differs from the file
	version uint64 // counts the changes of entries
	// newFrom is the lowest start offset among the entries of AssignNoFlush that are not
	// in the file, or math.MaxInt64 if the file has them all.
	newFrom int64
}

// New reads the cache from path, the partition's leader-epoch-checkpoint. A missing or
// empty file gives an empty cache.
//
// If the file is corrupt, New returns an empty cache and an error that is
// checkpoint.ErrCorrupt. The caller reports it and assigns the epochs again from the log.
// With any other error there is no cache.
func New(fs vfs.FS, path string) (*Cache, error) {
	c := &Cache{fs: fs, path: path, newFrom: math.MaxInt64}
	entries, err := checkpoint.ReadLeaderEpochs(fs, path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		c.dirty = true
		return c, err
	}
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		c.entries.assign(e)
	}
	c.dirty = len(c.entries) != len(entries)
	return c, nil
}

// AssignAll records where epochs begin, in order, and returns when the file has the
// entries. If an epoch is already the latest, it keeps the lower of the two offsets. Older
// entries that contradict a new one are removed. changed reports whether the list is
// different.
//
// After an error the entries are in memory but perhaps not in the file. Do not acknowledge
// anything that depends on them.
func (c *Cache) AssignAll(entries []Entry) (changed bool, err error) {
	for _, e := range entries {
		if e.Epoch < 0 || e.StartOffset < 0 {
			return false, fmt.Errorf("leader epoch %d at offset %d: neither may be negative", e.Epoch, e.StartOffset)
		}
	}
	if !c.wouldChange(entries) {
		return false, nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		changed = c.entries.assign(e) || changed
	}
	if !changed {
		return false, nil
	}
	c.changed()
	return true, c.writeLocked()
}

// AssignNoFlush is like AssignAll for one epoch, but does not write the file. That is safe while the
// recovery point is not above startOffset: after a crash, recovery finds the epoch in the
// batches. Call FlushBelow before the recovery point passes startOffset.
func (c *Cache) AssignNoFlush(epoch int32, startOffset int64) (changed bool) {
	if epoch < 0 || startOffset < 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	changed = c.entries.assign(Entry{Epoch: epoch, StartOffset: startOffset})
	if changed {
		c.changed()
		c.newFrom = min(c.newFrom, startOffset)
	}
	return changed
}

// Visit is like AssignNoFlush, for recovery: it gets the epoch and base offset of each
// batch in turn, and notes the epochs that are new.
func (c *Cache) Visit(b record.Batch) {
	if e := b.PartitionLeaderEpoch(); e > c.LatestEpoch() {
		c.AssignNoFlush(e, b.BaseOffset())
	}
}

// changed records that the entries differ from the file. The caller holds c.mu.
func (c *Cache) changed() {
	c.dirty = true
	c.version++
}

// wouldChange lets the common case, an append within the current epoch, pass without the
// write lock.
func (c *Cache) wouldChange(entries []Entry) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, e := range entries {
		if c.entries.needs(e) {
			return true
		}
	}
	return false
}

// TruncateFromEnd removes the entries that begin at or after endOffset. If there were
// any, it writes the file before it returns.
//
// The write must not wait. The log may soon grow past endOffset again, with records of an
// older epoch. After a crash, the removed entry would come back from the file and claim
// those records for the wrong epoch.
//
// After an error the memory is right and the file is not. Append nothing until Flush
// succeeds.
func (c *Cache) TruncateFromEnd(endOffset int64) (changed bool, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.entries.truncateFromEnd(endOffset) {
		return false, nil
	}
	c.changed()
	return true, c.writeLocked()
}

// TruncateFromEndNoFlush is like TruncateFromEnd, but leaves the file to Flush. Append nothing
// before that.
func (c *Cache) TruncateFromEndNoFlush(endOffset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries.truncateFromEnd(endOffset) {
		c.changed()
	}
}

// TruncateFromStart removes the epochs that ended before startOffset. The epoch that
// covers startOffset stays and now begins there. The file is written with the next Flush
// or AssignAll; if a crash comes first, the cache is truncated again after loading.
func (c *Cache) TruncateFromStart(startOffset int64) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if changed = c.entries.truncateFromStart(startOffset); changed {
		c.changed()
	}
	return changed
}

// Clear removes all entries. The file is written with the next Flush or AssignAll.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) > 0 {
		c.changed()
	}
	c.entries = nil
}

// Flush writes the file if it differs from memory.
func (c *Cache) Flush() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.dirty {
		return nil
	}
	return c.writeLocked()
}

// FlushBelow writes the file if it lacks an entry of AssignNoFlush that begins below
// offset. Readers and AssignNoFlush do not wait for the disk.
func (c *Cache) FlushBelow(offset int64) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.RLock()
	entries, path, version, due := slices.Clone(c.entries), c.path, c.version, c.newFrom < offset
	c.mu.RUnlock()
	if !due {
		return nil
	}
	if err := checkpoint.WriteLeaderEpochs(c.fs, path, entries); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.version == version {
		c.dirty, c.newFrom = false, math.MaxInt64
	}
	return nil
}

// Dirty reports whether memory differs from the file. Right after New, the file's entries contradict each other then.
func (c *Cache) Dirty() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.dirty
}

// UnflushedFrom returns the lowest start offset of an AssignNoFlush entry that the file
// lacks, or math.MaxInt64 if there is none.
func (c *Cache) UnflushedFrom() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.newFrom
}

func (c *Cache) writeLocked() error {
	if err := checkpoint.WriteLeaderEpochs(c.fs, c.path, c.entries); err != nil {
		return err
	}
	c.dirty, c.newFrom = false, math.MaxInt64
	return nil
}

// EndOffsetFor answers OffsetForLeaderEpoch (KIP-279). It returns the largest known epoch
// that is not above epoch, and the offset where the next one begins, or logEnd if there
// is no next one. If all known epochs are higher, it returns epoch itself and the start
// of the first one. If all are lower, or epoch is -1, it returns Undefined.
func (c *Cache) EndOffsetFor(epoch int32, logEnd int64) (int32, int64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.entries.endOffsetFor(epoch, logEnd)
}

// EpochForOffset returns the epoch that wrote offset. It returns false if the first entry
// begins after offset, or there is none.
func (c *Cache) EpochForOffset(offset int64) (int32, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.entries.epochForOffset(offset)
}

// Latest returns the newest entry.
func (c *Cache) Latest() (Entry, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.entries.latest()
}

// LatestEpoch returns the newest epoch, or Undefined.
func (c *Cache) LatestEpoch() int32 {
	if e, ok := c.Latest(); ok {
		return e.Epoch
	}
	return Undefined
}

// Entries returns a copy of all entries, oldest first.
func (c *Cache) Entries() []Entry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return append([]Entry(nil), c.entries...)
}
