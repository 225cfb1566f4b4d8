package grouploss

import (
	"bytes"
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
	if len(w.events) != 2 || len(merged) != 2 {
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

// topic is the compacted topic of some ledgers.
type topic struct {
	records []Record
	read    map[*Ledger]int
}

func (tp *topic) follow(lg *Ledger) {
	for _, r := range tp.records[tp.read[lg]:] {
		lg.Replay(r)
	}
	tp.read[lg] = len(tp.records)
	lg.Changes(Now{})
}

func (tp *topic) save(lg *Ledger) { tp.records = append(tp.records, lg.Unsaved(1<<20)...) }

func (tp *topic) compacted() (lg *Ledger) {
	lg = &Ledger{}
	for i, r := range tp.records {
		if !slices.ContainsFunc(tp.records[i+1:], func(o Record) bool { return bytes.Equal(o.Key, r.Key) }) {
			lg.Replay(r)
		}
	}
	return lg
}

// settle lets the brokers exchange their changes, and returns the losses on which they must then agree.
func (tp *topic) settle(t *rapid.T, brokers []*Ledger) []Loss {
	for range 3 {
		for _, lg := range brokers {
			tp.save(lg)
			tp.follow(lg)
		}
	}
	want := tp.compacted().Losses()
	for _, lg := range brokers {
		if tp.follow(lg); !lg.IsSaved() || !cmp.Equal(lg.Losses(), want) {
			t.Fatalf("a broker has %+v, and the topic %+v", lg.Losses(), want)
		}
	}
	return want
}

func skipOf(from, to int64) entry {
	return entry{Kind: finding.RecordsSkipped, subject: subject{Group: "g/1", Topic: "t"}, Range: Range{From: from, To: to, Count: to - from, Bound: Exact}}
}

// Brokers claim and acknowledge without having heard of each other, each by a clock of its own.
func TestLedgersAgreeAndNothingReopens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tp, brokers := topic{read: map[*Ledger]int{}}, []*Ledger{{}, {}, {}}
		claimed, acknowledged := map[int64]bool{}, map[int64]bool{}
		for _, step := range rapid.SliceOfN(rapid.IntRange(0, 5), 1, 40).Draw(t, "steps") {
			lg, now := rapid.SampledFrom(brokers).Draw(t, "broker"), Now{WallMs: rapid.Int64Range(1, 9).Draw(t, "clock")}
			switch step {
			case 0, 1:
				from := 10 * rapid.Int64Range(0, 3).Draw(t, "from")
				lg.claim(now, skipOf(from, from+5))
				claimed[from] = true
			case 2:
				lg.End(now, func(l *Loss) string {
					for _, r := range l.Ranges {
						acknowledged[r.From] = true
					}
					return Acknowledged
				})
			case 3:
				tp.save(lg)
			default:
				tp.follow(lg)
			}
			lg.Changes(now)
		}
		want := tp.settle(t, brokers)
		var open int64
		for _, l := range want {
			if l.IsOpen() {
				open += l.Count()
			}
		}
		if open != 5*int64(len(claimed)-len(acknowledged)) {
			t.Fatalf("claimed %v, acknowledged %v: %+v", claimed, acknowledged, want)
		}
	})
}

func TestTheFormatOfARecord(t *testing.T) {
	var lg Ledger
	lg.claim(Now{WallMs: 7}, skipOf(10, 15))
	const value = `{"kind":"records_skipped","group":"g/1","topic":"t","started_ms":7,%s"partition":0,"from":10,"to":15,"count":5,"at_ms":7,"bound":"exact"}`
	if got := fmt.Sprintf("%s", lg.Unsaved(1)); got != "[{finding/t//0/records_skipped/10/g/1 "+fmt.Sprintf(value, "")+"}]" {
		t.Errorf("the finding is %s", got)
	}
	lg.Changes(Now{})
	lg.End(Now{WallMs: 9}, func(*Loss) string { return Acknowledged })
	if got := fmt.Sprintf("%s", lg.Unsaved(1)); got != "[{ending/t//0/records_skipped/10/g/1 "+fmt.Sprintf(value, `"ended_ms":9,"outcome":"acknowledged",`)+"}]" {
		t.Errorf("the ending is %s", got)
	}
}

