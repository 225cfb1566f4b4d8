package replica

import (
	"fmt"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func (r *rig) wideFetch(partitions int, minBytes int32) (*FetchInput, []types.TopicIDPartition) {
	r.topic("wide", topicID(1), partitions, 0)
	in, tps := consumerFetch(1<<31-1), make([]types.TopicIDPartition, partitions)
	in.MinBytes = minBytes
	for i := range tps {
		tps[i] = tpID("wide", topicID(1), int32(i))
		in.Partitions = append(in.Partitions, fetchPart(tps[i], 0))
	}
	return in, tps
}

// The running total must count every byte once, whether it arrived before the fetch or while it waited.
func TestFetchIsAnsweredByTheAppendThatReachesMinBytes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		partitions := rapid.IntRange(1, 6).Draw(rt, "partitions")
		targets := rapid.SliceOfN(rapid.IntRange(0, partitions-1), 1, 12).Draw(rt, "targets")
		before := rapid.IntRange(0, len(targets)-1).Draw(rt, "before")
		batchBytes := len(batchOf(t, 1, "value"))
		minBytes := len(targets)*batchBytes - rapid.IntRange(0, batchBytes-1).Draw(rt, "short")
		answeredAt := -1
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, vfs.NewMem()).start()
			defer r.stop(true)
			in, tps := r.wideFetch(partitions, int32(minBytes))
			answers := make(chan struct{}, 1)
			for i, target := range targets {
				if i == before {
					r.m.Fetch(in, func(res []FetchResult) { release(res); answers <- struct{}{} })
				}
				r.mustProduce(-1, tps[target], batchOf(t, 1, "value"))
				synctest.Wait()
				if len(answers) > 0 && answeredAt < 0 {
					answeredAt = i
				}
			}
		})
		if answeredAt != len(targets)-1 {
			rt.Fatalf("answered after append %d, want %d", answeredAt, len(targets)-1)
		}
	})
}

func TestWaitingFetchRechecksOnlyThePartitionThatChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, vfs.NewMem()).start()
		defer r.stop(true)
		in, tps := r.wideFetch(3, 1<<20)
		op := r.m.Fetch(in, func(res []FetchResult) { release(res) })
		op.parts[0].leaderEpoch++ // a check of this partition would end the wait
		r.mustProduce(-1, tps[1], batchOf(t, 1, "value"))
		synctest.Wait()
		if r.m.fetches.Waiting() != 1 {
			t.Fatal("an append to partition 1 rechecked partition 0")
		}
		r.mustProduce(-1, tps[0], batchOf(t, 1, "value"))
		synctest.Wait()
		if r.m.fetches.Waiting() != 0 {
			t.Fatal("an append to partition 0 did not recheck it")
		}
	})
}

// BenchmarkWideFetch measures a fetch that finds nothing, waits, and is then answered.
func BenchmarkWideFetch(b *testing.B) {
	for _, partitions := range []int{10, 10_000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			r := newRig(b, vfs.NewMem()).start()
			defer r.stop(true)
			in, _ := r.wideFetch(partitions, 1<<20)
			answered := make(chan struct{})
			b.ReportAllocs()
			for b.Loop() {
				r.m.Fetch(in, func([]FetchResult) { answered <- struct{}{} }).Abandon()
				<-answered
			}
		})
	}
}
