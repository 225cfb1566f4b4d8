package checkpoint

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestPropertyTableEqualsAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var table Table
	model := map[types.TopicPartition]int64{}
	for step := range 30_000 {
		tp := types.TopicPartition{Topic: fmt.Sprint("t", rng.IntN(3)), Partition: rng.Int32N(2 * pageRows)}
		if growing := step/6000%2 == 0; growing && rng.IntN(4) > 0 { // in between, the table runs empty
			model[tp] = rng.Int64N(3) * 999
			table.Set(tp, model[tp])
		} else {
			delete(model, tp)
			table.Delete(tp)
		}
		if rng.IntN(100) > 0 {
			continue
		}
		got, err := DecodeOffsets(table.encode())
		if err != nil || !maps.Equal(got, model) || !slices.Equal(table.Partitions(), slices.SortedFunc(maps.Keys(model), compare)) {
			t.Fatalf("step %d: %d rows instead of %d, or other ones: %v", step, len(got), len(model), err)
		}
	}
}

func TestTableEncodesAndWritesOnlyAfterAChange(t *testing.T) {
	writes, full := 0, false
	fs := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind != errfs.Write {
			return nil
		}
		if writes++; full {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
	var table Table
	save := func(wantWrites int) {
		t.Helper()
		if err := table.Save(fs, "/offsets"); writes != wantWrites || (err != nil) != full {
			t.Fatalf("%d writes, want %d: %v", writes, wantWrites, err)
		}
	}
	for p := range int32(10_000) {
		table.Set(types.TopicPartition{Topic: "t", Partition: p}, 1)
	}
	save(1)
	busy := types.TopicPartition{Topic: "t", Partition: 5000}
	table.Set(busy, 1)
	save(1)
	table.Set(busy, 2)
	stale := 0
	for _, p := range table.pages {
		if len(p.text) == 0 {
			stale += len(p.rows)
		}
	}
	if stale > pageRows {
		t.Errorf("one change has %d rows encoded again", stale)
	}
	full = true
	save(2)
	full = false
	save(3)
	if got, err := ReadOffsets(fs, "/offsets"); err != nil || len(got) != 10_000 || got[busy] != 2 {
		t.Errorf("%d rows, and offset %d: %v", len(got), got[busy], err)
	}
}
