package log

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// loadAll loads all data directories in parallel. It opens no log until it has compared them all with the node's record.
func (m *Manager) loadAll() error {
	started := time.Now()
	errs := make([]error, len(m.dirs))
	inventories := make([]*inventory, len(m.dirs))
	inParallel := func(step func(i int) error) {
		var wg sync.WaitGroup
		for i := range m.dirs {
			if errs[i] == nil {
				wg.Go(func() { errs[i] = step(i) })
			}
		}
		wg.Wait()
	}
	inParallel(func(i int) (err error) {
		inventories[i], err = m.dirs[i].takeInventory()
		return err
	})
	readable := slices.DeleteFunc(slices.Clone(inventories), func(inv *inventory) bool { return inv == nil })
	leaveOutSuperseded(readable)
	if err := m.compareWithRecord(readable); err != nil {
		return err
	}
	inParallel(func(i int) error { return inventories[i].load() })
	if err := errors.Join(errs...); errors.Is(err, errTwoLogs) || errors.Is(err, config.ErrRefused) {
		return fmt.Errorf("load logs: %w", errors.Join(err, m.saveLosses()))
	}
	for i, inv := range inventories {
		if inv != nil && errs[i] != nil {
			inv.giveUpMoves()
		}
	}
	inParallel(func(i int) error { return inventories[i].settle() })
	failed, scanned, restored := 0, int64(0), int64(0)
	for i, err := range errs {
		scanned += m.dirs[i].scannedBytes.Load()
		restored += m.dirs[i].restoredBytes.Load()
		if err != nil {
			m.dirs[i].offline(err)
			failed++
		}
	}
	// Without descriptors the start ends too. The disk is sound, and would stay offline until the next start.
	if failed > 0 && failed == len(m.dirs) || slices.ContainsFunc(errs, vfs.IsNotOpened) {
		return fmt.Errorf("load logs: %w", errors.Join(errs...))
	}
	if err := m.settleFutures(); err != nil {
		return fmt.Errorf("load logs: %w", err)
	}
	m.o.Logger.Info("loaded the logs", "logs", len(m.logs), "recoveredBytes", scanned, "fromJournalBytes", restored, "tookMs", time.Since(started).Milliseconds())
	return nil
}

// load opens the log in every partition directory.
func (inv *inventory) load() error {
	d := inv.d
	if err := inv.setSupersededAside(); err != nil {
		return err
	}
	if err := inv.restoreDirectories(); err != nil {
		return err
	}
	for tp := range inv.known.Partitions.All() {
		if inv.logs[tp] == nil { // a process that was killed before its next checkpoint may have deleted the log
			d.noteStale(tp)
		}
	}
	inv.keepRowsOfCompleteCopies()
	if !d.dir.CleanStart || len(inv.movedHere) > 0 {
		// A process that was killed may not have fsynced the names of new partitions.
		if err := d.syncNames(); err != nil {
			return err
		}
	}
	threads := d.m.o.Config.RecoveryThreadsPerDataDir
	scans := make(chan struct{}, threads)
	logs := slices.SortedFunc(maps.Values(inv.logs), func(a, b *source) int { return strings.Compare(a.path, b.path) })
	return each(logs, threads+syncsAtOnce, func(src *source) error {
		if err := inv.restoreRecordedID(src); err != nil {
			return err
		}
		return d.loadOne(*src, scans)
	})
}

// restoreRecordedID writes the topic id of a log again whose partition.metadata is gone or damaged. Otherwise the log
// would get the id of whatever topic has that name by now.
func (inv *inventory) restoreRecordedID(src *source) error {
	recorded := inv.known.Partitions.Get(src.tp)
	if !src.topicID.IsZero() || recorded.TopicID.IsZero() || recorded.RecoveryPoint == 0 {
		return nil
	}
	src.topicID = recorded.TopicID
	err := logdir.WritePartitionMetadata(inv.d.m.o.FS, src.path, src.topicID)
	if err == nil {
		err = logdir.SyncPartitionMetadata(inv.d.m.o.FS, src.path)
	}
	if vfs.IsShortage(err) {
		return nil // the record keeps the id for the next start
	}
	return err
}

// giveUpMoves is for a data directory that has failed during the start. The journals of the others are about to go,
// with their entries for the logs that were moved here.
func (inv *inventory) giveUpMoves() {
	for tp, from := range inv.movedHere {
		if len(inv.logs[tp].journaled) > 0 {
			from.d.noteLoss(tp)
		}
	}
}

