package groupservice

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestOnlyGroupsThatWorkAreSampledInEveryRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, vfs.NewMem(), 0, topicRecords("t", types.UUID{9}, 0, 1)...)
		defer n.stop(true)
		synctest.Wait()
		p := n.s.Progress(1 << 20)
		samples := func(all bool) []series.Sample {
			got, _ := p.Samples(t.Context(), n.now.Load(), all)
			return got
		}

		n.commit("job", "t", 0, 7)
		n.now.Add(series.DormantAfterMs + 1)
		if all, working := samples(true), samples(false); len(all) != 1 || len(working) != 0 {
			t.Fatalf("all are %+v, and those that work %+v", all, working)
		}
		n.commit("job", "t", 0, 8)
		if got := samples(false); len(got) != 1 || got[0].Partitions[0].Committed != 8 || got[0].Partitions[0].MovedMs != n.now.Load() {
			t.Fatalf("after a commit: %+v", got)
		}

		settleConsumer(n).beat()
		n.now.Add(series.DormantAfterMs + 1)
		got := samples(false)
		if len(got) != 1 || got[0].Members != 1 {
			t.Fatalf("a member that never commits: %+v", got)
		}
		if o := got[0].Partitions[0]; o.Committed != series.Unknown || o.Owner.ID != "c" || o.Owner.Host != "/h" || o.Owner.MemberID == "" {
			t.Errorf("its partition: %+v", o)
		}
	})
}

func TestDormantGroupsNeverDisplaceAnActiveOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, vfs.NewMem(), 0, topicRecords("t", types.UUID{9}, 0, 1)...)
		defer n.stop(true)
		synctest.Wait()
		const abandoned = 300
		for i := range abandoned {
			n.commit(fmt.Sprint("abandoned-", i), "t", 0, 1)
		}
		n.now.Add(series.DormantAfterMs + 1)
		n.commit("job", "t", 0, 7)
		p, seen := n.s.Progress(10*(sampleBytes+offsetsBytes)), map[string]int{}
		rounds := 0
		for ; len(seen) <= abandoned && rounds < abandoned; rounds++ {
			samples, complete := p.Samples(t.Context(), n.now.Load(), rounds == 0)
			if !complete {
				t.Fatal("a round is incomplete")
			}
			for _, s := range samples {
				seen[s.Group]++
			}
		}
		if rounds < 2 || seen["job"] != rounds || len(seen) != abandoned+1 || seen["abandoned-0"] != 1 {
			t.Errorf("%d rounds had the active group %d times, and %d groups in all", rounds, seen["job"], len(seen))
		}
	})
}
