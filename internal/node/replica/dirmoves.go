package replica

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// copyBytes is the size of a copy's steps if no throttle asks for less.
	copyBytes = 1 << 20
	// confirmPause is how often a copy that has caught up looks whether the controller has agreed.
	confirmPause = 10 * time.Millisecond
)

// dirMoves has the moves between the data directories of this broker (KIP-113).
type dirMoves struct {
	// mu is held while a move begins or is cancelled. It is taken before Manager.applyMu.
	mu      sync.Mutex
	closed  bool
	turns   map[*logdir.Dir]chan struct{} // one move at a time copies into each
	running sync.WaitGroup

	preferred preferredDirs
}

// dirMove takes a replica to another data directory, in three steps:
//
//  1. It copies the log while that is in use.
//  2. When the copy has caught up, it has the new directory reported, and waits until the metadata names
//     it. So the directory in the metadata always has the log or its copy. If the other disk is missing at a
//     start, the copy shows that the log is there, and no empty one is made in its place.
//  3. It holds up the partition, copies the rest and switches (log.Future.Switch).
type dirMove struct {
	p      *Partition
	future *log.Future
	cancel context.CancelFunc
	done   chan struct{}
	// announced is set from step 2 on.
	announced atomic.Bool

	credit  partition.Credit
	trouble backoff
}

// MoveToDir begins to move a replica to the data directory at path. It ends an earlier move to another
// one, so naming the directory that the replica is in cancels a move.
func (m *Manager) MoveToDir(tp types.TopicPartition, path string) error {
	dirs := m.dirs()
	same := func(other string) bool { return filepath.Clean(other) == filepath.Clean(path) }
	at := slices.IndexFunc(dirs, func(d *logdir.Dir) bool { return same(d.Path) })
	switch {
	case at < 0 && !slices.ContainsFunc(m.opts.FailedDirs, same):
		return kerrors.LogDirNotFound
	case at < 0 || dirs[at].IsOffline():
		return kerrors.KafkaStorageError
	}
	to := dirs[at]
	m.dirMoves.mu.Lock()
	defer m.dirMoves.mu.Unlock()
	p, code := m.local(tp)
	switch {
	case m.dirMoves.closed:
		return kerrors.ReplicaNotAvailable
	case code != kerrors.None:
		return m.preferDir(tp, to, code)
	}
	v, old := p.view.Load(), p.move.Load()
	switch {
	case v.check() != kerrors.None:
		return kerrors.KafkaStorageError
	case old != nil && old.future.Dir() == to:
		return nil
	case v.log.Dir() != to && slices.Contains(m.logs.Cordoned(), to.ID):
		return kerrors.New(kerrors.InvalidReplicaAssignment, "%s is cordoned", to.Path)
	case old != nil:
		old.cancel()
		<-old.done
	}
	return m.redirect(p, to)
}

// preferDir answers for a replica that this broker does not have, and remembers where to create it.
func (m *Manager) preferDir(tp types.TopicPartition, to *logdir.Dir, absent kerrors.Code) error {
	if slices.Contains(m.CordonedDirs(), to.ID) {
		return kerrors.New(kerrors.InvalidReplicaAssignment, "%s is cordoned", to.Path)
	}
	m.dirMoves.preferred.put(tp, to)
	if absent == kerrors.UnknownTopicOrPartition {
		return absent
	}
	return kerrors.ReplicaNotAvailable // Kafka's tool asks again until a reassignment has created it
}

// redirect replaces the copy of a partition that no dirMove works on. A copy in the directory that the
// metadata names has to stay, so its move goes on instead. The caller holds m.dirMoves.mu.
func (m *Manager) redirect(p *Partition, to *logdir.Dir) error {
	m.applyMu.Lock() // so that the log is not deleted, and replaced by that of another topic
	defer m.applyMu.Unlock()
	v := p.view.Load()
	if v.deleted || p.isDeferred.Load() {
		return kerrors.ReplicaNotAvailable
	}
	if f := v.log.Future(); f != nil {
		if dir, _ := m.dirInMetadata(p); dir == f.Dir().ID && !f.Dir().IsOffline() {
			m.startMove(p, f) // from step 1, in which the old directory is reported again
			return kerrors.New(kerrors.ReplicaNotAvailable, "the controller has %s in %s already", p.tp.TopicPartition(), f.Dir().Path)
		}
		if err := f.Discard(); err != nil && !f.Dir().IsOffline() {
			return err
		}
	}
	if v.log.Dir() == to {
		return nil
	}
	f, err := m.logs.BeginFuture(p.tp.TopicPartition(), to.ID)
	if err == nil {
		m.startMove(p, f)
	}
	return err
}

// ResumeMoves goes on with the moves between data directories that a stop or a crash has interrupted.
// Call it once, after SetStraysAside.
func (m *Manager) ResumeMoves() {
	m.dirMoves.mu.Lock()
	defer m.dirMoves.mu.Unlock()
	for _, p := range m.table.Load().all() {
		if l := p.view.Load().log; l != nil && l.Future() != nil && p.move.Load() == nil && !m.dirMoves.closed {
			m.startMove(p, l.Future())
		}
	}
}

