package log

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// A restore point would take a read without records and without an error for a hole that the cleaner has left.
func TestReadKeptNoticesASegmentThatAFullDiskHasEmptied(t *testing.T) {
	var full atomic.Bool
	h := mustStart(t, failing(vfs.NewMem(), &full, syscall.ENOSPC, func(op errfs.Op) bool { return op.MayCreate }), crashConfig())
	defer h.stop(false)
	h.quiet()
	l := h.log(t)
	follow(t, l, inEpoch(0, 1, 10), inEpoch(1, 1, 10))
	l.SetHighWatermark(2)
	need(t, l.IncrementLogStartOffset(2))
	full.Store(true)
	l.DeleteOldSegments(day0) // it fails for the next segment
	if size := l.SizeBytes(); size != record.HeaderSize {
		t.Fatalf("the log keeps %d bytes, and not only a placeholder", size)
	}
	if records, err := l.ReadKept(0, 1, 1<<20); err == nil {
		t.Errorf("it reads %d bytes, without an error", records.Len)
	}
}
