package log

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/cleaner"
	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// Manager owns the logs in all data directories (LogManager.scala).
type Manager struct {
	o     ManagerOptions
	cache *filecache.Cache
	dirs  []*dataDir

	mu   sync.RWMutex
	logs map[types.TopicPartition]*Log
	// held counts the logs of each data directory, with those that are being created.
	held     map[*dataDir]int
	strays   []string
	stranded []strandedFuture
	// retirements are those that a shortage has delayed.
	retirements map[types.TopicPartition][]retirement

	retains atomic.Bool // set by StartRetention
	// keeper is the number of the present Keeper, or 0. keepers counts them.
	keeper, keepers atomic.Int64
	// Settings that can change at run time: producer.id.expiration.ms, and
	// log.segment.delete.delay.ms for deleted partitions.
	cfg      atomic.Pointer[config.LogConfig]
	defaults atomic.Pointer[config.TopicConfig]
	shared   atomic.Pointer[config.TopicConfig] // see share

	cleaner *cleaner.Cleaner
	// The cleaner and the uploads each serve many logs, so they must keep up with the appends to all of those.
	compactedBytes, tieredBytes atomic.Int64

	striped    [32]sync.Mutex // serialise creating and deleting a partition; see lock
	stop       chan struct{}
	stopped    sync.Once
	runner     sync.WaitGroup // the background loops
	background wait.Group     // goroutines that take data directories offline
}

// OpenManager loads the logs of all data directories in parallel, recovers those that
// need it, and starts the background work: retention, checkpoints, removals. A data
// directory that fails goes offline, and the others go on. OpenManager fails if all of
// them did, if two have a log of the same partition (errTwoLogs), or with ErrContradictsRecord.
func OpenManager(o ManagerOptions) (*Manager, error) {
	o = o.withDefaults()
	m := &Manager{
		o: o, cache: o.newCache(),
		logs: map[types.TopicPartition]*Log{}, held: map[*dataDir]int{},
		retirements: map[types.TopicPartition][]retirement{}, stop: make(chan struct{}),
	}
	m.cleaner = cleaner.New(cleaner.Options{Logs: m.compactedLogs, Now: o.Now, Logger: o.Logger})
	m.Reconfigure(o.Config, o.Cleaner, o.Defaults)
	for _, d := range o.Dirs {
		m.dirs = append(m.dirs, newDataDir(m, d))
	}
	if err := m.loadAll(); err != nil {
		_, closeErr := m.Close(false)
		return nil, errors.Join(err, closeErr)
	}
	m.runner.Go(m.run)
	for _, d := range m.dirs {
		m.runner.Go(d.run)
	}
	return m, nil
}

// Get returns the log of a partition.
func (m *Manager) Get(tp types.TopicPartition) (*Log, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l, ok := m.logs[tp]
	return l, ok
}

// All returns every log.
func (m *Manager) All() []*Log {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]*Log, 0, len(m.logs))
	for _, l := range m.logs {
		out = append(out, l)
	}
	return out
}

// Strays returns the paths of partition directories that are not in service: those marked
// as stray.
func (m *Manager) Strays() []string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Clone(m.strays)
}

// OpenFiles returns how many files the logs have open.
func (m *Manager) OpenFiles() int { return m.cache.Open() }

func (m *Manager) logsOf(d *dataDir) []*Log {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Collect(maps.Values(d.logs))
}

// detach removes all logs of a data directory from the table and returns them.
func (m *Manager) detach(d *dataDir) []*Log {
	logs := m.logsOf(d)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range logs {
		m.leave(l)
	}
	return logs
}

// enter gives a log to its data directory. The caller holds m.mu.
func (m *Manager) enter(l *Log) {
	l.home.logs[l.tp] = l
	m.held[l.home]++
	l.home.noteChanged(l.tp)
}

// leave removes a log from its data directory and from the table. The caller holds m.mu.
func (m *Manager) leave(l *Log) {
	if m.logs[l.tp] == l {
		delete(m.logs, l.tp)
	}
	if d := l.home; d.logs[l.tp] == l {
		delete(d.logs, l.tp)
		m.held[d]--
		d.noteChanged(l.tp)
	}
}

