package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// File name suffixes (LogFileUtils.java).
const (
	LogSuffix       = ".log"
	IndexSuffix     = ".index"
	TimeIndexSuffix = ".timeindex"
	TxnIndexSuffix  = ".txnindex"
	DeletedSuffix   = ".deleted"
	CleanedSuffix   = ".cleaned"
	SwapSuffix      = ".swap"
)

// The files of a segment; filecache.Namer gets these numbers as kind.
const (
	kindLog uint8 = iota
	kindIndex
	kindTime
	kindTxn
)

var suffixes = [...]string{LogSuffix, IndexSuffix, TimeIndexSuffix, TxnIndexSuffix}

// IsFile reports whether suffix belongs to one of a segment's own files.
func IsFile(suffix string) bool { return slices.Contains(suffixes[:], suffix) }

// ErrCorrupt marks bytes of a .log that cannot be batches.
var ErrCorrupt = errors.New("corrupt segment")

// FileName returns the name of a segment's file: the base offset in 20 digits, and the
// suffix.
func FileName(base int64, suffix string) string {
	s := strconv.FormatInt(base, 10)
	return strings.Repeat("0", max(0, 20-len(s))) + s + suffix
}

// ParseName splits a file name into base offset and suffix. ok is false if the file does
// not belong to a segment.
func ParseName(name string) (base int64, suffix string, ok bool) {
	num, rest, found := strings.Cut(name, ".")
	if !found || len(num) != 20 {
		return 0, "", false
	}
	base, err := strconv.ParseInt(num, 10, 64)
	if err != nil || base < 0 {
		return 0, "", false
	}
	return base, "." + rest, true
}

// Directory holds the path of the partition directory. The directory may be renamed while
// segments use it.
type Directory struct{ path atomic.Pointer[string] }

// NewDirectory returns a Directory for the directory at path.
func NewDirectory(path string) *Directory {
	f := &Directory{}
	f.Set(path)
	return f
}

// Path returns the current path.
func (f *Directory) Path() string { return *f.path.Load() }

// Set stores the new path after a rename.
func (f *Directory) Set(path string) { f.path.Store(&path) }

// Options configure a segment.
type Options struct {
	Cache     *filecache.Cache
	Directory *Directory
	Logger    *slog.Logger
	// IndexIntervalBytes and IndexBytes are index.interval.bytes and
	// segment.index.bytes.
	IndexIntervalBytes int
	IndexBytes         int
	// JitterMs is subtracted from segment.ms for this segment, so that not all logs roll
	// at once.
	JitterMs int64
	// NowMs is the time at which the segment is created or opened.
	NowMs int64
	// NoFiles is set if the partition directory has no file of this segment, so that
	// Create need not look for one.
	NoFiles bool
	// HoldAfterBytes is how much a segment must have grown from one fsync to the next before Hold keeps
	// anything in memory. It spares quiet partitions the buffer and the reserved disk space.
	HoldAfterBytes int64
	// Suffix follows the names of the files that Create makes: CleanedSuffix, or nothing.
	Suffix string
}

// Segment is one segment. It is safe for concurrent use, with the exceptions in the
// package comment.
type Segment struct {
	base      int64
	directory *Directory
	cache     *filecache.Cache
	logger    *slog.Logger
	interval  int64
	jitterMs  int64
	holdAfter int64

	size    atomic.Int64
	behind  atomic.Int64 // what lies before it is on its way to the disk; only a hint
	ready   atomic.Bool  // indexes loaded
	deleted atomic.Bool  // renamed to .deleted, or removed
	sealed  atomic.Bool  // rolled: nothing is appended any more
	damaged atomic.Bool  // a read has found bytes that are no right batch

	unverified   verification
	cleanedBytes atomic.Int64 // see outdated.go

	naming sync.RWMutex // held for reading while a file is opened, so that nobody renames it
	suffix string       // follows the names of all files; guarded by naming
	// mixed takes the place of suffix after a Rename that has failed. It has the suffix of each kind of file.
	mixed *[len(suffixes)]string

	log     filecache.Slot
	mu      sync.RWMutex
	offsets index.Offset
	times   index.Time
	txns    index.Txn
	aborted abortedState

	createdMs int64
	firstTs   int64 // largest timestamp of the first batch, or noFirst if not read yet
	maxTs     index.TimeEntry
	maxKnown  bool
	// timesUnproven is set while a crash may have cost the time index an entry with a larger timestamp than maxTs. A new
	// entry would hide that for good, so none is made.
	timesUnproven bool
	next          int64 // offset after the last batch; valid once ready is set
	last          LastBatch
	sinceEntry    int64 // bytes appended since the last index entry
	torn          bool  // a failed write may have left bytes after size
	pin           *filecache.Handle
	indexDirty    bool       // the indexes of a sealed segment need an fsync
	txnDirty      bool       // the transaction index needs an fsync
	txnSync       sync.Mutex // held during SyncAborted, so that a second caller waits for the fsync
	recent        []boundary
	recentAt      int

	logSync sync.Mutex // held during inTurn
	syncErr error      // of the first fsync of the .log that failed; guarded by logSync

	aheadMu sync.Mutex // a leaf
	ahead   reservation
}

