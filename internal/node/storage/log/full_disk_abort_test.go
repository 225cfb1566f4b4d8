package log

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// The marker may still fit the last block of the log when its index entry finds no room.
func TestAbortOnAFullDiskCanBeRepeated(t *testing.T) {
	var full atomic.Bool
	h := mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if full.Load() && strings.HasSuffix(op.Path, segment.TxnIndexSuffix) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}}), testConfig())
	defer func() { _ = h.stop(false) }()
	h.quiet()
	l := h.log(t)
	if _, err := l.AppendAsFollower(txnBatch(0, 7, 0, ""), 0); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	if _, err := l.AppendAsFollower(txnBatch(1, 7, -1, "abort"), 0); err == nil || l.LogEndOffset() != 1 {
		t.Fatalf("the log ends at %d, want 1 and an error: %v", l.LogEndOffset(), err)
	}
	full.Store(false)
	if _, err := l.AppendAsFollower(txnBatch(1, 7, -1, "abort"), 0); err != nil {
		t.Fatal(err)
	}
	if got, err := l.AbortedTxns(0, 2); err != nil || len(got) != 1 {
		t.Errorf("aborted transactions: %v, %v", got, err)
	}
}

// Another log that lacks a descriptor closes idle files. If that hit the transaction index between
// the marker and its entry, and it could not be opened again, the directory would go offline.
func TestAbortKeepsItsIndexOpen(t *testing.T) {
	var aborting, lacking atomic.Bool
	var h *host
	h = mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Write && strings.HasSuffix(op.Path, segment.LogSuffix) && aborting.Swap(false) {
			for h.m.cache.CloseIdle() {
			}
			lacking.Store(true)
		}
		if op.Kind == errfs.OpenReadWrite && lacking.Load() {
			return &errfs.Fault{Err: syscall.EMFILE}
		}
		return nil
	}}), testConfig())
	defer func() { _ = h.stop(false) }()
	h.quiet()
	l := h.log(t)
	if _, err := l.AppendAsFollower(txnBatch(0, 7, 0, ""), 0); err != nil {
		t.Fatal(err)
	}
	aborting.Store(true)
	_, err := l.AppendAsFollower(txnBatch(1, 7, -1, "abort"), 0)
	if lacked := lacking.Swap(false); err != nil || !lacked {
		t.Fatalf("abort: %v; descriptors were lacking: %v", err, lacked)
	}
	if got, err := l.AbortedTxns(0, 2); err != nil || len(got) != 1 {
		t.Errorf("aborted transactions: %v, %v", got, err)
	}
}
