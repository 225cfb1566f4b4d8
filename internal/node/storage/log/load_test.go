package log

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A start with very many partitions spends its time on these calls.
func TestStartAfterAKillNeedsFewCallsForAnIdleLog(t *testing.T) {
	mem := vfs.NewMem()
	h := withIdleLogs(t, mem, 1)
	if _, err := h.m.Create(types.TopicPartition{Topic: "empty"}, testID, h.cfg); err != nil {
		t.Fatal(err)
	}
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}
	var idle, empty atomic.Int64
	h = mustStart(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if strings.Contains(op.Path, "/idle-0") {
			idle.Add(1)
		} else if strings.Contains(op.Path, "/empty-0") {
			empty.Add(1)
		}
		return nil
	}}), h.cfg)
	defer h.stop(false)
	if idle.Load() > 16 || empty.Load() > 8 {
		t.Errorf("%d calls for a log with a record, and %d for an empty one", idle.Load(), empty.Load())
	}
}
