package log

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// TestRestartAfterFailedSync: an fsync fails, and the kernel drops the pages that it could
// not write. The process is started again, but not the machine. The records can still be
// read from the page cache, so recovery finds them. It must write them again before they
// count as durable: otherwise a power cut takes away what consumers have read meanwhile.
func TestRestartAfterFailedSync(t *testing.T) {
	mem := vfs.NewMem()
	var broken atomic.Bool
	fs := errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind != errfs.Sync || !broken.Load() {
			return nil
		}
		mem.DropDirty(op.Path)
		return &errfs.Fault{Err: syscall.EIO}
	}})
	cfg := crashConfig()
	h := mustStart(t, fs, cfg)
	h.quiet()
	l := h.log(t)
	if _, err := appendValues(l, day0, "on disk"); err != nil {
		t.Fatal(err)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	if err := h.m.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	for at := int64(1); l.SegmentCount() < 3; at += 2 {
		for i, b := range [][]byte{txnBatch(at, 7, int32(at/2), ""), txnBatch(at+1, 7, -1, "abort")} {
			if _, err := l.AppendAsFollower(b, 0); err != nil {
				t.Fatal(i, err)
			}
		}
	}
	end := l.LogEndOffset()
	aborted, err := l.AbortedTxns(0, end)
	if err != nil {
		t.Fatal(err)
	}
	broken.Store(true)
	if err := l.Flush(); err == nil {
		t.Fatal("the fsync did not fail")
	}
	for _, s := range l.Segments() { // writeback fails for the other files too
		for _, suffix := range []string{segment.LogSuffix, segment.TxnIndexSuffix} {
			mem.DropDirty(filepath.Join(l.Path(), segment.FileName(s.BaseOffset, suffix)))
		}
	}
	broken.Store(false)
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}

	h = mustStart(t, fs, cfg)
	h.quiet()
	l = h.log(t)
	if l.LogEndOffset() != end || l.DurableEndOffset() != end {
		t.Fatalf("after the restart the log ends at %d, durable up to %d, want %d", l.LogEndOffset(), l.DurableEndOffset(), end)
	}
	l.producers.sinceSnap = snapshotBytes // a start that loads the snapshot does not read the markers again
	if err := h.m.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	left := mem.CrashClone(vfs.CrashOptions{})
	h = mustStart(t, left, cfg)
	l = h.log(t)
	if got, err := readAll(l, 0, l.LogEndOffset()); err != nil || int64(len(got)) != end {
		t.Errorf("after the power cut there are %d records, want %d: %v\n%s", len(got), end, err, strings.TrimSpace(h.logged.String()))
	}
	if got, err := l.AbortedTxns(0, end); err != nil || len(got) != len(aborted) {
		t.Errorf("after the power cut there are %d aborted transactions, want %d: %v", len(got), len(aborted), err)
	}
}