func (m *Manager) attach(l *Log) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.logs[l.tp]; ok {
		return false
	}
	m.logs[l.tp] = l
	m.enter(l)
	return true
}

// Create creates the log of a partition in the data directory with the fewest logs. If
// the log exists, Create returns that one, or INCONSISTENT_TOPIC_ID if the topic ids
// differ.
//
// Create does not wait for the disk. The topic id and the names are fsynced, or in the journal,
// before the first record counts as durable. If a power cut comes earlier, no durable record is
// lost, and the next Create creates the log again. SyncNames makes the directory itself
// durable.
func (m *Manager) Create(tp types.TopicPartition, topicID types.UUID, cfg config.TopicConfig) (*Log, error) {
	return m.CreateIn(types.UnassignedDir, tp, topicID, cfg)
}

// lock serialises creating and deleting the log of one partition. Different partitions
// can go on in parallel, which matters because each waits for the disk. Names that differ only in
// case share a lock, because they may share a path (name_case.go).
func (m *Manager) lock(tp types.TopicPartition) (unlock func()) {
	h := uint32(tp.Partition)
	for i := range len(tp.Topic) {
		h = h*31 + uint32(tp.Topic[i]|0x20) // ASCII lower case
	}
	mu := &m.striped[h%uint32(len(m.striped))]
	mu.Lock()
	return mu.Unlock
}

// CreateIn is like Create, in the data directory with the given id. With UnassignedDir,
// LostDir or ZeroUUID the manager chooses.
func (m *Manager) CreateIn(dirID types.UUID, tp types.TopicPartition, topicID types.UUID, cfg config.TopicConfig) (*Log, error) {
	defer m.lock(tp)()
	if l, ok := m.Get(tp); ok {
		if err := l.home.identify(l, topicID); err != nil {
			return nil, err
		}
		l.Reconfigure(cfg)
		return l, nil
	}
	if err := m.finishRetirements(tp); err != nil {
		return nil, err
	}
	if err := m.replaceMissing(tp); err != nil {
		return nil, err
	}
	d, err := m.choose(dirID)
	if err != nil {
		return nil, err
	}
	defer m.created(d)
	if err := d.forget(tp); err != nil {
		return nil, d.storage(err, "checkpoints of "+d.dir.Path)
	}
	l, err := d.create(tp, tp.String(), topicID, cfg, m.supersededBy(d, tp, topicID, d.dir.ID == dirID))
	if err != nil {
		return nil, d.storage(err, "create the log of "+tp.String())
	}
	m.attach(l)
	if !types.IsInternalTopic(tp.Topic) { // the first group or transaction would fill the screen with its 50 logs
		d.logger.Info("created a log", "partition", tp.String(), "topicID", topicID.String())
	}
	return l, nil
}

// forget makes sure that the checkpoint files do not contain a deleted partition of the
// same name. If they do, it writes them again. That also empties the journal, from which a start could
// restore the deleted partition's directory. So a name in another case counts too.
func (d *dataDir) forget(tp types.TopicPartition) error {
	d.releaseRow(tp)
	return d.dropStaleRow(tp)
}

func (d *dataDir) dropStaleRow(tp types.TopicPartition) error {
	d.mu.Lock()
	stale := d.stale[tp]
	if !stale {
		for other := range d.stale {
			stale = stale || equalIgnoringCase(other, tp)
		}
	}
	d.mu.Unlock()
	if !stale {
		return nil
	}
	return d.checkpoint()
}

// create makes an empty log in the partition directory with the given name. superseded is for makeDirectory.
func (d *dataDir) create(tp types.TopicPartition, name string, topicID types.UUID, cfg config.TopicConfig, superseded inventory.Superseded) (*Log, error) {
	path := d.dir.Join(name)
	if err := d.setAsideLeftover(tp); err != nil {
		return nil, err
	}
	if err := d.makeDirectory(tp, path, topicID, superseded); err != nil {
		return nil, err
	}
	l, err := d.openNew(tp, name, topicID, cfg, len(superseded) > 0)
	if err != nil {
		d.undoCreate(tp, path)
	}
	return l, err
}