// boundary is the position of a batch that starts at offset.
type boundary struct{ offset, pos int64 }

const (
	recentLen = 32
	noFirst   = math.MinInt64
)

func newSegment(base int64, o Options) *Segment {
	s := &Segment{
		base: base, directory: o.Directory, cache: o.Cache, logger: o.Logger,
		interval: int64(o.IndexIntervalBytes), jitterMs: o.JitterMs, holdAfter: o.HoldAfterBytes, createdMs: o.NowMs,
		firstTs: noFirst, maxTs: index.TimeEntry{TimestampMs: -1, Offset: base}, suffix: o.Suffix,
	}
	s.log.Init(o.Cache, s, kindLog)
	s.offsets.Init(o.Cache, s, kindIndex, base, o.IndexBytes)
	s.times.Init(o.Cache, s, kindTime, base, o.IndexBytes)
	s.txns.Init(o.Cache, s, kindTxn, base)
	return s
}

// Create creates an empty segment. Only the .log file is made at first. An index gets its
// file with its first entries, or when a segment with records is sealed or trimmed. Kafka
// creates all files at once, but accepts missing indexes and rebuilds them (LogLoader,
// LogSegment.sanityCheck).
//
// On error nothing is left behind. The caller fsyncs the partition directory.
func Create(base int64, o Options) (*Segment, error) {
	s := newSegment(base, o)
	if err := s.create(o.NoFiles); err != nil {
		s.closeSlots()
		return nil, fmt.Errorf("create segment %s: %w", s.FilePath(kindLog), errors.Join(err, s.removeFiles()))
	}
	return s, nil
}

func (s *Segment) create(noFiles bool) error {
	h, err := s.log.Acquire(true)
	if err != nil {
		return err
	}
	defer h.Release()
	if !noFiles {
		if err := s.clear(h); err != nil {
			return err
		}
	}
	s.offsets.Create()
	s.times.Create()
	s.txns.Create()
	s.maxKnown, s.next = true, s.base
	s.ready.Store(true)
	return nil
}

