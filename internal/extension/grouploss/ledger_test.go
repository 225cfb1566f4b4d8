package grouploss

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/series"
)

func TestAGrowingLossIsOneFindingWithFewEvents(t *testing.T) {
	w := newWorld()
	w.join("app")
	w.read(0)
	w.stop(0)
	w.pass(3600, func(int64) { w.end += 10; w.deleteBelow(w.end, w.end) })
	w.acknowledge()
	w.pass(5)
	merged := history.Merge(w.events)
	if len(w.events) > 40 || len(merged) != 2 {
		t.Fatalf("%d notes make %d events", len(w.events), len(merged))
	}
	for _, e := range merged {
		if cost, _ := e.Cost(); cost != e.Finding.Count || e.Kind == history.FindingEnded && (cost != w.end || e.Text != Acknowledged) {
			t.Errorf("%s has the count %d, and ranges of %d offsets", e.Kind, e.Finding.Count, cost)
		}
	}
}

func TestARecordThatHangsAndIsThenGivenUpCountsOnce(t *testing.T) {
	w := newRunningWorld()
	w.hang(330)
	w.giveUp(1, 3)
	losses := w.ledger.Losses()
	if len(losses) != 1 || losses[0].Count() != 1 || losses[0].Event().Finding.Count != 1 || !losses[0].Ranges[0].GivenUp {
		t.Errorf("%+v", losses)
	}
}

func TestLedgersAgreeInWhateverOrderTheyMerge(t *testing.T) {
	small := rapid.Int64Range(1, 3)
	version := rapid.Custom(func(t *rapid.T) Loss {
		l := Loss{Kind: finding.RecordsSkipped, Group: "g", StartedMs: small.Draw(t, "start"), ChangedMs: small.Draw(t, "change")}
		l.Ranges = []Range{{To: 9, Count: small.Draw(t, "count")}}
		if l.Outcome = rapid.SampledFrom([]string{"", Acknowledged, Reprocessed}).Draw(t, "outcome"); !l.IsOpen() {
			l.EndedMs = small.Draw(t, "end")
		}
		return l
	})
	rapid.Check(t, func(t *rapid.T) {
		versions := rapid.SliceOf(version).Draw(t, "versions")
		digestOf := func(losses []Loss) uint32 {
			var lg Ledger
			for _, l := range losses {
				lg.Merge(l)
			}
			_, digest := lg.Encoded(func(*Loss) bool { return true })
			return digest
		}
		if digestOf(versions) != digestOf(slices.Concat(rapid.Permutation(versions).Draw(t, "order"), versions)) {
			t.Fatal("the ledgers differ")
		}
	})
}

func TestTwoCoordinatorsThatAddToOneLossKeepAllRanges(t *testing.T) {
	var former, next Ledger
	skip := func(lg *Ledger, atMs, from int64) {
		lg.claim(Loss{Kind: finding.RecordsSkipped, Group: "g", StartedMs: atMs}, Range{From: from, To: from + 5, Count: 5})
		lg.Changes(atMs)
	}
	copyTo := func(to, from *Ledger) (digest uint32) {
		to.Merge(from.Losses()[0])
		to.Changes(9)
		_, digest = to.Encoded(func(*Loss) bool { return true })
		return digest
	}
	skip(&former, 1, 0)
	copyTo(&next, &former)
	skip(&former, 2, 10)
	skip(&next, 3, 20)
	if copyTo(&next, &former) != copyTo(&former, &next) || former.Losses()[0].Count() != 15 {
		t.Errorf("the ledgers have %+v and %+v", former.Losses(), next.Losses())
	}
}

func TestEndedLossesMakeRoomTheOldestFirst(t *testing.T) {
	var lg Ledger
	const ended = 20_000
	for i := range int64(ended) {
		lg.Merge(Loss{Kind: finding.RecordsSkipped, Group: fmt.Sprintf("%05d", i), Outcome: Acknowledged, EndedMs: i})
	}
	lg.Changes(ended)
	if kept := lg.Losses(); len(kept) == ended || kept[0].EndedMs != int64(ended-len(kept)) {
		t.Errorf("%d are kept, from %+v on", len(kept), kept[0])
	}
	if lg.Changes(ended + keepEndedMs); len(lg.byGroup) > 0 {
		t.Errorf("%d are kept for ever", len(lg.byGroup))
	}
}

func TestAFullLedgerIsABlindSpotAndKeepsWhatItHas(t *testing.T) {
	w := newRunningWorld()
	claimsAnother := func() bool {
		return w.ledger.claim(Loss{Kind: finding.RecordsSkipped, Group: fmt.Sprint(len(w.ledger.byGroup)), StartedMs: 1}, Range{To: 1, Count: 1})
	}
	for ; claimsAnother(); w.ledger.Changes(w.nowMs) { // which replaces the estimated sizes
		for claimsAnother() {
		}
	}
	w.ledger.Merge(Loss{Kind: finding.RecordsSkipped, Group: "of a peer", Ranges: []Range{{To: 1, Count: 1}}})
	w.skip()
	if got := w.findings(); got != "ledger_full; ledger_full" || len(w.ledger.byGroup["of a peer"]) != 1 {
		t.Fatalf("got %q", got)
	}
	w.acknowledge()
	w.pass(150)
	if got := w.findings(); got != "skipped 50 [10,60)" {
		t.Errorf("when there is room again: %q", got)
	}
}