// openNew is the part of create that follows when the directory exists. That of a log which supersedes others has the
// topic id already.
func (d *dataDir) openNew(tp types.TopicPartition, name string, topicID types.UUID, cfg config.TopicConfig, supersedes bool) (*Log, error) {
	path := d.dir.Join(name)
	made := d.made.Add(1)
	l, err := open(d, source{tp: tp, path: path, cfg: cfg, clean: true, isNew: true})
	if err != nil {
		return nil, err
	}
	l.made = made
	if name != tp.String() || d.hasRetired(tp) {
		l.segs.NamesChanged() // keeps it out of the journal; see restoreDirectories
	}
	if supersedes {
		l.topicID.Store(&topicID)
		return l, nil
	}
	// Do not wait for the disk here. The first Sync makes the names and the topic id
	// durable, and until then the journal can restore them. The id is written before any
	// record, so after a kill no log has records without an id.
	if err = l.writeID(topicID); err != nil {
		l.abandon()
		return nil, err
	}
	return l, nil
}

// setAsideLeftover makes room for the directory of a new partition. If one without a log in service has that name, its
// records must not become those of the new log. Nothing proves that they are needless, so it becomes a stray.
func (d *dataDir) setAsideLeftover(tp types.TopicPartition) error {
	if exists, err := d.checkName(tp); !exists {
		return err
	}
	to := d.dir.Join(retiredName(tp, straySuffix))
	if err := d.m.o.FS.Rename(d.dir.Join(tp.String()), to); err != nil {
		return err
	}
	d.m.noteStray(to)
	d.logger.Warn("an unknown directory had the name of a new partition; it is renamed and kept", "partition", tp.String(), "directory", to)
	return nil
}

// identify gives a log its topic id, also in place of a damaged one. It fails if the log belongs to another topic.
func (d *dataDir) identify(l *Log, id types.UUID) error {
	have := l.TopicID()
	switch {
	case id.IsZero() || id == have:
		return nil
	case !have.MayBe(id):
		return kerrors.New(kerrors.InconsistentTopicID, "the log of %s has topic id %s, not %s", l.tp, have, id)
	case !have.IsZero():
		d.logger.Warn("the topic id in partition.metadata is damaged, and is written again",
			"partition", l.tp.String(), "found", have.String(), "topicID", id.String())
	}
	if err := l.writeID(id); err != nil {
		return err
	}
	l.mu.Lock()
	l.segs.NamesChanged()
	l.mu.Unlock()
	if l.end.Load() > l.LogStartOffset() {
		d.disk.Sync(&l.entry) // there may be no append for a long time
	}
	return nil
}

// writeID stores the topic id of a log that has none, or a damaged one. The next Sync fsyncs it.
func (l *Log) writeID(id types.UUID) error {
	if id.IsZero() {
		return nil
	}
	if err := logdir.WritePartitionMetadata(l.home.m.o.FS, l.dir.Path(), id); err != nil {
		return l.storage(err, "topic id")
	}
	l.topicID.Store(&id)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.newID = true
	return nil
}

// SyncNames fsyncs the names of new partition directories, with one fsync for each data
// directory. Call it after creating many logs. If no file can be opened, the first Sync
// of each log does it instead. After any other error the data directory goes offline.
func (m *Manager) SyncNames() {
	for _, d := range m.dirs {
		if d.err() != nil {
			continue
		}
		_ = d.synced(d.syncNamesTo(d.made.Load()), "names of new partitions in "+d.dir.Path)
	}
}

