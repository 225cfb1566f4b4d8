package log

import (
	"errors"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// purged starts a host whose test partition has no records left. Its log start is above
// 0, and the checkpoint files contain it.
func purged(t *testing.T, fs vfs.FS) *host {
	t.Helper()
	h := mustStart(t, fs, testConfig())
	h.quiet()
	l := h.log(t)
	if _, err := appendValues(l, day0, "a", "b", "c"); err != nil {
		t.Fatal(err)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(3)
	if err := l.IncrementLogStartOffset(3); err != nil {
		t.Fatal(err)
	}
	if err := h.m.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	return h
}

// recreate creates the partition again, for a new topic of the same name, with one
// durable record.
func (h *host) recreate(t *testing.T) {
	t.Helper()
	l, err := h.m.Create(testTP, types.UUID{9}, h.cfg)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := appendValues(l, day0, "acknowledged"); err != nil {
		t.Fatal(err)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
}

func wantRecreated(t *testing.T, left vfs.FS) {
	t.Helper()
	l, ok := mustStart(t, left, testConfig()).m.Get(testTP)
	if !ok {
		t.Fatal("the log of the new topic is gone")
	}
	if start, end := l.LogStartOffset(), l.LogEndOffset(); start != 0 || end != 1 {
		t.Errorf("the log of the new topic is [%d, %d) after a kill, want [0, 1)", start, end)
	}
}

// TestKillAfterTopicIsRecreatedDuringACheckpoint: a topic is created again while the
// first checkpoint without the old topic is still being written. Until that file is on
// disk, a restart would give the new log the log start of the old topic.
func TestKillAfterTopicIsRecreatedDuringACheckpoint(t *testing.T) {
	mem := vfs.NewMem()
	var hold atomic.Bool
	held, release := make(chan struct{}), make(chan struct{})
	h := purged(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Create && hold.CompareAndSwap(true, false) {
			close(held)
			<-release
		}
		return nil
	}}))
	if err := h.m.Delete(testTP); err != nil {
		t.Fatal(err)
	}
	hold.Store(true)
	written := make(chan error)
	go func() { written <- h.m.Checkpoint() }()
	<-held
	var left *vfs.Mem
	var recreated atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.recreate(t)
		left = mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
		recreated.Store(true)
	}()
	for range 100_000 { // more than enough time to finish, if it did not wait for the checkpoint
		if recreated.Load() {
			break
		}
		runtime.Gosched()
	}
	close(release)
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	<-done
	wantRecreated(t, left)
}

// TestKillAfterTopicIsRecreatedAfterARestart: the process is killed after a topic was
// deleted and before the next checkpoint. So the files still contain the old topic when
// the new one is created.
func TestKillAfterTopicIsRecreatedAfterARestart(t *testing.T) {
	mem := vfs.NewMem()
	h := purged(t, mem)
	if err := h.m.Delete(testTP); err != nil {
		t.Fatal(err)
	}
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}
	h = mustStart(t, mem, testConfig())
	h.quiet()
	h.recreate(t)
	wantRecreated(t, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100}))
}

// TestFullDiskWhileATopicIsDeleted: the directory of a deleted partition cannot be renamed.
// A new topic with the same name must not get its records.
func TestFullDiskWhileATopicIsDeleted(t *testing.T) {
	var full atomic.Bool
	fsys := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if full.Load() && op.Kind == errfs.Rename {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
	h := mustStart(t, fsys, testConfig())
	if _, err := appendValues(h.log(t), day0, "old"); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	if err := h.m.Delete(testTP); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("deleted on a full disk: %v", err)
	}
	newID := types.UUID{15: 9}
	if _, err := h.m.Create(testTP, newID, h.cfg); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("created beside the old directory: %v", err)
	}
	full.Store(false)
	l, err := h.m.Create(testTP, newID, h.cfg)
	if err != nil {
		t.Fatal(err)
	}
	if l.LogEndOffset() != 0 || l.TopicID() != newID {
		t.Errorf("the new topic %s begins with a log end of %d", l.TopicID(), l.LogEndOffset())
	}
}
