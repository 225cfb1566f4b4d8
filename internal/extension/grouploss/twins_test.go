package grouploss

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
)

// Each coordinator has found some of the offsets, which are all lost. A later one suspects all of them.
func TestRecordsThatSeveralCoordinatorsFoundCountOnce(t *testing.T) {
	const end = 60
	rapid.Check(t, func(t *rapid.T) {
		var all Ledger
		var isFound [end]bool
		for startedMs := range rapid.Int64Range(1, 3).Draw(t, "coordinators") {
			l := Loss{Kind: finding.RecordsExpired, Group: "g", StartedMs: startedMs}
			edges := slices.Sorted(slices.Values(rapid.SliceOfNDistinct(rapid.Int64Range(0, end), 4, 4, rapid.ID).Draw(t, "edges")))
			for pair := range slices.Chunk(edges, 2) {
				l.Ranges = append(l.Ranges, Range{From: pair[0], To: pair[1], Count: pair[1] - pair[0], Bound: Exact})
				for offset := pair[0]; offset < pair[1]; offset++ {
					isFound[offset] = true
				}
			}
			all.Merge(l)
		}
		found := int64(len(slices.DeleteFunc(isFound[:], func(is bool) bool { return !is })))
		all.claim(Loss{Kind: finding.RecordsPossiblyLost, Group: "g", StartedMs: 9},
			Range{To: end + 1, Count: end + 1, Bound: AtMost, Doubt: DeletedUncommitted})

		losses := Distinct(all.Losses())
		if len(losses) != 2 {
			t.Fatalf("want one loss and one warning: %+v", losses)
		}
		if lost := losses[0]; lost.Count() > found || lost.Bound() == Exact && lost.Count() != found {
			t.Errorf("%d records were found, but the loss is %+v", found, lost)
		}
		if rest := end + 1 - found; losses[1].Count() != rest {
			t.Errorf("%d other records are in doubt, but the warning is %+v", rest, losses[1])
		}
	})
}

func TestAnAcknowledgementExcusesOnlyItsOwnOffsets(t *testing.T) {
	var lg Ledger
	lg.Merge(Loss{Kind: finding.RecordsSkipped, Group: "g", Outcome: Acknowledged, Ranges: []Range{{From: 5, To: 100, Count: 95}}})
	lg.claim(Loss{Kind: finding.RecordsSkipped, Group: "g", StartedMs: 9}, Range{To: 10, Count: 10, AtMs: 9})
	if losses := lg.Losses(); len(losses) != 2 || losses[1].Count() != 5 {
		t.Errorf("offsets 0 to 4 are lost too: %+v", losses)
	}
}

func TestABrokerThatEndsALossDoesNotDropTheRangesItNeverHad(t *testing.T) {
	known, added := Range{From: 10, To: 20, Count: 10}, Range{From: 30, To: 36, Count: 6}
	open := Loss{Kind: finding.RecordsSkipped, Group: "g", StartedMs: 1, ChangedMs: 5, Ranges: []Range{known, added}}
	known.Done = true
	for outcome, want := range map[string]int64{Reprocessed: 6, Confirmed: 6, Lapsed: 6, Acknowledged: 0, Deleted: 0} {
		ended := Loss{Kind: finding.RecordsSkipped, Group: "g", StartedMs: 1, ChangedMs: 3, EndedMs: 3, Outcome: outcome, Ranges: []Range{known}}
		digests := map[uint32]bool{}
		for _, versions := range [][]Loss{{open, ended}, {ended, open}, {open, ended, open, ended}} {
			var lg Ledger
			for _, l := range versions {
				lg.Merge(l)
			}
			var got int64
			_, events := lg.Changes(9)
			_, digest := lg.Encoded(func(l *Loss) bool {
				got += l.Count()
				return true
			})
			if digests[digest] = true; got != want || len(digests) > 1 || len(events) != int(min(want, 1)) {
				t.Errorf("%s: want %d open records and the same ledger in any order: %+v, events %+v", outcome, want, lg.Losses(), events)
			}
		}
	}
}
