package log

import (
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// testReplica is one replica of a replicaSet.
type testReplica struct {
	*host
	id   int
	disk *faultyDisk
	l    *Log

	// promised is the offset below which a crash must lose nothing.
	promised int64
	// committed is its high watermark, as if every change of that were saved at once.
	committed int64
	// cutting is set while a crash may undo a truncation, which looks like a loss.
	cutting bool

	inSync   bool
	away     int   // fetches that it still misses
	reported int64 // its durable end, as the leader knows it
	compared bool  // the leader has accepted its position

	mayMissDeletions bool // the leader has changed while it was out of sync
}

// crash says what a crash leaves. All unsynced data outlives a kill.
type crash struct {
	kill bool
	vfs.CrashOptions
}

// faultyDisk is a disk in memory that gets a fault after a number of operations.
type faultyDisk struct {
	mem *vfs.Mem

	mu sync.Mutex
	// in counts the operations until the fault. It is 0 if none is planned.
	in    int
	crash *crash   // the fault, unless it is a shortage
	left  *vfs.Mem // by that crash
	// shortage lasts for so many further operations that it can hit.
	shortage syscall.Errno
	lasts    int
	refused  bool
}

func (d *faultyDisk) before(op errfs.Op) *errfs.Fault {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.in > 0 {
		if d.in--; d.in > 0 {
			return nil
		}
		if d.crash != nil {
			d.left = d.after(*d.crash)
		}
	}
	hits := []errfs.Kind{errfs.Create, errfs.OpenReadWrite, errfs.Open, errfs.List, errfs.SyncDir}
	if d.shortage == syscall.ENOSPC {
		hits = []errfs.Kind{errfs.Create, errfs.OpenReadWrite, errfs.MkdirAll, errfs.Rename, errfs.Write}
	}
	if d.lasts == 0 || !slices.Contains(hits, op.Kind) {
		return nil
	}
	if _, err := d.mem.Stat(op.Path); d.shortage == syscall.ENOSPC && op.Kind == errfs.OpenReadWrite && (err == nil || !op.MayCreate) {
		return nil // only a new file needs space
	}
	if op.Kind == errfs.Write && strings.HasSuffix(op.Path, segment.TxnIndexSuffix) {
		return nil // an append has reserved that space
	}
	d.lasts, d.refused = d.lasts-1, true
	return &errfs.Fault{Err: d.shortage, ShortBytes: op.SizeBytes / 2}
}

// after returns what a crash leaves now.
func (d *faultyDisk) after(c crash) *vfs.Mem {
	if c.kill {
		c.UnsyncedPercent = 100
	}
	return d.mem.CrashClone(c.CrashOptions)
}

func (d *faultyDisk) heal() { d.in, d.crash, d.lasts = 0, nil, 0 }

// calm calls fn while the disk has no fault.
func (d *faultyDisk) calm(fn func()) {
	in, lasts := d.in, d.lasts
	d.in, d.lasts = 0, 0
	defer func() { d.in, d.lasts = in, lasts }()
	fn()
}

func (s *replicaSet) drawCrash() crash {
	return crash{kill: s.rng.IntN(3) == 0, CrashOptions: vfs.CrashOptions{UnsyncedPercent: 50 * s.rng.IntN(2), Seed: s.rng.Uint64()}}
}

// try runs a step on r, and may plan a fault for one of its next operations.
func (s *replicaSet) try(r *testReplica, what string, step func() error) {
	s.note("%d: %s", r.id, what)
	d := r.disk
	if n := s.rng.IntN(30); n < 2 && d.in == 0 && d.lasts == 0 {
		if d.in = 1 + s.rng.IntN(30); n == 0 {
			d.crash = new(s.drawCrash())
		} else {
			d.shortage, d.lasts = []syscall.Errno{syscall.ENOSPC, syscall.EMFILE}[s.rng.IntN(2)], 1+s.rng.IntN(12)
		}
	}
	d.refused = false
	err := step()
	if d.left != nil { // the process did not live to see the end of the step
		s.did["crash in a step"]++
		s.restart(r, d.left, true)
		return
	}
	if d.refused {
		s.did["shortage"]++
		s.note("  %v: %v", d.shortage, err)
	}
	if r.dir.IsOffline() || err != nil && !d.refused {
		s.fail(r, "%s: %v; the data directory is offline: %v", what, err, r.dir.Err())
	}
	r.settled()
}

// must runs a step on a disk without faults.
func (s *replicaSet) must(r *testReplica, what string, step func() error) {
	if err := step(); err != nil {
		s.fail(r, "%s: %v", what, err)
	}
	r.settled()
}

// settled notes what the log promises after a step.
func (r *testReplica) settled() {
	r.committed = max(min(r.committed, r.l.LogEndOffset()), r.l.HighWatermark())
	if r.cutting = r.l.pointAhead.Load(); !r.cutting && r.l.DurableEndOffset() > r.l.LogStartOffset() {
		r.promised = r.l.DurableEndOffset()
	}
}

// boot starts the process of r on a disk.
func (s *replicaSet) boot(r *testReplica, mem *vfs.Mem) {
	r.disk = &faultyDisk{mem: mem}
	files := 2 + s.rng.IntN(8) // so few that files have to be opened again
	h, err := start(errfs.Wrap(mem, errfs.Hooks{Before: r.disk.before}), s.cfg, smallJournal, func(o *ManagerOptions) {
		o.MaxOpenFiles = files
		o.DecidesRetention = func(*Log) bool { return r == s.leader }
	})
	if err != nil {
		s.fail(r, "start: %v", err)
	}
	h.quiet()
	h.now.Store(s.nowMs)
	r.host, r.l, r.compared = h, h.log(s.t), false
}

// crash ends r between two steps. What a kill leaves unsynced, a later power cut may still take.
func (s *replicaSet) crash(r *testReplica) {
	left := r.disk.mem
	if c := s.drawCrash(); !c.kill {
		left = r.disk.after(c)
	}
	s.restart(r, left, false)
}

func (s *replicaSet) stopCleanly(r *testReplica) {
	r.disk.heal()
	s.must(r, "finish a truncation", r.l.appendable)
	end := r.l.LogEndOffset()
	s.must(r, "stop", func() error { return r.stop(true) })
	s.restart(r, r.disk.mem, false)
	if r.l.LogEndOffset() != end {
		s.fail(r, "the log ended at %d, and at %d after a clean stop", end, r.l.LogEndOffset())
	}
}

// restart ends the process of r and starts it on what is left of its disk.
func (s *replicaSet) restart(r *testReplica, left *vfs.Mem, inStep bool) {
	r.disk.heal()
	_ = r.stop(false)
	s.boot(r, left)
	start, end := r.l.LogStartOffset(), r.l.LogEndOffset()
	s.note("%d has restarted with %d to %d, in a step: %v", r.id, start, end, inStep)
	if end < r.promised {
		s.fail(r, "it was durable up to %d, and ends at %d after a restart", r.promised, end)
	}
	lost := r.m.LostRecords().Any()
	if lost && !r.cutting && r.m.SetAsideBatches() == 0 {
		s.fail(r, "it reports lost records without a reason")
	}
	r.m.ForgetLostRecords()
	// Records below the log start need not outlive a crash, so it may be behind the others now.
	if others := slices.DeleteFunc(s.inSync(), func(o *testReplica) bool { return o == r }); len(others) > 0 && (lost || r.cutting || end < s.history.committed) {
		r.inSync = false
	}
	r.cutting, r.reported = false, 0
	r.committed = min(r.committed, end)
	if r.inSync && !s.strict && end < s.history.committed {
		s.electUncleanly(r) // the last leader, after a power cut
	} else if r == s.leader {
		in := s.inSync()
		s.changeLeader(in[s.rng.IntN(len(in))])
	}
}