func FuzzReplay(f *testing.F) {
	var lg Ledger
	lg.claim(Now{}, skipOf(10, 15))
	f.Add(lg.Unsaved(1)[0].Key, lg.Unsaved(1)[0].Value)
	f.Fuzz(func(t *testing.T, key, value []byte) {
		var lg Ledger
		lg.Replay(Record{key, value})
		lg.Changes(Now{})
		encoded, _ := lg.Encoded(func(*Loss) bool { return true })
		for _, b := range encoded {
			if _, err := ParseLoss(b); err != nil {
				t.Errorf("no client can read %s", b)
			}
		}
	})
}

func TestImportedLossesCountOnceAndEndingsWin(t *testing.T) {
	loss := func(startedMs int64, outcome string, from, to int64) Loss {
		return Loss{Kind: finding.RecordsSkipped, Group: "g", StartedMs: startedMs, Outcome: outcome, Ranges: []Range{{From: from, To: to, Count: to - from}}}
	}
	losses := []Loss{loss(1, "", 0, 5), loss(1, Acknowledged, 0, 5), loss(2, "", 10, 20), loss(3, "", 15, 25), loss(4, "", 0, 8)}
	rapid.Check(t, func(t *rapid.T) {
		var lg Ledger
		lg.Import(rapid.Permutation(losses).Draw(t, "order"))
		lg.DropUnsaved()
		lg.Import(losses)
		var got []string
		for _, l := range lg.Losses() {
			got = append(got, fmt.Sprint(l.StartedMs, " ", l.Outcome, l.Count()))
		}
		if !slices.Equal(got, []string{"1 acknowledged5", "2 15", "4 3"}) || !lg.IsSaved() {
			t.Fatalf("got %q, and %d changes from the second import", got, len(lg.unsaved))
		}
	})
}

func TestAnEndingAtTheEndOfARangeIsSubtractedOnce(t *testing.T) {
	var broker, tool Ledger
	broker.claim(Now{}, skipOf(30, 40))
	broker.Changes(Now{})
	broker.End(Now{}, func(*Loss) string { return Acknowledged })
	broker.claim(Now{}, skipOf(20, 40))
	tool.Import(broker.Losses())
	if got := tool.Losses(); len(got) != 2 || got[1].Count() != 10 {
		t.Errorf("the tool has %+v", got)
	}
}

func TestEndedLossesMakeRoomTheOldestFirst(t *testing.T) {
	var lg Ledger
	const ended = 200
	for i := range int64(ended) {
		group := fmt.Sprintf("%0100000d", i)
		lg.Import([]Loss{{Kind: finding.RecordsSkipped, Group: group, Outcome: Acknowledged, EndedMs: i, Ranges: []Range{{To: 1, Count: 1}}}})
	}
	lg.Changes(Now{})
	if kept := lg.Losses(); len(kept) == ended || kept[0].EndedMs != int64(ended-len(kept)) {
		t.Errorf("%d are kept, from %d on", len(kept), kept[0].EndedMs)
	}
}

