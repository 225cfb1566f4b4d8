package log

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// loadAll loads all data directories in parallel.
func (m *Manager) loadAll() error {
	started := time.Now()
	var wg sync.WaitGroup
	errs := make([]error, len(m.dirs))
	for i, d := range m.dirs {
		wg.Go(func() { errs[i] = d.load() })
	}
	wg.Wait()
	failed, scanned, restored := 0, int64(0), int64(0)
	for i, err := range errs {
		scanned += m.dirs[i].scannedBytes.Load()
		restored += m.dirs[i].restoredBytes.Load()
		if err != nil {
			m.dirs[i].offline(err)
			failed++
		}
	}
	if err := errors.Join(errs...); failed > 0 && failed == len(m.dirs) || errors.Is(err, errTwoLogs) {
		return fmt.Errorf("load logs: %w", err)
	}
	m.settleFutures()
	m.o.Logger.Info("loaded the logs", "logs", len(m.logs), "recoveredBytes", scanned, "fromJournalBytes", restored, "tookMs", time.Since(started).Milliseconds())
	return nil
}

// load reads the checkpoints and opens the log in every partition directory.
func (d *dataDir) load() error {
	points, err := d.offsets(checkpoint.RecoveryPointFile)
	if err != nil {
		return err
	}
	starts, err := d.offsets(checkpoint.LogStartFile)
	if err != nil {
		return err
	}
	cleaned, err := d.offsets(checkpoint.CleanerFile)
	if err != nil {
		return err
	}
	names, err := d.m.o.FS.List(d.dir.Path)
	if err == nil {
		err = d.readLoss(names)
	}
	if err != nil {
		return err
	}
	journaled, err := d.readJournal()
	if err == nil {
		names, err = d.restoreDirectories(names, journaled)
	}
	if err != nil {
		return err
	}
	d.markStale(points, starts, cleaned)
	d.offsetFiles.cleaned = checkpoint.TableOf(cleaned)
	for tp := range cleaned {
		d.noteChanged(tp)
	}
	srcs := make([]source, 0, len(names))
	for _, name := range names {
		info, err := d.m.o.FS.Stat(d.dir.Join(name))
		if err != nil {
			return err
		}
		if info.IsDir() {
			if src, ok := d.classify(name); ok {
				src.recoveryPoint, src.logStart, src.cleaned = points[src.tp], starts[src.tp], cleaned[src.tp]
				src.holesFrom, src.journaled = holesFrom(src.tp, points, cleaned), journaled[src.tp]
				if strings.HasSuffix(name, futureSuffix) {
					d.futures = append(d.futures, src)
					continue
				}
				srcs = append(srcs, src)
				delete(d.stale, src.tp)
			}
		}
	}
	if !d.dir.CleanStart {
		// A process that was killed may not have fsynced the names of new partitions.
		if err := d.syncNames(); err != nil {
			return err
		}
	}
	err = d.loadLogs(srcs)
	if err == nil {
		d.noteMissingLogs(names, points)
		err = d.saveLoss()
	}
	if err == nil {
		err = d.removeJournal()
	}
	if err != nil {
		return err
	}
	return d.renewPoints(points == nil)
}

// renewPoints writes the recovery points before anything is appended, in two cases. If the file was
// missing, this start could not tell which holes are losses (holesFrom), and the next
// one should. If a recovery point was above the end of its log, the next recovery would
// trust new records below it that were never fsynced.
func (d *dataDir) renewPoints(missing bool) error {
	if !missing && !d.stalePoints.Load() {
		return nil
	}
	d.retryCheckpoint(d.checkpointNow())
	return d.err()
}

// holesFrom returns the offset from which on a hole between two segments means that
// records were lost. Below the recovery point everything was fsynced. Below the cleaner's
// offset, compaction may have removed whole segments, also in a data directory taken over
// from Apache Kafka. If both files are missing, no hole counts as a loss.
func holesFrom(tp types.TopicPartition, points, cleaned map[types.TopicPartition]int64) int64 {
	if points == nil && cleaned == nil {
		return math.MaxInt64
	}
	return max(points[tp], cleaned[tp])
}

// markStale marks every partition in the checkpoint files as stale. load then unmarks
// those that have a log. The others were deleted by a process that was killed before its
// next checkpoint.
func (d *dataDir) markStale(files ...map[types.TopicPartition]int64) {
	for _, file := range files {
		for tp := range file {
			d.stale[tp] = true
		}
	}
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
		d.m.mu.Lock()
		d.m.strays = append(d.m.strays, path)
		d.m.mu.Unlock()
	default:
		return source{tp: tp, path: path, clean: d.dir.CleanStart}, true
	}
	return source{}, false
}

// loadLogs opens the logs side by side.
func (d *dataDir) loadLogs(srcs []source) error {
	threads := d.m.o.Config.RecoveryThreadsPerDataDir
	scans := make(chan struct{}, threads)
	return each(srcs, threads+syncsAtOnce, func(src source) error { return d.loadOne(src, scans) })
}

// loadOne opens one log. scans limits how many logs are read at the same time; fsyncs of
// other logs go on meanwhile.
func (d *dataDir) loadOne(src source, scans chan struct{}) error {
	src.cfg = d.m.o.Defaults
	id, _, err := logdir.ReadPartitionMetadata(d.m.o.FS, src.path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		d.logger.Warn("the topic id of a partition cannot be read", "partition", src.tp.String(), "error", err)
		err = nil
	}
	if err != nil {
		return err
	}
	src.topicID = id
	if err := d.restoreID(&src); err != nil {
		return err
	}
	scans <- struct{}{}
	l, err := open(d, src)
	<-scans
	if err == nil {
		err = l.settle()
		if l.end.Load() < src.recoveryPoint {
			d.stalePoints.Store(true)
			d.noteLoss(src.tp)
		}
	}
	if err != nil {
		return fmt.Errorf("load %s: %w", src.path, err)
	}
	if !d.m.attach(l) {
		l.abandon()
		if other, ok := d.m.Get(src.tp); ok && other.TopicID() == l.TopicID() {
			return fmt.Errorf("%w: %s ends at offset %d, and %s ends at offset %d; move the one away whose disk was missing",
				errTwoLogs, src.path, l.end.Load(), other.Dir().Join(src.tp.String()), other.end.Load())
		}
		return fmt.Errorf("%s is in two log directories; remove one of them (the one that failed last): %s", src.tp, src.path)
	}
	return nil
}

// errTwoLogs stops a start. Chance decides which log is loaded first, and the other may have records that it lacks.
var errTwoLogs = errors.New("a partition is in two log directories")