// startMove is called with m.dirMoves.mu held.
func (m *Manager) startMove(p *Partition, f *log.Future) {
	ms := &m.dirMoves
	if ms.turns[f.Dir()] == nil {
		ms.turns[f.Dir()] = make(chan struct{}, 1)
	}
	turn := ms.turns[f.Dir()]
	ctx, cancel := context.WithCancel(context.Background())
	mv := &dirMove{p: p, future: f, cancel: cancel, done: make(chan struct{})}
	p.move.Store(mv)
	m.setReplicated() // the reports to the controller wait for that
	ms.running.Go(func() {
		defer close(mv.done)
		defer cancel()
		select {
		case turn <- struct{}{}:
			mv.run(ctx)
			<-turn
		case <-ctx.Done():
		case <-m.stop:
		}
		p.move.Store(nil)
		m.reportSoon(p) // the metadata may name a directory that it has not reached
	})
}

// close waits for the moves to end, after Manager.stop is closed. Their copies stay.
func (ms *dirMoves) close() {
	ms.mu.Lock()
	ms.closed = true
	ms.mu.Unlock()
	ms.running.Wait()
}

func (mv *dirMove) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		case <-mv.p.m.stop:
			return
		}
		pause, err := mv.step()
		v := mv.p.view.Load()
		switch {
		case v.deleted || v.log.Dir() == mv.future.Dir():
			return
		case err == nil:
			mv.trouble.passed()
		case !mv.mayGoOn(v, err):
			return
		default:
			pause = time.Until(mv.trouble.until)
		}
		timer.Reset(pause)
	}
}

// mayGoOn handles the error of a step. A full disk only delays the move.
func (mv *dirMove) mayGoOn(v *view, err error) bool {
	m, f := mv.p.m, mv.future
	logger := m.opts.Logger.With("partition", mv.p.tp.TopicPartition().String(), "to", f.Dir().Path, "error", err)
	switch {
	case v.log.Dir().IsOffline():
		logger.Error("a move between data directories has stopped, because the one that has the log has failed; the copy is kept")
	case f.Dir().IsOffline() || v.log.Future() != f || kerrors.CodeOf(err) != kerrors.KafkaStorageError:
		logger.Error("a move between data directories has failed; the log stays where it is")
		_ = f.Discard() // if that fails, the next start finds the copy and tries the move again
	default:
		if mv.trouble.failed(m.opts.Config.FetchBackoffMs) {
			logger.Warn("a move between data directories cannot go on; it keeps trying")
		}
		return true
	}
	return false
}

// step copies a portion, and switches if it is time. It returns how long to pause.
func (mv *dirMove) step() (pause time.Duration, err error) {
	m, f := mv.p.m, mv.future
	maxBytes, t := copyBytes, m.throttles.copied.choose(true, true)
	if mv.announced.Load() {
		t = nil // it has caught up, and all that it lacks would have to be copied while the partition waits
	}
	if t != nil {
		_, end := f.Ends()
		mv.credit.Grown(end)
		var holdMs int64
		if maxBytes, holdMs = t.allow(m.opts.SteadyMs(), &mv.credit); maxBytes == 0 {
			return time.Duration(holdMs) * time.Millisecond, nil
		}
	}
	began := time.Now()
	copied, err := f.Copy(maxBytes)
	m.throttles.copied.bytes.Add(copied.Bytes)
	if t != nil {
		t.pay(m.opts.SteadyMs(), copied.Bytes-t.free(&mv.credit, copied.Offsets, copied.Bytes))
	}
	switch {
	case err != nil:
		return 0, err
	case !copied.All:
		return f.PauseAfter(began, copied)
	case !mv.announced.Load():
		if err := f.Prepare(); err != nil {
			return 0, err
		}
		mv.announced.Store(true)
		m.reportSoon(mv.p)
		return 0, nil
	case !mv.confirmed() || mv.p.isDeferred.Load():
		return confirmPause, nil
	}
	return 0, mv.switchLogs()
}

// confirmed reports whether the metadata has the replica in the new directory.
func (mv *dirMove) confirmed() bool {
	dir, tracked := mv.p.m.dirInMetadata(mv.p)
	return !tracked || dir == mv.future.Dir().ID
}

// dirInMetadata returns where the controller has a replica of this broker. tracked is false if the metadata
// names no directories.
func (m *Manager) dirInMetadata(p *Partition) (dir types.UUID, tracked bool) {
	_, reg := m.assigned(m.image.Load(), p.tp.TopicPartition())
	if reg == nil {
		return types.LostDir, true
	}
	return reg.Directory(m.opts.NodeID)
}

// switchLogs is step 3. Appends, reads and changes of the metadata wait for it.
func (mv *dirMove) switchLogs() error {
	p, m := mv.p, mv.p.m
	if err := mv.future.Prepare(); err != nil { // the controller may have taken long
		return err
	}
	m.applyMu.Lock()
	if p.view.Load().deleted || p.isDeferred.Load() {
		m.applyMu.Unlock()
		return nil
	}
	p.leadership.Lock()
	l, err := mv.future.Switch()
	p.mu.Lock()
	l.SetHighWatermark(max(p.core.HighWatermark(), l.HighWatermark()))
	p.view.Store(&view{View: p.core.View(), p: p, log: l})
	p.mu.Unlock()
	p.leadership.Unlock()
	m.applyMu.Unlock()
	if l.Dir().IsOffline() { // OnDirOffline may have looked before the view had l
		m.resign(p)
		return err
	}
	p.durable()
	m.CheckpointHighWatermarks()
	return err
}