func TestAFullLedgerIsABlindSpotAndKeepsWhatItHas(t *testing.T) {
	w := newRunningWorld()
	other := skipOf(0, 1)
	for _, nameBytes := range []int{100_000, 1000, 1} {
		for ok := true; ok; ok = w.ledger.claim(w.now(), other) {
			other.Group = fmt.Sprintf("%0*d", nameBytes, len(w.ledger.entries))
		}
	}
	if w.skip(); w.findings() != "ledger_full; ledger_full" {
		t.Fatalf("got %q", w.findings())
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
			abandoned[i] = series.Sample{Group: fmt.Sprint("console-consumer-", i), Topic: "t", Committers: series.Committers{Joins: true}}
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
	if got := w.findings(); got != "deleted_uncommitted [65,80); skipped 50 [10,60)" {
		t.Errorf("a group that has only just stopped has %q", got)
	}
	w.acknowledge()
	if expire(1000); slices.ContainsFunc(w.ledger.Losses(), func(l Loss) bool { return l.IsOpen() }) {
		t.Error("an acknowledged group has a new finding")
	}
}

const goldenLoss = `{"kind":"records_unfinished","group":"billing","topic":"orders","topic_id":"AQAAAAAAAAAAAAAAAAAAAA",` +
	`"started_ms":1,"changed_ms":3,"ended_ms":3,"outcome":"acknowledged",` +
	`"ranges":[{"partition":4,"from":5,"to":9,"count":2,"at_ms":1,"holder":7,"given_up":true,"rewound":true,"done":true},` +
	`{"partition":5,"from":0,"to":1,"count":1,"at_ms":1}]}`

func TestTheFormatOfALoss(t *testing.T) {
	l, err := ParseLoss([]byte(goldenLoss))
	if err != nil {
		t.Fatal(err)
	}
	var lg Ledger
	lg.Import([]Loss{l})
	lg.Changes(Now{})
	encoded, digest := lg.Encoded(func(*Loss) bool { return true })
	if string(encoded[0]) != goldenLoss || l.Key() != "records_unfinished/billing/orders/1" {
		t.Errorf("it is written as %s, under the key %s", encoded[0], l.Key())
	}
	for known, want := range map[uint32][]Loss{0: {l}, digest: nil} {
		var resp kmsg.DescribeClusterResponse
		asked, _ := LossesAsked(LossesRequest(known))
		AddLosses(&resp, asked, encoded, digest, nil)
		if got, gotDigest, err := LossesIn(&resp); err != nil || gotDigest != digest || !cmp.Equal(got, want) {
			t.Errorf("knowing %d: %v, %d, %v", known, got, gotDigest, err)
		}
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

func TestManyRangesAreJoinedWithoutLosingTheirCount(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var lg Ledger
		for _, from := range rapid.Permutation([]int64{0, 10, 20, 30, 40}).Draw(t, "order") {
			lg.claim(Now{}, skipOf(from, from+2))
		}
		l := lg.Losses()[0]
		for i, r := range l.Ranges {
			if l.Count() != 10 || len(l.Ranges) != maxRangesPerPartition || slices.ContainsFunc(l.Ranges[:i], r.overlaps) {
				t.Fatalf("%+v", l.Ranges)
			}
		}
	})
}

// A new coordinator finds some of the same records before it has read its predecessor's findings.
func TestRecordsThatSeveralBrokersClaimCountOnce(t *testing.T) {
	const blocks, blockOffsets, lostPerBlock = 7, 10, 6
	lostIn := func(from, to int64) (n int64) {
		for offset := from; offset < to; offset++ {
			if offset%blockOffsets < lostPerBlock {
				n++
			}
		}
		return n
	}
	rapid.Check(t, func(t *rapid.T) {
		tp, brokers := topic{read: map[*Ledger]int{}}, []*Ledger{{}, {}, {}}
		for _, step := range rapid.SliceOfN(rapid.IntRange(0, 3), 1, 60).Draw(t, "steps") {
			lg, now := rapid.SampledFrom(brokers).Draw(t, "broker"), Now{WallMs: rapid.Int64Range(1, 9).Draw(t, "clock")}
			switch step {
			case 0, 1:
				block := blockOffsets * rapid.Int64Range(0, blocks-1).Draw(t, "block")
				from := rapid.Int64Range(0, lostPerBlock-1).Draw(t, "from")
				e := skipOf(block+from, block+rapid.Int64Range(from+1, lostPerBlock).Draw(t, "to"))
				lg.coalesce(e.subject)
				lg.claim(now, e)
			case 2:
				tp.save(lg)
			default:
				tp.follow(lg)
			}
			lg.Changes(now)
		}
		tp.settle(t, brokers)
		brokers[0].coalesce(skipOf(0, 1).subject)
		var seen []Range
		for _, l := range tp.settle(t, brokers) {
			for _, r := range l.Ranges {
				if r.Count > lostIn(r.From, r.To) || slices.ContainsFunc(seen, r.overlaps) {
					t.Fatalf("records count twice in %+v, after %+v", r, seen)
				}
				seen = append(seen, r)
			}
		}
	})
}

func TestTheCoordinatorMergesItsPredecessorsFinding(t *testing.T) {
	w := newRunningWorld()
	w.skip()
	late := w.ledger.all()[0]
	late.From, late.Count = 20, 40
	var predecessor Ledger
	predecessor.claim(w.now(), late)
	w.ledger.Replay(predecessor.Unsaved(1)[0])
	w.pass(10)
	if got := w.findings(); got != "skipped 50 [10,60)" {
		t.Errorf("got %q", got)
	}
}
