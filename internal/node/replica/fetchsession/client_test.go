package fetchsession

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestPropertyLeaderReadsWhatTheClientWants runs a Client against a Cache, with lost
// responses and with sessions that grow too large.
func TestPropertyLeaderReadsWhatTheClientWants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var ids uint32
		cache := NewCache(Options{MaxSessions: 3, MaxSessionPartitions: 4, Random: func() uint32 { ids += 2; return ids }})
		var client Client
		for range 20 {
			var want []Partition
			var answers []Answer
			for p := range int32(5) {
				tp := types.TopicIDPartition{TopicID: types.UUID{1}, Topic: "t", Partition: p}
				durable := rapid.Int64Range(-1, 1).Draw(t, "durable")
				if durable < 0 || rapid.Bool().Draw(t, "forgotten first") {
					client.Forget(tp)
				}
				if durable >= 0 {
					client.Set(Partition{TP: tp, DurableOffset: durable})
					want, answers = append(want, Partition{TP: tp, DurableOffset: durable}), append(answers, Answer{TP: tp})
				}
			}
			req := client.Next()
			req.Version = topicIDVersion
			x, code := cache.Begin(req)
			if code != kerrors.None {
				if len(want) <= 4 {
					t.Fatalf("%+v: %v", req, code)
				}
				client.Reset()
				continue
			}
			got := slices.SortedFunc(slices.Values(x.Partitions()), func(a, b Partition) int { return int(a.TP.Partition - b.TP.Partition) })
			if !slices.Equal(got, want) {
				t.Fatalf("the leader reads %v, want %v", got, want)
			}
			if id, _, _ := x.Filter(0, answers); rapid.IntRange(0, 5).Draw(t, "lost") == 5 {
				client.Reset()
			} else {
				client.Answered(id)
			}
		}
	})
}
