package log

import (
	"runtime"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestAStrictLogGoesToTheDiskWhileItGrows(t *testing.T) {
	cfg := testConfig()
	cfg.Durability, cfg.SegmentBytes = config.Strict, 1<<30
	h := mustStart(t, vfs.NewMem(), cfg, smallJournal)
	h.quiet()
	l := h.log(t)
	for l.segs.Active().Size() < 3*trickleBytes {
		if _, err := appendValues(l, day0, strings.Repeat("x", 16<<10)); err != nil {
			t.Fatal(err)
		}
		for l.home.trickle.due.Load() > 0 {
			runtime.Gosched()
		}
		if waiting := l.segs.Active().WaitingBytes(); waiting >= trickleBytes {
			t.Fatalf("%d bytes wait for the checkpoint", waiting)
		}
	}
	if durable := l.DurableEndOffset(); durable != 0 {
		t.Errorf("%d records count as durable without an fsync", durable)
	}
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}
}
