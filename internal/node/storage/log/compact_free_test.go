package log

import (
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// The scheduler opens a large file before it is removed, and then frees it in steps.
func TestTheCleanerLeavesTheFreeingOfALargeSegmentToTheScheduler(t *testing.T) {
	var swapped, keptOpen atomic.Bool
	fs := errfs.Wrap(vfs.NewMem(), errfs.Hooks{After: func(op errfs.Op, _ error) {
		switch {
		case op.Kind == errfs.Rename && strings.HasSuffix(op.Path, ".log.cleaned"):
			swapped.Store(true)
		case op.Kind == errfs.OpenReadWrite && path.Base(op.Path) == "00000000000000000000.log" && swapped.Load():
			keptOpen.Store(true)
		}
	}})
	const valueBytes, segmentBytes = 512 << 10, 8 << 20
	cfg := compactConfig()
	cfg.SegmentBytes = segmentBytes
	h := mustStart(t, fs, cfg)
	defer func() { need(t, h.stop(true)) }()
	j := &history{l: h.log(t)}
	for range segmentBytes/valueBytes + 1 {
		need(t, j.append(keyed(j.end(), -1, -1, false, "key="+strings.Repeat("v", valueBytes))))
	}
	need(t, j.flush())
	if h.m.CleanNow() == 0 {
		t.Fatal("nothing was cleaned")
	}
	if !keptOpen.Load() {
		t.Error("the replaced segment was freed at once")
	}
}
