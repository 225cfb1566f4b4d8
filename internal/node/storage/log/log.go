package log

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// none marks an offset that is not there.
const none int64 = -1

// Log is the log of one partition. The records are in a segments.List; Log adds what only a
// partition has: producers and their transactions, leader epochs, the high watermark, the
// durable end and retention. It is safe for concurrent use.
//
// # Offsets
//
// Whenever nobody holds mu, these orders are true:
//
//	start <= last stable offset <= hw <= end
//	start <= durable <= end
//	synced <= durable
//	start <= local <= hw
//
// The offsets mean:
//
//   - start: the log start offset, the first offset that may be read. Retention and
//     DeleteRecords raise it.
//   - local: the first offset that the segments serve. It equals start, unless the records in
//     between are only in tiered storage (tiered.go).
//   - end: the log end offset, which the next record gets. An append stores it last, when
//     the segment has the bytes and the producer state is up to date. So whatever lies
//     below end can be read in whole batches.
//   - durable: every record below it has been fsynced, in its segment or in the journal
//     (see package scheduler). Raising start past it raises it too. A truncation lowers it.
//   - synced: every record below it has been fsynced in its segment. The recovery point and
//     the cleaner rely on that.
//   - hw: the high watermark. Records below it are committed and visible to consumers.
//     The replica package decides it. With strict durability it waits for the fsync and
//     never passes durable. Otherwise it may, and a power cut can lose committed records
//     here: AckedNotDurableBytes counts them.
//   - unstable: the first offset of the oldest undecided transaction. A transaction is
//     undecided while it is open, and until its marker is committed. The last stable
//     offset is unstable or hw, whichever is lower.
//
// # Locks
//
// There are four. Always take them in this order, leaving out those you do not need:
//
//  1. cutMu is held during a truncation, until its checkpoint is written.
//  2. syncMu is held during an fsync, and while a truncation cuts the files. A checkpoint
//     may take it.
//  3. files is held while the summary, the epoch file or producer snapshots are written. That happens
//     without mu, because appends must not wait for it. Truncating, closing and deleting
//     the log take files too: otherwise a late write could bring back state that was cut
//     off, or end up in the directory of a new partition with the same name.
//  4. mu is held by everything that changes the log: append, roll, truncate, delete. An
//     append holds it while it writes to the page cache, but fsyncs no records under it.
//     That is why producers can go on while the disk works.
//
// Reads normally take none of them. They load the offsets and the segments
// atomically; a segments.View is replaced and never changed. A reader may therefore hold
// an old view whose files are being deleted. List.Read then repeats the read with the new
// one.
//
// # How durable advances
//
// Sync notes the current end, and then fsyncs. Appends go on meanwhile, and the fsync may miss their bytes. So Sync sets
// durable to the end that was noted, never to the end it finds afterwards. The same holds for a copy in the journal.
//
// A truncation can come in between, and new records can take the offsets that it freed. The noted end says nothing about
// those. Every truncation therefore changes the list's generation, and durable stays as it is if that happened.
type Log struct {
	tp      types.TopicPartition
	topicID atomic.Pointer[types.UUID]
	home    *dataDir // the data directory that the log is in
	dir     *segment.Directory
	cfg     atomic.Pointer[config.TopicConfig]

	// The offsets, as explained above. Anyone may read them. Changing one takes mu,
	// except in SetHighWatermark while no transaction is open.
	ranges        atomic.Pointer[ranges.Set] // has start, local and the gaps; see apply
	end           atomic.Int64
	hw            atomic.Int64
	unstable      atomic.Int64 // none if no transaction is undecided
	transactional atomic.Bool  // see HasTransactions
	durable       atomic.Int64
	synced        atomic.Int64
	// savedStart is the log start in the checkpoint file. Changing it takes dataDir.checkpointMu.
	savedStart atomic.Int64
	// cleaned is the offset up to which compaction has cleaned the log.
	cleaned atomic.Int64
	// deletedTail: see DeletedDataEnd.
	deletedTail atomic.Pointer[deletedTail]
	// copies rises when a Copy is complete, and when it replaces the segments. mu guards it.
	copies uint64
	// loadedEnd is the log end with which the log was opened. emptyEnd is the offset after the last batch without
	// records that may have been written since then. See MayHaveEmptyBatches.
	loadedEnd int64
	emptyEnd  atomic.Int64

	// Bytes appended since the log was opened, and how many of them are durable.
	appendedBytes, durableBytes atomic.Int64

	// gone is set for good when the log is closed or deleted. Its directory may then
	// belong to a new log, so check gone under files or mu before you write to it.
	gone atomic.Bool
	// rolled is set when a compacted log has a new segment, until the old one is durable and
	// the cleaner knows.
	rolled atomic.Bool
	// keepTombstones: see KeepTombstones.
	keepTombstones atomic.Bool
	// kept is what restore points want of the log.
	kept keeping
	// future is the copy that is being made in another data directory, or nil.
	future atomic.Pointer[Future]
	// dirty is set while the log is on its data directory's list for the next checkpoint.
	dirty atomic.Bool
	// chores has the bit of each chore that is scheduled.
	chores atomic.Uint32
	// entry is the log's record in the scheduler of its disk. journaled is the end of the tail that a round of the
	// journal has copied; only that round uses it.
	entry     scheduler.Entry
	journaled mark

	// mu guards all fields down to cutting. Reading the segments and the epochs needs
	// no lock, and made does not change once the log is in use.
	mu        sync.Mutex
	segs      *segments.List
	epochs    epochs
	producers producers
	newID     bool // the topic id may not be on disk
	// made is the number that this partition directory got when it was created
	// (dataDir.made). It is 0 if the directory is older than this process.
	made int64

	// cutting is set while the files do not show a truncation yet.
	cutting *unfinishedCut

	cutMu sync.Mutex
	// pointAhead is set while the recovery point on disk or the journal may be from before a
	// truncation. Changing it takes cutMu.
	pointAhead atomic.Bool

	syncMu  sync.Mutex
	syncErr error // of the first fsync that failed; guarded by syncMu
	files   sync.Mutex
	// store has the summary. summarizedBytes is appendedBytes when that was last written. files guards both.
	store           segments.Store
	summarizedBytes int64
	// missedTxns is set if a filled gap had transactions, until the producers are read again. files guards it.
	missedTxns bool

	txnCheck txnCheck // its lock comes before mu
}

