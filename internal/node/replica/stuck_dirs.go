package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// One hung disk must not stop a broker's other data directories. So each step of a metadata change that may wait for a disk
// runs per directory (perDir), and the change goes on without a directory that is stuck. Its partitions are deferred: they
// get no further changes and have no lease, until catchUp gives them the newest image.

const (
	// jobPatience is how long a change waits for one directory while some disk is stuck.
	jobPatience = time.Second
	// stuckCheckMs is the time between two looks at the stuck disks.
	stuckCheckMs = 500
)

// deferral is what one partition name has missed. It goes by name, because a log must be deleted before the next one of that
// name is created.
type deferral struct {
	// parts has the replicas that have had the name meanwhile. Those that are not in the table are to be deleted.
	parts []*Partition
	// job is closed when the step that was left behind has returned. It is nil if there is none.
	job <-chan struct{}
}

// dirJob is one step for the partitions of one directory, or for those without a log.
type dirJob struct {
	dir   *logdir.Dir
	parts []*Partition
	done  chan struct{}
}

func (p *Partition) dir() *logdir.Dir {
	if l := p.view.Load().log; l != nil {
		return l.Dir()
	}
	return nil
}

func (m *Manager) isOnStuckDisk(p *Partition) bool {
	dir := p.dir()
	return dir != nil && m.opts.Stuck(dir)
}

func (m *Manager) someDiskIsStuck() bool { return slices.ContainsFunc(m.opts.Dirs, m.opts.Stuck) }

// perDir calls step for the partitions of each directory, and returns those for which it has finished. The others are
// deferred. The caller holds m.applyMu.
func (m *Manager) perDir(parts []*Partition, step func([]*Partition)) (finished []*Partition) {
	// With one directory there is nothing else to keep going. At the start, what follows needs all logs.
	if len(m.opts.Dirs) < 2 || !m.caughtUp {
		step(parts)
		return parts
	}
	jobs, held := m.splitByDir(parts)
	m.deferChanges(held, nil)
	for _, job := range jobs {
		go func() {
			defer close(job.done)
			step(job.parts)
		}()
	}
	deadline := time.Now().Add(jobPatience)
	for _, job := range jobs {
		if m.awaitJob(job, deadline) {
			finished = append(finished, job.parts...)
		} else {
			m.deferChanges(job.parts, job.done)
		}
	}
	return finished
}

// splitByDir returns the jobs to start, and the partitions that are deferred already or on a stuck disk.
func (m *Manager) splitByDir(parts []*Partition) (jobs []*dirJob, held []*Partition) {
	stuck := slices.DeleteFunc(slices.Clone(m.opts.Dirs), func(d *logdir.Dir) bool { return !m.opts.Stuck(d) })
	for _, p := range parts {
		dir := p.dir()
		if m.deferred[p.tp.TopicPartition()] != nil || slices.Contains(stuck, dir) {
			held = append(held, p)
			continue
		}
		i := slices.IndexFunc(jobs, func(job *dirJob) bool { return job.dir == dir })
		if i < 0 {
			i, jobs = len(jobs), append(jobs, &dirJob{dir: dir, done: make(chan struct{})})
		}
		jobs[i].parts = append(jobs[i].parts, p)
	}
	return jobs, held
}

// awaitJob returns false if the job is left behind. Any stuck disk counts, because a new log may be going there, and some
// steps write to all directories.
func (m *Manager) awaitJob(job *dirJob, deadline time.Time) bool {
	for patience := time.Until(deadline); ; patience = jobPatience / 4 {
		select {
		case <-job.done:
			return true
		case <-time.After(patience):
		}
		if !isClosed(job.done) && m.someDiskIsStuck() {
			return false
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (m *Manager) deferChanges(parts []*Partition, job <-chan struct{}) {
	for _, p := range parts {
		p.isDeferred.Store(true)
		d := m.deferred[p.tp.TopicPartition()]
		if d == nil {
			d = &deferral{job: job}
			m.deferred[p.tp.TopicPartition()] = d
		}
		if !slices.Contains(d.parts, p) {
			d.parts = append(d.parts, p)
		}
	}
	m.letGo(m.image.Load(), parts)
}

// watchStuckDisks runs until the manager closes, and then waits for the jobs that were left behind.
func (m *Manager) watchStuckDisks() {
	m.every(stuckCheckMs, func() {
		if m.someDiskIsStuck() {
			m.replaceBlockedFetchers()
		}
		m.catchUp()
	})
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	for _, d := range m.deferred {
		if d.job != nil {
			<-d.job
		}
	}
}

// catchUp brings the deferred partitions whose disks work again in line with the newest image.
func (m *Manager) catchUp() {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	if len(m.deferred) == 0 {
		return
	}
	im := m.image.Load()
	var gone, live []*Partition
	var changes image.LocalChanges
	for _, p := range m.takeRecovered() {
		if m.table.Load().get(p.tp.Topic, p.tp.Partition) != p {
			gone = append(gone, p)
			continue
		}
		live = append(live, p)
		_, reg := m.assigned(im, p.tp.TopicPartition())
		changes.Add(m.opts.NodeID, image.LocalPartition{TP: p.tp, After: reg})
	}
	m.deleteLogs(gone)
	m.applyChanges(im, changes, live)
	for _, p := range live {
		p.isDeferred.Store(m.deferred[p.tp.TopicPartition()] != nil)
	}
	m.reconsider(live)
}

// takeRecovered ends the deferrals that nothing holds up any more, and returns their partitions.
func (m *Manager) takeRecovered() (parts []*Partition) {
	byName := func(a, b types.TopicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}
	for _, name := range slices.SortedFunc(maps.Keys(m.deferred), byName) {
		d := m.deferred[name]
		if (d.job == nil || isClosed(d.job)) && !slices.ContainsFunc(d.parts, m.isOnStuckDisk) {
			parts = append(parts, d.parts...)
			delete(m.deferred, name)
		}
	}
	return parts
}

// replaceBlockedFetchers moves the replicas on working disks away from fetchers that hang in an append to another disk.
func (m *Manager) replaceBlockedFetchers() {
	silentSinceMs := m.opts.SteadyMs() - m.opts.Config.FetchWaitMaxMs - silentLeaderMs
	var stranded []*Partition
	m.fetchers.mu.Lock()
	for _, f := range m.fetchers.all {
		if f.isBlocked || f.heardMs.Load() > silentSinceMs {
			continue
		}
		parts := f.partitions()
		if f.isBlocked = slices.ContainsFunc(parts, m.isOnStuckDisk); f.isBlocked {
			stranded = append(stranded, slices.DeleteFunc(parts, m.isOnStuckDisk)...)
		}
	}
	m.fetchers.mu.Unlock()
	m.assignFetchers(stranded)
}
