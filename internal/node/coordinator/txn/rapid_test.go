package txn

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Producers of any age send anything, while the log refuses, stalls and loses what is not
// committed. Each epoch still gets one result, that is the one that its client was told, and no
// transaction stays open.
func TestEveryTransactionEndsWithOneResult(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newRig(t)
		known := []record.Producer{r.startAt(rapid.SampledFrom([]int16{0, lastEpoch - 2}).Draw(t, "epoch"))}
		someone := func(t *rapid.T) record.Producer { return known[max(0, len(known)-rapid.IntRange(1, 3).Draw(t, "age"))] }
		heard := func(g Grant) bool {
			ok := g.Code == kerrors.None && !r.held && !r.refusing
			if ok {
				want(r, "the epoch is one for clients", g.Producer.Epoch <= lastEpoch, true)
				known = append(known, g.Producer)
			}
			return ok
		}
		results := map[record.Producer]bool{}
		decided := func(p record.Producer, commit bool) {
			if earlier, ok := results[p]; ok {
				want(r, "result", commit, earlier)
			}
			results[p] = commit
		}
		checkMarkers := func(*rapid.T) {
			for _, d := range r.sent {
				decided(record.Producer{ID: d.Marker.Producer.ID, Epoch: d.Marker.Producer.Epoch - 1}, d.Marker.Commit)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"":      checkMarkers,
			"start": func(*rapid.T) { heard(r.init(record.NoProducer)) },
			"init":  func(t *rapid.T) { heard(r.init(someone(t))) },
			"add":   func(t *rapid.T) { r.add(someone(t)) },
			"end": func(t *rapid.T) {
				if p, commit := someone(t), rapid.Bool().Draw(t, "commit"); heard(r.end(p, commit, 2)) {
					decided(p, commit)
				}
			},
			"trouble": func(t *rapid.T) { *rapid.SampledFrom([]*bool{&r.held, &r.refusing, &r.noIDs}).Draw(t, "which") = true },
			"heal":    func(*rapid.T) { r.refusing, r.noIDs = false, false; r.release() },
			"wait":    func(t *rapid.T) { r.timeOutWrites(); r.pass(rapid.Int64Range(0, timeoutMs).Draw(t, "ms")) },
			"answer":  func(*rapid.T) { r.answerAll() },
			"fail over": func(t *rapid.T) {
				r.log = r.log[:rapid.IntRange(int(r.highWatermark), len(r.log)).Draw(t, "kept")]
				r.load()
			},
		})
		r.refusing, r.noIDs = false, false
		r.release()
		for range 3 {
			r.pass(timeoutMs)
			checkMarkers(t)
			r.answerAll()
		}
		if st, _ := r.latest(id); st.Status == Ongoing || st.ending() || len(r.deliveries) > 0 || r.timers.Len() != 1 {
			t.Fatalf("left in %v, with %d deliveries and %d timers", st.Status, len(r.deliveries), r.timers.Len())
		}
	})
}