// usable returns an error if the log is closed or its data directory is offline.
func (l *Log) usable() error {
	if l.gone.Load() {
		return kerrors.New(kerrors.KafkaStorageError, "the log of %s is closed", l.tp)
	}
	return l.home.err()
}

// storage turns an I/O error of this log into a Kafka error, as dataDir.storage does. Once
// the log is closed or deleted, a missing file is no fault of the disk, so the data
// directory stays online.
func (l *Log) storage(err error, what string) error {
	if err == nil {
		return nil
	}
	what += " of " + l.tp.String()
	if l.gone.Load() {
		return kerrors.Wrap(kerrors.KafkaStorageError, err, "%s: the log is closed", what)
	}
	if errors.Is(err, fs.ErrNotExist) && l.isMended() && len(l.segs.Vanished()) > 0 { // the disk is sound
		l.lookForGapsSoon()
		return kerrors.Wrap(kerrors.KafkaStorageError, err, "%s: a segment is gone", what)
	}
	if isCorrupt(err) {
		err = l.noteCorrupt(err)
	}
	return l.home.storage(err, what)
}

func isCorrupt(err error) bool { return errors.Is(err, segment.ErrCorrupt) }

// LogStartOffset returns the first offset that may be read.
func (l *Log) LogStartOffset() int64 { return l.ranges.Load().Start }

// LogEndOffset returns the offset that the next record gets.
func (l *Log) LogEndOffset() int64 { return l.end.Load() }

// DurableEndOffset returns the offset below which every record has been fsynced.
func (l *Log) DurableEndOffset() int64 { return l.durable.Load() }

// AckedNotDurableBytes is an upper bound of the committed bytes that a power cut would
// lose here. It is 0 while the high watermark is durable, which is always the case with
// strict durability.
func (l *Log) AckedNotDurableBytes() int64 {
	if l.HighWatermark() <= l.DurableEndOffset() {
		return 0
	}
	return l.tailBytes()
}

// tailBytes returns how many of the appended bytes are not durable yet.
func (l *Log) tailBytes() int64 { return max(0, l.appendedBytes.Load()-l.durableBytes.Load()) }

// HighWatermark returns the offset below which every record is committed.
func (l *Log) HighWatermark() int64 { return l.hw.Load() }

// LastStableOffset returns the offset up to which read_committed consumers may read: the
// high watermark, or the first offset of the oldest undecided transaction if that is
// lower.
func (l *Log) LastStableOffset() int64 {
	hw := l.hw.Load()
	if u := l.unstable.Load(); u != none && u < hw {
		return u
	}
	return hw
}

