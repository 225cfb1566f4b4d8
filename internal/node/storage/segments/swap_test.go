package segments_test

import (
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// A start that finds a .swap file beside a .cleaned file deletes both. So the last rename of one compaction must be
// durable before the next compaction begins, also if its fsync has found no descriptor, or a kill has prevented it.
func TestNoCompactionBeginsBeforeTheLastRenameIsDurable(t *testing.T) {
	recovered := segments.Start{RecoveryPoint: 4, HolesFrom: 4}
	for _, isKilled := range []bool{false, true} {
		mem := vfs.NewMem()
		list := compactWithoutLastSync(t, mem)
		var err error
		if isKilled {
			if list, _, err = open(mem, recovered); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := list.CreateCleaned(list.View()[:1]); err != nil {
			t.Fatal(err)
		}
		for seed := range uint64(50) {
			after, _, err := open(mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed}), recovered)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := offsets(after); got != "[2 3]" {
				t.Fatalf("killed %v, seed %d: the log has the offsets %s after a power cut: %v", isKilled, seed, got, err)
			}
		}
	}
}

// compactWithoutLastSync returns a log of the offsets 2 and 3. The fsync after the last rename of its compaction has failed.
func compactWithoutLastSync(t *testing.T, mem *vfs.Mem) *segments.List {
	t.Helper()
	failsNextSync := false
	list, _, err := open(errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		switch {
		case op.Kind == errfs.Rename && strings.HasSuffix(op.Path, segment.LogSuffix+segment.SwapSuffix):
			failsNextSync = true
		case op.Kind == errfs.SyncDir && failsNextSync:
			failsNextSync = false
			return &errfs.Fault{Err: syscall.EMFILE}
		}
		return nil
	}}), segments.Start{})
	if err != nil {
		t.Fatal(err)
	}
	fill(t, list, 0, 4)
	old := list.View()[:1]
	fresh, err := list.CreateCleaned(old)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(fresh.Append(batchAt(t, 2).Bytes), fresh.Seal(), fresh.Sync(), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	if _, err := list.Replace(&sync.Mutex{}, old, fresh); err != nil {
		t.Fatal(err)
	}
	return list
}

// A start finds the .swap file of a process that was killed before it had fsynced that name. If the start removed the old
// segments first, a power cut could turn the file into a .cleaned file again, which the next start deletes.
func TestAStartFsyncsTheSwapFileBeforeItRemovesTheOldSegments(t *testing.T) {
	recovered := segments.Start{RecoveryPoint: 4, HolesFrom: 4}
	mem := vfs.NewMem()
	list, _, err := open(mem, segments.Start{})
	if err != nil {
		t.Fatal(err)
	}
	fill(t, list, 0, 4)
	fresh, err := list.CreateCleaned(list.View()[:1])
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(fresh.Append(batchAt(t, 2).Bytes), fresh.Seal(), fresh.Sync(), mem.SyncDir("/"), fresh.Rename(segment.SwapSuffix))
	if err != nil {
		t.Fatal(err)
	}
	var left []*vfs.Mem
	_, _, err = open(errfs.Wrap(mem, errfs.Hooks{After: func(op errfs.Op, _ error) {
		for seed := range uint64(20) {
			if op.Kind.Changes() {
				left = append(left, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed}))
			}
		}
	}}), recovered)
	if err != nil {
		t.Fatal(err)
	}
	for i, disk := range left {
		after, _, err := open(disk, recovered)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := offsets(after); !strings.HasSuffix(got, "2 3]") {
			t.Fatalf("the log has the offsets %s after power cut %d: %v", got, i, err)
		}
	}
}
