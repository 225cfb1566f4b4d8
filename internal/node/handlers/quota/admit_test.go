package quota

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/config"
)

func limited(k Kind, limit float64) *Core {
	c := New(config.Defaults().Quotas)
	c.limits[k] = limits{entity{client: part{set: true}}: limit}
	return c
}

// TestPropertyReconnectingGainsNothing: every request comes on a new connection, and obeys no pause.
func TestPropertyReconnectingGainsNothing(t *testing.T) {
	const limit, largest, windowMs = 1000, 5000, 11_000
	rapid.Check(t, func(t *rapid.T) {
		kind := rapid.SampledFrom([]Kind{Produce, Fetch, Request, Mutation}).Draw(t, "kind")
		refusable := rapid.Bool().Draw(t, "refusable")
		c, who := limited(kind, limit), Client{ClientID: "c"}
		var nowMs, used int64
		for conn := range uint64(300) {
			nowMs += rapid.Int64Range(0, 500).Draw(t, "gap")
			amount := rapid.IntRange(1, largest).Draw(t, "amount")
			var pauseMs int64
			var admitted bool // stays false for work that cannot be refused
			switch kind {
			case Produce:
				pauseMs, admitted = c.Produce(nowMs, who, amount)
			case Fetch:
				pauseMs, admitted = c.Fetch(nowMs, who, conn, amount)
			case Mutation:
				pauseMs, admitted = c.Mutate(nowMs, who, amount, refusable)
				admitted = admitted && refusable
			default:
				pauseMs = c.Record(nowMs, kind, who, float64(amount))
			}
			if admitted {
				used += int64(amount)
			}
			if pauseMs > c.MaxDebtMs()+largest+1 { // a unit takes a millisecond, and pauses are rounded up
				t.Fatalf("a pause of %d ms", pauseMs)
			}
			if used > nowMs+windowMs+c.MaxDebtMs()+largest {
				t.Fatalf("%d admitted in %d ms", used, nowMs)
			}
		}
	})
}

// TestPropertyConsumersTakeTurns: consumers with a backlog share a quota. Each is late after a pause by a time of its
// own, and still gets as many responses as the others. Together they get all of the quota.
func TestPropertyConsumersTakeTurns(t *testing.T) {
	type consumer struct {
		conn         uint64
		atMs, lateMs int64
		served       int
	}
	const limit, endMs = 1000, 1_000_000
	rapid.Check(t, func(t *rapid.T) {
		c, sizeBytes := limited(Fetch, limit), rapid.IntRange(5000, 10_000).Draw(t, "size")
		all := make([]*consumer, rapid.IntRange(1, 16).Draw(t, "consumers"))
		for i := range all {
			all[i] = &consumer{conn: uint64(i), lateMs: rapid.Int64Range(1, 300).Draw(t, "late")}
		}
		responses := 0
		for {
			next := slices.MinFunc(all, func(a, b *consumer) int { return cmp.Compare(a.atMs, b.atMs) })
			if next.atMs > endMs {
				break
			}
			pauseMs, ok := c.Fetch(next.atMs, Client{ClientID: "c"}, next.conn, sizeBytes)
			if ok {
				next.served++
				responses++
			}
			next.atMs += pauseMs + next.lateMs
		}
		for _, one := range all {
			if one.served < responses/len(all)-1 {
				t.Fatalf("consumer %d gets %d of %d responses", one.conn, one.served, responses)
			}
		}
		if responses*sizeBytes < endMs {
			t.Fatalf("all get only %d bytes", responses*sizeBytes)
		}
	})
}
