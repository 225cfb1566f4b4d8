package group

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func heapBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // only the second collection empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestAnIdleGroupIsSmallAndItsEstimateIsNear(t *testing.T) {
	for _, partitions := range []int{1, 12, 50, 300} {
		groups := 20_000 / (partitions + 3)
		s := newHost(t).s
		before := heapBytes()
		for i := range groups {
			for p := range partitions {
				tp := types.TopicPartition{Topic: "orders", Partition: int32(p)}
				r := offsetRecord(fmt.Sprint("group-", i), tp, Offset{ExpireTimeMs: expireByRetention})
				if err := s.Replay(s.next, -1, r.Key, r.Value); err != nil {
					t.Fatal(err)
				}
			}
			s.Commit(s.next)
		}
		measured := (heapBytes() - before) / groups
		estimated := 0
		s.Sizes(func(_ string, sizeBytes int) { estimated = sizeBytes })
		t.Logf("with %d offsets, a group takes %d bytes, and counts as %d", partitions, measured, estimated)
		if measured > 600+250*partitions || measured > estimated*3/2 || estimated > measured*2 {
			t.Error("that is too much, or too far apart")
		}
	}
}
