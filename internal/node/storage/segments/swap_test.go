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
// durable before the next compaction begins, also if its fsync has found no descriptor.
func TestNoCompactionBeginsBeforeTheLastRenameIsDurable(t *testing.T) {
	mem := vfs.NewMem()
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
	if _, err := list.CreateCleaned(list.View()[:1]); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(50) {
		after, _, err := open(mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed}), segments.Start{RecoveryPoint: 4, HolesFrom: 4})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := offsets(after); got != "[2 3]" {
			t.Fatalf("seed %d: the log has the offsets %s after a power cut: %v", seed, got, err)
		}
	}
}