// settle runs when the logs of all data directories are loaded and fsynced. It saves what the start has found, and only
// then removes the proof.
//
// The rows are written before anything is appended, in three cases. If there were no recovery points, this start could
// not tell which holes are losses (holesFrom), and the next one should. If a recovery point or a cleaner's offset was
// above the end of its log, the next start would take new records below it for fsynced or cleaned. And a log that was
// moved here has its row in another data directory. After a shortage the start goes on, and appends try again.
func (inv *inventory) settle() error {
	d := inv.d
	if err := d.saveLoss(); err != nil {
		return err
	}
	if err := d.removeJournal(); err != nil {
		return err
	}
	d.movedFrom = map[types.TopicPartition]*dataDir{}
	for tp, from := range inv.movedHere {
		d.movedFrom[tp] = from.d
	}
	if !inv.known.PointsKnown || len(inv.movedHere) > 0 {
		d.staleRows.Store(true)
	}
	if d.staleRows.Load() {
		d.retryCheckpoint(d.checkpointNow())
	}
	return d.err()
}

// holesFrom returns the offset from which on a hole between two segments means that
// records were lost. Below the recovery point everything was fsynced. Below the cleaner's
// offset, compaction may have removed whole segments, also in a data directory taken over
// from Apache Kafka. If neither offset is known, no hole counts as a loss.
func holesFrom(recorded noderecord.Partition, known bool) int64 {
	if !known {
		return math.MaxInt64
	}
	return max(recorded.RecoveryPoint, recorded.Cleaned)
}

// syncsAtOnce is how many logs of a data directory are fsynced in parallel. A file system
// with a journal can commit them together.
const syncsAtOnce = 64

// classify decides what to do with a directory in the data directory. It returns false if
// there is no log to load.
func (d *dataDir) classify(name string) (source, bool) {
	tp, suffix, err := ParseDirectoryName(name)
	path := d.dir.Join(name)
	switch {
	case err != nil:
		d.logger.Warn("a directory is not a partition; left alone", "error", err)
	case tp.Topic == types.ClusterMetadataTopic: // belongs to the quorum
	case suffix == deleteSuffix:
		d.removeTree(tp, path)
	case suffix == straySuffix:
		d.logger.Warn("a partition directory is out of service and takes space until it is removed by hand", "directory", path)
		d.m.noteStray(path)
	default:
		return source{tp: tp, path: path, clean: d.dir.CleanStart}, true
	}
	return source{}, false
}

// loadOne opens one log. scans limits how many logs are read at the same time; fsyncs of
// other logs go on meanwhile.
func (d *dataDir) loadOne(src source, scans chan struct{}) error {
	src.cfg = d.m.o.Defaults
	if err := d.restoreID(&src); err != nil {
		return err
	}
	scans <- struct{}{}
	l, err := open(d, src)
	<-scans
	if err == nil {
		err = l.settle()
		if l.end.Load() < src.recoveryPoint || l.end.Load() < src.cleaned && src.cleaned > 1 {
			d.staleRows.Store(true)
			l.distrustCleaned()
		}
		if l.end.Load() < src.recoveryPoint {
			d.reportLoss("the log of a partition ends below an offset that it had reached", src.tp, l.end.Load(), src.recoveryPoint)
			l.reportOpenTransaction()
		}
	}
	if err != nil {
		return fmt.Errorf("load %s: %w", src.path, err)
	}
	if !d.m.attach(l) {
		l.abandon()
		if other, ok := d.m.Get(src.tp); ok && l.TopicID().MayBe(other.TopicID()) {
			return fmt.Errorf("%w: %s, and %s. If files were moved by hand, put them back. Otherwise move the directory away whose disk was missing",
				errTwoLogs, l.describeCopy(), other.describeCopy())
		}
		return fmt.Errorf("%s is in two log directories; remove one of them (the one that failed last): %s", src.tp, src.path)
	}
	return nil
}

// describeCopy says what tells a log from another one of its partition.
func (l *Log) describeCopy() string {
	if l.TopicID().IsZero() {
		return fmt.Sprintf("%s has no topic id and ends at offset %d", l.dir.Path(), l.end.Load())
	}
	return fmt.Sprintf("%s ends at offset %d", l.dir.Path(), l.end.Load())
}

// distrustCleaned is for a log that may be an older copy, which the cleaner's offset is not about. If the cleaner took
// that log for clean, it would remove a tombstone and keep the value before it. Offset 1 is that of markCompacted.
func (l *Log) distrustCleaned() { l.cleaned.Store(min(l.cleaned.Load(), 1)) }

// errTwoLogs stops a start. Chance decides which log is loaded first, and the other may have records that it lacks.
var errTwoLogs = errors.New("a partition is in two log directories")