// clear removes what an older segment with the same base offset has left.
func (s *Segment) clear(log *filecache.Handle) error {
	if err := log.Truncate(0); err != nil {
		return err
	}
	for _, kind := range []uint8{kindIndex, kindTime, kindTxn} {
		if err := s.cache.FS().Remove(s.FilePath(kind)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Open returns an existing segment with sizeBytes of whole batches. It reads nothing.
func Open(base, sizeBytes int64, sealed bool, o Options) *Segment {
	s := newSegment(base, o)
	s.size.Store(sizeBytes)
	s.behind.Store(sizeBytes)
	s.ahead.synced = sizeBytes
	s.sealed.Store(sealed)
	return s
}

// BaseOffset returns the offset in the segment's file names.
func (s *Segment) BaseOffset() int64 { return s.base }

// Size returns the number of bytes of whole batches in the .log.
func (s *Segment) Size() int64 { return s.size.Load() }

// Fits reports whether the indexes can store offset, which must be within 2^31 of the
// base.
func (s *Segment) Fits(offset int64) bool { return offset >= s.base && offset-s.base <= math.MaxInt32 }

// IndexFull reports whether an index has no room for another entry.
func (s *Segment) IndexFull() bool {
	if !s.ready.Load() && s.ensure() != nil {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.offsets.Full() || s.times.Full()
}

// WaitedForRollMs returns the age to compare with segment.ms: the time from the first
// batch's timestamp to that of the next batch. If the first batch has no timestamp, it is
// the time since the segment was created (LogSegment.timeWaitedForRoll). Unlike in Kafka, that
// also holds if the first batch is from the future and the next one is not as late, because
// one such record would keep the segment active until it is full.
func (s *Segment) WaitedForRollMs(nowMs, messageTs int64) (int64, error) {
	first, err := s.FirstTimestamp()
	if err != nil {
		return 0, err
	}
	if first >= 0 && first <= max(nowMs, messageTs) {
		return messageTs - first, nil
	}
	return nowMs - s.createdMs, nil
}

// JitterMs returns how much segment.ms is shortened for this segment.
func (s *Segment) JitterMs() int64 { return s.jitterMs }

// FirstTimestamp returns the largest timestamp of the first batch, or -1 if there is none.
func (s *Segment) FirstTimestamp() (int64, error) {
	s.mu.RLock()
	ts := s.firstTs
	s.mu.RUnlock()
	if ts != noFirst || s.Size() == 0 {
		return max(ts, -1), nil
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return 0, err
	}
	defer h.Release()
	w := newWalker(h, s.Size())
	defer w.close()
	b, err := w.header(0)
	if err != nil {
		return 0, s.corrupt(0, err)
	}
	s.mu.Lock()
	s.firstTs = b.MaxTimestamp()
	s.mu.Unlock()
	return b.MaxTimestamp(), nil
}

func (s *Segment) corrupt(pos int64, err error) error {
	if errors.Is(err, errNotBatch) {
		s.damaged.Store(true)
		return fmt.Errorf("%w: %s at position %d: %w", ErrCorrupt, s.FilePath(kindLog), pos, err)
	}
	return err
}

// Seal finishes a segment that is rolled. It adds the last time index entry, writes the
// indexes and trims their files; the next Sync fsyncs them. If an index cannot be written
// for lack of space, it stays short and is rebuilt at its next use.
func (s *Segment) Seal() error {
	if err := s.trim(true); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sealed.Store(true)
	s.indexDirty = s.ready.Load()
	s.recent = nil
	return nil
}

// Trim leaves the indexes as Kafka does at shutdown. It is for a segment that is closed
// and will be appended to after the restart. Unlike Seal, it does not make Sync fsync the
// indexes. A segment without records gets none.
func (s *Segment) Trim() error { return s.trim(s.Size() > 0) }

func (s *Segment) trim(must bool) error {
	if !s.ready.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.sealLocked(must)
	if vfs.IsShortage(err) || errors.Is(err, ErrCorrupt) {
		return nil // the indexes are checked when they are loaded, and a damaged batch must not stop a roll or a clean stop
	}
	return err
}

// sealLocked writes and trims the indexes. With must, it creates them even if they are
// empty. The caller holds s.mu.
func (s *Segment) sealLocked(must bool) error {
	if err := s.maxLocked(); err != nil {
		return err
	}
	if s.maxTs.TimestampMs >= 0 {
		if err := s.times.Append(s.maxTs, true); err != nil {
			return err
		}
	}
	if err := s.offsets.Seal(must); err != nil {
		return err
	}
	return s.times.Seal(must)
}

// FlushIndexes writes the index entries that are only in memory, so that a restart after
// a kill finds them. It does not fsync.
func (s *Segment) FlushIndexes() error {
	if !s.ready.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.deleted.Load() {
		return nil
	}
	if err := s.offsets.Flush(); err != nil {
		return err
	}
	return s.times.Flush()
}

// Close closes the files for good. It writes nothing; call Seal or Trim first.
func (s *Segment) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unpin()
	s.closeSlots()
}

// unpin lets the file be closed. The caller holds s.mu.
func (s *Segment) unpin() {
	if p := s.pin; p != nil {
		s.pin = nil
		p.Release()
	}
}

func (s *Segment) closeSlots() {
	s.log.Close()
	s.offsets.Close()
	s.times.Close()
	s.txns.Close()
}