// choose returns the data directory for a new log: the one with the given id, or else the
// one with the fewest logs (LogManager.nextLogDirs). Logs that are still being created
// count. The caller must call created afterwards.
func (m *Manager) choose(dirID types.UUID) (*dataDir, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	named := !dirID.IsZero() && dirID != types.UnassignedDir && dirID != types.LostDir
	var counts map[*dataDir]int
	if !named && len(m.dirs) > 1 {
		counts = maps.Clone(m.held)
		for _, d := range m.dirs {
			if m.isCordoned(d) || m.o.Stuck != nil && m.o.Stuck(d.dir) {
				counts[d] += 1 << 30 // the last resort
			}
		}
	}
	var best *dataDir
	for _, d := range m.dirs {
		if d.err() != nil || named && d.dir.ID != dirID {
			continue
		}
		if best == nil || counts[d] < counts[best] {
			best = d
		}
	}
	if best == nil {
		return nil, kerrors.New(kerrors.KafkaStorageError, "no log directory for a new log is online")
	}
	m.held[best]++
	return best, nil
}

// isCordoned reports whether cordoned.log.dirs contains a data directory.
func (m *Manager) isCordoned(d *dataDir) bool {
	return slices.ContainsFunc(m.cfg.Load().CordonedDirs, func(path string) bool {
		return path == "*" || filepath.Clean(path) == filepath.Clean(d.dir.Path)
	})
}

// Cordoned returns the ids of the data directories that get no new replicas.
func (m *Manager) Cordoned() []types.UUID {
	var ids []types.UUID
	for _, d := range m.dirs {
		if m.isCordoned(d) {
			ids = append(ids, d.dir.ID)
		}
	}
	return ids
}

// created takes back the count of choose. The log is in the table now, or could not be
// created.
func (m *Manager) created(d *dataDir) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held[d]--
}

// Reconfigure changes the settings that can change at run time. defaults apply to
// partitions that are deleted from now on; each log has its own settings.
func (m *Manager) Reconfigure(c config.LogConfig, cleaner config.CleanerConfig, defaults config.TopicConfig) {
	m.cfg.Store(&c)
	m.defaults.Store(&defaults)
	m.cleaner.Configure(cleaner)
}

// share returns a copy of a topic's settings that must not be changed. Logs that get the same
// settings one after the other, as the partitions of a topic do, get the same copy.
func (m *Manager) share(cfg config.TopicConfig) *config.TopicConfig {
	last := m.shared.Load()
	if last == nil || *last != cfg {
		last = new(cfg)
		m.shared.Store(last)
	}
	return last
}

// Checkpoint writes the recovery points and log starts of all data directories now.
func (m *Manager) Checkpoint() error {
	var errs []error
	for _, d := range m.dirs {
		if d.err() == nil {
			errs = append(errs, d.checkpointNow())
		}
	}
	return errors.Join(errs...)
}

// RecordStart creates the journals, and writes the node's record with them and with all logs. Call it before the first
// append. A data directory that is full does without, and one that fails goes offline.
func (m *Manager) RecordStart() {
	var wg sync.WaitGroup
	for _, d := range m.dirs {
		wg.Go(func() {
			if d.err() == nil && d.createJournal() == nil {
				d.retryCheckpoint(d.checkpointNow())
			}
		})
	}
	wg.Wait()
}

// StartRetention allows deleting records by size and age, and compaction. Call it when
// every log has the settings of its topic. Before the metadata is loaded, logs run with
// the broker's defaults, and those would delete records that a topic keeps for ever.
func (m *Manager) StartRetention() {
	m.retains.Store(true)
	m.cleaner.Wake()
}

// DeleteOldSegments applies retention to every log now, and returns how many segments it
// deleted. Before StartRetention it does nothing.
func (m *Manager) DeleteOldSegments() int { return m.deleteOldSegments(m.All()) }

func (m *Manager) deleteOldSegments(logs []*Log) int {
	if !m.retains.Load() {
		return 0
	}
	n := 0
	for _, l := range logs {
		gone, err := l.DeleteOldSegments(m.o.Now())
		if err != nil && l.usable() == nil { // the log was not deleted meanwhile
			l.home.logger.Warn("retention failed", "partition", l.tp.String(), "error", err)
		}
		n += gone
	}
	return n
}

