package log

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// ErrContradictsRecord is in the error of a start that package inventory has ended before a log was opened.
var ErrContradictsRecord = inventory.ErrContradictsRecord

// loadAll loads all data directories in parallel. It opens no log until package inventory has compared them all with the
// node's record.
func (m *Manager) loadAll() error {
	started := time.Now()
	errs := make([]error, len(m.dirs))
	inventories := make([]*inventory.Inventory, len(m.dirs))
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
	readable := slices.DeleteFunc(slices.Clone(inventories), func(inv *inventory.Inventory) bool { return inv == nil })
	if err := inventory.Compare(readable, m.o.Alone); err != nil {
		return err
	}
	inParallel(func(i int) error { return m.dirs[i].load(inventories[i]) })
	if err := errors.Join(errs...); errors.Is(err, errTwoLogs) || errors.Is(err, config.ErrRefused) {
		return fmt.Errorf("load logs: %w", errors.Join(err, m.saveLosses()))
	}
	for i, inv := range inventories {
		if inv != nil && errs[i] != nil {
			inv.GiveUpMoves()
		}
	}
	inParallel(func(i int) error { return m.dirs[i].settle(inventories[i]) })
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

// Refusal returns why the start has kept data directories offline whose disks are sound, or nil.
func (m *Manager) Refusal() error {
	var errs []error
	for _, d := range m.dirs {
		errs = append(errs, d.refusal)
	}
	return errors.Join(errs...)
}

func (d *dataDir) takeInventory() (*inventory.Inventory, error) {
	inv, err := inventory.Take(d.m.o.FS, d.dir, d.lost, d.logger)
	if err != nil {
		return nil, err
	}
	d.offsetFiles.begin(inv.Known, inv.Names)
	if inv.HasStaleJournal {
		if err := d.removeJournal(); err != nil {
			return nil, err
		}
	}
	return inv, nil
}

// load opens the log in every partition directory that the inventory has left in service.
func (d *dataDir) load(inv *inventory.Inventory) error {
	if d.refusal = inv.Refusal; d.refusal != nil {
		return d.refusal
	}
	err := inv.Prepare()
	for _, path := range inv.Strays {
		d.m.noteStray(path)
	}
	if err != nil {
		return err
	}
	for _, deleted := range inv.Deleted {
		d.removeTree(deleted.Partition, deleted.Path)
	}
	d.futures = inv.Futures
	d.takeRows(inv)
	if !d.dir.CleanStart || len(inv.MovedHere) > 0 {
		// A process that was killed may not have fsynced the names of new partitions.
		if err := d.syncNames(); err != nil {
			return err
		}
	}
	threads := max(d.m.o.Config.RecoveryThreadsPerDataDir, minScansAtOnce)
	scans := make(chan struct{}, threads)
	return each(inv.SortedLogs(), threads+syncsAtOnce, func(found *inventory.Log) error {
		if err := inv.RestoreRecordedID(found); err != nil {
			return err
		}
		return d.loadOne(found, scans)
	})
}

// takeRows decides which rows without a log the next checkpoint keeps.
func (d *dataDir) takeRows(inv *inventory.Inventory) {
	for tp, row := range inv.Kept {
		d.keepRow(tp, row)
	}
	for _, tp := range inv.Dropped {
		d.noteStale(tp)
		d.staleRows.Store(true)
	}
	for tp := range inv.Known.Partitions.All() {
		if inv.Logs[tp] == nil { // a process that was killed before its next checkpoint may have deleted the log
			d.noteStale(tp)
		}
	}
	d.keepRowsOfCompleteCopies(inv)
}

// settle runs when the logs of all data directories are loaded and fsynced. It saves what the start has found, and only
// then removes the proof.
//
// The rows are written before anything is appended, in three cases. If there were no recovery points, this start could
// not tell which holes are losses (source.holesFrom), and the next one should. If a recovery point or a cleaner's offset was
// above the end of its log, the next start would take new records below it for fsynced or cleaned. And a log that was
// moved here has its row in another data directory. After a shortage the start goes on, and appends try again.
func (d *dataDir) settle(inv *inventory.Inventory) error {
	if err := d.lost.Save(); err != nil {
		return err
	}
	if err := d.removeJournal(); err != nil {
		return err
	}
	d.movedFrom = map[types.TopicPartition]*dataDir{}
	for tp, from := range inv.MovedHere {
		d.movedFrom[tp] = d.m.dirs[slices.Index(d.m.o.Dirs, from.Dir)]
	}
	if !inv.Known.PointsKnown || len(inv.MovedHere) > 0 {
		d.staleRows.Store(true)
	}
	if d.staleRows.Load() {
		d.retryCheckpoint(d.checkpointNow())
	}
	return d.err()
}

// minScansAtOnce is how many logs of a data directory are read in parallel at least. Most of that time is spent waiting
// for small reads, of which a cloud volume serves several at once.
const minScansAtOnce = 8

// syncsAtOnce is how many logs of a data directory are fsynced in parallel. A file system
// with a journal can commit them together.
const syncsAtOnce = 64

// sourceOf returns what open needs to know of a log that a start has found.
func (d *dataDir) sourceOf(found *inventory.Log) source {
	return source{
		tp: found.Partition, topicID: found.TopicID, path: found.Path, cfg: d.m.o.Defaults, clean: found.Clean,
		recoveryPoint: found.RecoveryPoint, logStart: found.LogStart, cleaned: found.Cleaned,
		holesFrom: found.HolesFrom, journaled: found.Journaled,
	}
}

// loadOne opens one log. scans limits how many logs are read at the same time; fsyncs of
// other logs go on meanwhile.
func (d *dataDir) loadOne(found *inventory.Log, scans chan struct{}) error {
	if err := inventory.RestoreJournaledID(d.m.o.FS, found); err != nil {
		return err
	}
	src := d.sourceOf(found)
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
			d.lost.Report("the log of a partition ends below an offset that it had reached", src.tp, l.end.Load(), src.recoveryPoint)
			d.tellLostEnd(l, src.recoveryPoint)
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
				errTwoLogs, describeCopy(l), describeCopy(other))
		}
		return fmt.Errorf("%s is in two log directories; remove one of them (the one that failed last): %s", src.tp, src.path)
	}
	return nil
}

// describeCopy says what tells a log from another one of its partition.
func describeCopy(l *Log) string {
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