// SetHighWatermark moves the high watermark to offset, limited to [local start, log end],
// and returns the new value. It may go down, after a truncation.
//
// While no transaction is open, storing the offset is enough and needs no lock. With one,
// the producer state must learn the new high watermark too, because the last stable
// offset depends on it. Between the checks and the store, a transaction may begin, or the
// log may be truncated below offset. So SetHighWatermark checks both again after the
// store.
func (l *Log) SetHighWatermark(offset int64) int64 {
	if l.unstable.Load() == none {
		hw := max(min(offset, l.end.Load()), l.LocalStartOffset())
		l.hw.Store(hw)
		if l.unstable.Load() == none && hw <= l.end.Load() {
			return hw
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.setHighWatermarkLocked(offset)
}

func (l *Log) setHighWatermarkLocked(offset int64) int64 {
	hw := max(min(offset, l.end.Load()), l.LocalStartOffset())
	l.hw.Store(hw)
	l.producers.OnHighWatermark(hw)
	l.updateUnstable()
	return hw
}

// updateUnstable publishes the first unstable offset. The caller holds l.mu.
func (l *Log) updateUnstable() {
	u := none
	if first, ok := l.producers.FirstUnstableOffset(); ok {
		u = max(first, l.LogStartOffset())
	}
	if l.producers.partial { // any transaction may be open
		u = l.LogStartOffset()
	}
	l.unstable.Store(u)
	if l.producers.HasTransactions() && !l.transactional.Load() {
		l.transactional.Store(true)
	}
}

// HasTransactions reports whether the log is known to have transaction markers, which take offsets but are no records.
func (l *Log) HasTransactions() bool { return l.transactional.Load() }

// AssignLeaderEpoch records that this replica became leader at epoch. The epoch begins at
// the log end, before any record is appended in it (KIP-101). A follower records its leader's
// epoch in this way if a gap hides its own last one (MayHideEpochsFrom).
//
// The epoch file is written later, before the recovery point passes that offset. Nothing
// is lost if we crash first: recovery reads the log above the recovery point, and each
// batch names its epoch.
func (l *Log) AssignLeaderEpoch(epoch int32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.storage(l.epochs.assign(epoch, l.end.Load()), "leader epoch")
}

// LatestEpoch returns the newest leader epoch, even if it has no records, or -1.
func (l *Log) LatestEpoch() int32 { return l.epochs.LatestEpoch() }

// EpochForOffset returns the leader epoch that wrote offset.
func (l *Log) EpochForOffset(offset int64) (int32, bool) { return l.epochs.EpochForOffset(offset) }

// EndOffsetForEpoch answers OffsetForLeaderEpoch (KIP-279). It returns the largest epoch
// in the log that is not above epoch, and the offset where it ends, or (-1, -1) if there
// is none. An epoch that a gap may hide counts as one of the log, like one whose records were deleted. Otherwise a
// follower would give up the very records that this log lacks.
func (l *Log) EndOffsetForEpoch(epoch int32) (int32, int64) {
	found, end := l.epochs.EndOffsetFor(epoch, l.end.Load())
	if found != epoch && l.MayHideEpoch(epoch) {
		return epoch, end
	}
	return found, end
}

// Reconfigure replaces the topic's configuration. New index sizes and intervals apply
// from the next segment on.
func (l *Log) Reconfigure(cfg config.TopicConfig) {
	old := l.cfg.Swap(l.home.m.share(cfg))
	if strict(l, &cfg) == strict(l, old) && cfg.FlushMessages >= old.FlushMessages {
		return
	}
	if strict(l, old) && !strict(l, &cfg) {
		// The high watermark is about to pass records that are only in memory. The lock waits for an
		// append that has seen the old setting.
		l.mu.Lock()
		if l.usable() == nil {
			_ = l.storage(l.segs.Active().Spill(), "append to the log") // after a shortage, the fsync below tries again
		}
		l.mu.Unlock()
	}
	if l.durable.Load() < l.end.Load() {
		l.home.disk.Sync(&l.entry) // the high watermark may now wait for records that asked for no fsync
	}
}

// SizeBytes returns the total size of all .log files.
func (l *Log) SizeBytes() int64 { return l.segs.View().SizeBytes() }

// TopicPartition returns the partition of this log.
func (l *Log) TopicPartition() types.TopicPartition { return l.tp }

// TopicID returns the topic's id, or zero if the partition directory has none.
func (l *Log) TopicID() types.UUID { return *l.topicID.Load() }

// Dir returns the data directory that the log is in.
func (l *Log) Dir() *logdir.Dir { return l.home.dir }

// segmentOptions returns the options for a segment that is opened or created now.
func (d *dataDir) segmentOptions(dir *segment.Directory, cfg *config.TopicConfig) segment.Options {
	o := segment.Options{
		Cache: d.m.cache, Directory: dir, Logger: d.logger, NowMs: d.m.o.Now(),
		IndexIntervalBytes: cfg.IndexIntervalBytes, IndexBytes: cfg.SegmentIndexBytes, HoldAfterBytes: d.m.o.HoldAfterBytes,
	}
	if j := min(cfg.SegmentJitterMs, cfg.SegmentMaxAgeMs()); j > 0 {
		o.JitterMs = d.m.o.Jitter(j)
	}
	return o
}