func (m *Manager) removeExpiredProducers() {
	now := m.o.Now()
	if !m.o.MayExpireProducers(now) {
		return
	}
	for _, l := range m.All() {
		l.Producers().RemoveExpired(now)
	}
}

// run applies retention and lets producers expire. It sleeps until that is due. It uses Uptime and
// not the wall clock. If somebody set that clock back, all work would be delayed.
func (m *Manager) run() {
	now := m.o.Uptime()
	retention, expiry := now+m.o.Config.RetentionCheckIntervalMs, now+m.o.ProducerExpirationCheckMs
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-m.stop:
			return
		case <-timer.C:
		}
		now = m.o.Uptime()
		if now >= retention {
			m.DeleteOldSegments()
			m.lookForRemovedSegments()
			retention = now + m.o.Config.RetentionCheckIntervalMs
		}
		if now >= expiry {
			m.removeExpiredProducers()
			expiry = now + m.o.ProducerExpirationCheckMs
		}
		next := min(retention, expiry, m.countProducers(now))
		timer.Reset(time.Duration(max(1, next-m.o.Uptime())) * time.Millisecond)
	}
}

// Close stops the background work, fsyncs and closes all logs, and writes the
// checkpoints. It returns the data directories that may now be marked as cleanly closed
// (logdir.Dir.CloseClean).
//
// Without clean, Close writes nothing and returns no directories. The files are then as
// after a crash.
func (m *Manager) Close(clean bool) ([]*logdir.Dir, error) {
	m.stopped.Do(func() { close(m.stop) })
	m.runner.Wait()
	m.cleaner.Close()
	var mu sync.Mutex
	var done []*logdir.Dir
	var errs []error
	var wg sync.WaitGroup
	for _, d := range m.dirs {
		wg.Go(func() {
			err := d.close(clean)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, fmt.Errorf("close %s: %w", d.dir.Path, err))
			} else if clean {
				done = append(done, d.dir)
			}
		})
	}
	wg.Wait()
	m.background.Wait()
	for _, d := range m.dirs {
		d.disk.FreeRest()
	}
	return done, errors.Join(errs...)
}

func (d *dataDir) close(clean bool) error {
	d.lockCheckpoint()
	d.disk.Journal.Close()
	d.checkpointMu.Unlock()
	logs := d.m.logsOf(d)
	if !clean {
		for _, l := range logs {
			l.abandon()
		}
		_ = d.disk.Close() // the logs are closed, so their syncs do nothing
		return nil
	}
	if err := d.disk.Close(); err != nil {
		return errors.Join(err, d.closeLogs(logs))
	}
	if err := d.closeLogs(logs); err != nil {
		return err
	}
	if err := d.err(); err != nil {
		return err
	}
	if err := d.removeJournal(); err != nil {
		return err
	}
	for _, l := range logs {
		d.noteChanged(l.tp)
	}
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	return d.writeCheckpoints()
}

// closeLogs closes many logs in parallel, because some have to wait for the fsync of
// their names and topic ids.
func (d *dataDir) closeLogs(logs []*Log) error {
	return each(logs, syncsAtOnce, func(l *Log) error {
		if err := l.close(); err != nil {
			return fmt.Errorf("close the log of %s: %w", l.tp, err)
		}
		return nil
	})
}

// maxErrors limits how many errors each returns. One cause, such as a limit of open files,
// may hit every partition.
const maxErrors = 3

// each calls fn for every item on n goroutines and joins the first errors.
func each[T any](items []T, n int, fn func(T) error) error {
	var next atomic.Int64
	var mu sync.Mutex
	var errs []error
	failed := 0
	var wg sync.WaitGroup
	for range min(n, len(items)) {
		wg.Go(func() {
			for i := int(next.Add(1)); i <= len(items); i = int(next.Add(1)) {
				if err := fn(items[i-1]); err != nil {
					mu.Lock()
					if failed++; failed <= maxErrors {
						errs = append(errs, err)
					}
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	if failed > maxErrors {
		errs = append(errs, fmt.Errorf("and %d more errors", failed-maxErrors))
	}
	return errors.Join(errs...)
}
