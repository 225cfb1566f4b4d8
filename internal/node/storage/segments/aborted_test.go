package segments_test

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// withAbort returns a log of the offsets below end, whose first segment has a durable note of an abort at offset 2.
func withAbort(t *testing.T, mem *vfs.Mem, end int64) *segments.List {
	t.Helper()
	list, _, err := open(mem, segments.Start{})
	if err != nil {
		t.Fatal(err)
	}
	fill(t, list, 0, end)
	oldest := list.View()[0]
	if err := oldest.AppendAborted(index.AbortedTxn{ProducerID: 7, FirstOffset: 1, LastOffset: 2, LastStableOffset: 3}); err != nil {
		t.Fatal(err)
	}
	if _, err := oldest.SyncAborted(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(list.SyncNames(), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return list
}

func abortsIn(t *testing.T, s *segment.Segment) int {
	t.Helper()
	found, _, err := s.CollectAborted(nil, 0, 100)
	if err != nil {
		t.Fatal(err)
	}
	return len(found)
}

// Without its transaction index, a segment would show aborted records to read_committed consumers.
func TestSegmentThatAPowerCutBringsBackHasItsAborts(t *testing.T) {
	mem := vfs.NewMem()
	if _, err := withAbort(t, mem, 6).DropOldest(1); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(50) {
		list, _, err := open(mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed}), segments.Start{RecoveryPoint: 6, HolesFrom: 6})
		if err != nil {
			t.Fatal(err)
		}
		if oldest := list.View()[0]; oldest.BaseOffset() == 0 && abortsIn(t, oldest) != 1 {
			t.Fatalf("seed %d: the segment is back without its abort", seed)
		}
	}
}

// The note would hide a committed transaction that has taken the offsets of the aborted one.
func TestAbortWhoseMarkerWasLostStaysAwayAfterASecondPowerCut(t *testing.T) {
	mem, from := vfs.NewMem(), segments.Start{RecoveryPoint: 2}
	withAbort(t, mem, 2)
	mem = mem.CrashClone(vfs.CrashOptions{})
	list, _, err := open(mem, from)
	if err != nil {
		t.Fatal(err)
	}
	set := batchAt(t, 2)
	if err := errors.Join(list.Append(&set), list.Active().SyncRecords()); err != nil { // as the kernel may do by itself
		t.Fatal(err)
	}
	if list, _, err = open(mem.CrashClone(vfs.CrashOptions{}), from); err != nil {
		t.Fatal(err)
	}
	if n := abortsIn(t, list.Active()); n != 0 {
		t.Errorf("%d aborts are back", n)
	}
}

// On a full disk, a rename may end after any of the files of a segment.
func TestSegmentHasItsAbortsAfterAFailedRename(t *testing.T) {
	mem := vfs.NewMem()
	withAbort(t, mem, 6).Close()
	full := true
	list, _, err := open(errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if full && op.Kind == errfs.Rename && strings.Contains(op.Path, segment.TxnIndexSuffix) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}}), segments.Start{RecoveryPoint: 6, HolesFrom: 6})
	if err != nil {
		t.Fatal(err)
	}
	oldest := list.View()[0]
	for _, suffix := range []string{segment.SwapSuffix, segment.DeletedSuffix} {
		if err := oldest.Rename(suffix); !vfs.IsFull(err) || abortsIn(t, oldest) != 1 {
			t.Fatalf("the segment has lost its abort in a rename to %s that has ended with %v", suffix, err)
		}
	}
	full = false
	if err := oldest.Rename(""); err != nil || abortsIn(t, oldest) != 1 {
		t.Fatalf("the segment has lost its abort in a rename that has ended with %v", err)
	}
}

// The next summary would be written into that file without an fsync, and a power cut would bring its old content back.
func TestStartRemovesTheTemporaryFileOfASummary(t *testing.T) {
	mem := vfs.NewMem()
	list := withAbort(t, mem, 6)
	temporary := list.Path("09223372036854775807.summary.deleted" + checkpoint.TempSuffix)
	list.Close()
	if err := checkpoint.WriteFile(mem, temporary, []byte("an old summary")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := open(mem, segments.Start{RecoveryPoint: 6, HolesFrom: 6}); err != nil {
		t.Fatal(err)
	}
	if _, err := mem.Stat(temporary); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file is still there: %v", err)
	}
}