func TestAbandonedGroupsCostLittleAndDisplaceNobody(t *testing.T) {
	w := newRunningWorld()
	abandoned := make([]series.Sample, 5000)
	expire := func(start int64) {
		for i := range abandoned {
			abandoned[i] = series.Sample{Group: fmt.Sprint("console-consumer-", i), Topic: "t", Committers: series.Committers{Joins: true, Closed: true}}
			for p := range int32(16) {
				abandoned[i].Partitions = append(abandoned[i].Partitions, series.Offsets{Partition: p, CommitMs: 1, Start: start})
			}
		}
		w.writtenBytes, w.others = 0, abandoned
		w.pass(5)
		w.others = nil
		w.pass(5)
	}
	expire(100)
	losses := w.ledger.Losses()
	if len(losses) != len(abandoned) || w.writtenBytes > 1800<<10 || slices.ContainsFunc(losses, func(l Loss) bool { return l.Count() != 1600 }) {
		t.Fatalf("%d losses took %d bytes", len(losses), w.writtenBytes)
	}
	if expire(100); w.writtenBytes > 0 {
		t.Errorf("%d bytes were written although nothing changed", w.writtenBytes)
	}
	if w.skip(); w.findings() != "skipped 50 [10,60)" {
		t.Errorf("the active group has %q", w.findings())
	}
	w.stop(50)
	w.pass(30)
	w.restartLeader()
	w.deleteBelow(80, 80)
	w.pass(10)
	if got := w.findings(); got != "skipped 50 [10,60); deleted_uncommitted [65,80)" {
		t.Errorf("a group that has only just stopped has %q", got)
	}
	w.acknowledge()
	if expire(1000); slices.ContainsFunc(w.ledger.Losses(), func(l Loss) bool { return l.IsOpen() }) {
		t.Error("an acknowledged group has a new finding")
	}
}

func TestManyRangesAreFoldedWithoutLosingTheirCount(t *testing.T) {
	var l Loss
	for i := range int64(100) {
		l.add(Range{From: 10 * i, To: 10*i + 2, Count: 2})
	}
	if len(l.Ranges) != maxRangesPerPartition || l.Count() != 200 || l.Ranges[0].From != 0 {
		t.Errorf("100 losses of 2 records: %+v", l.Ranges)
	}
}

const goldenLoss = `{"kind":"records_unfinished","group":"billing","topic":"orders","topic_id":"AQAAAAAAAAAAAAAAAAAAAA",` +
	`"started_ms":1,"changed_ms":2,"ended_ms":3,"outcome":"acknowledged",` +
	`"ranges":[{"partition":4,"from":5,"to":9,"count":2,"at_ms":1,"holder":7,"given_up":true,"rewound":true,"done":true}]}`

func TestTheFormatOfALoss(t *testing.T) {
	l, err := ParseLoss([]byte(goldenLoss))
	if err != nil {
		t.Fatal(err)
	}
	var lg Ledger
	lg.Merge(l)
	encoded, digest := lg.Encoded(func(*Loss) bool { return true })
	if string(encoded[0]) != goldenLoss || l.Key() != "records_unfinished/billing/orders/1" {
		t.Errorf("it is written as %s, under the key %s", encoded[0], l.Key())
	}
	for known, want := range map[uint32][]Loss{0: {l}, digest: nil} {
		var resp kmsg.DescribeClusterResponse
		asked, _ := LossesAsked(LossesRequest(known))
		AddLosses(&resp, asked, encoded, digest)
		if got, gotDigest, err := LossesIn(&resp); err != nil || gotDigest != digest || !cmp.Equal(got, want) {
			t.Errorf("knowing %d: %v, %d, %v", known, got, gotDigest, err)
		}
	}
}

func TestAnEarlierReleaseDoesNotStripALoss(t *testing.T) {
	full := Loss{Kind: finding.RecordsSkipped, Group: "g", Ranges: []Range{{To: 9, Count: 9, Bound: Exact}}}
	stripped := full
	stripped.Ranges = []Range{{To: 9, Count: 9}}
	var lg Ledger
	lg.Merge(full)
	lg.Merge(stripped)
	if got := lg.Losses()[0]; got.Bound() != Exact || stripped.Bound() != AtMost {
		t.Errorf("%+v", got)
	}
}

func FuzzLosses(f *testing.F) {
	f.Add([]byte("1234" + goldenLoss + "\n" + goldenLoss))
	f.Fuzz(func(t *testing.T, b []byte) {
		var resp kmsg.DescribeClusterResponse
		resp.UnknownTags.Set(LossesTag, b)
		resp.UnknownTags.Set(CoverageTag, b)
		BlindSpotsIn(&resp)
		losses, _, _ := LossesIn(&resp)
		for _, l := range losses {
			if l.Count() < 0 || l.Event().Finding.Count < l.Count() {
				t.Errorf("the counts of %+v overflow", l)
			}
		}
	})
}

func TestRangesThatArriveOutOfOrderAreJoinedWithoutOverlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l Loss
		for _, from := range rapid.Permutation([]int64{0, 10, 20, 30, 40}).Draw(t, "order") {
			l.add(Range{From: from, To: from + 2, Count: 2})
		}
		for i, r := range l.Ranges {
			if l.Count() != 10 || slices.ContainsFunc(l.Ranges[:i], r.overlaps) {
				t.Fatalf("%+v", l.Ranges)
			}
		}
	})
}
