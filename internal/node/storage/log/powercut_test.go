package log

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestPowerCutUnderLoad cuts the power at a random moment while several partitions are
// written in strict mode, with rolls, checkpoints and retention. Everything below
// DurableEndOffset must be there.
func TestPowerCutUnderLoad(t *testing.T) {
	const partitions, cuts = 3, 90
	cfg := testConfig()
	cfg.SegmentBytes = 1500
	mem := vfs.NewMem()
	// Memory is so fast that operations would hardly overlap. So let other goroutines run
	// in between.
	slow := errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Write || op.Kind == errfs.Sync {
			for range op.Index % 7 {
				runtime.Gosched()
			}
		}
		return nil
	}})
	h := mustStart(t, slow, cfg, func(o *ManagerOptions) {
		o.CheckpointBytes = 2000
		o.OnDurable = func(l *Log) { l.SetHighWatermark(l.DurableEndOffset()) }
	})
	var logs []*Log
	for p := range int32(partitions) {
		l, err := h.m.Create(types.TopicPartition{Topic: "t", Partition: p}, testID, cfg)
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	for cut := range cuts {
		var wg sync.WaitGroup
		for _, l := range logs {
			wg.Go(func() { someAppends(t, l) })
		}
		for range cut * 50 {
			runtime.Gosched() // cut at a different moment each time
		}
		promised := make([]int64, partitions)
		for p, l := range logs {
			promised[p] = l.DurableEndOffset()
		}
		left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: []int{0, 50, 100}[cut%3], Seed: uint64(cut)})
		wg.Wait()
		if err := survives(left, h, promised); err != nil {
			t.Fatalf("cut %d: %v", cut, err)
		}
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
}

func someAppends(t *testing.T, l *Log) {
	for range 20 {
		at := l.LogEndOffset()
		values := []string{fmt.Sprintf("value of %d", at), fmt.Sprintf("value of %d", at+1)}
		if _, err := appendValues(l, day0+at, values...); err != nil {
			t.Error(err)
			return
		}
	}
}

func survives(left vfs.FS, h *host, promised []int64) error {
	g, err := start(left, h.cfg)
	if err != nil {
		return err
	}
	defer func() { _ = g.stop(false) }()
	for p, want := range promised {
		l, ok := g.m.Get(types.TopicPartition{Topic: "t", Partition: int32(p)})
		if !ok && want == 0 {
			continue // a log without records may lose its directory (SyncNames)
		}
		if !ok || l.LogEndOffset() < want {
			return fmt.Errorf("partition %d (there: %v) ends below %d\n%s", p, ok, want, g.logged)
		}
		// Before the first fsync, a power cut can lose the name of the first segment but
		// not that of the second. The log then begins with the second.
		from := l.LogStartOffset()
		if from > 0 && want > 0 {
			return fmt.Errorf("partition %d begins at %d, although %d offsets were durable", p, from, want)
		}
		got, err := readAll(l, from, l.LogEndOffset())
		if err != nil {
			return err
		}
		if int64(len(got)) != l.LogEndOffset()-from {
			return fmt.Errorf("partition %d has %d records in [%d, %d)", p, len(got), from, l.LogEndOffset())
		}
		for i, v := range got {
			if off := from + int64(i); v != fmt.Sprintf("%d:value of %d", off, off) {
				return fmt.Errorf("partition %d offset %d holds %s", p, off, v)
			}
		}
	}
	return nil
}
