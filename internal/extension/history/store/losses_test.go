package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/grouploss"
)

func TestAnOpenLossOutlastsAStormAndARestart(t *testing.T) {
	files := Dir(t.TempDir())
	losses := newLosses(New(files))
	old := grouploss.Loss{Kind: finding.RecordsSkipped, Group: "old", Ranges: []grouploss.Range{{To: 5, Count: 5}}}
	losses.Merge(old)
	noisy := grouploss.Loss{Kind: finding.RecordsExpired, Group: strings.Repeat("n", 100_000), Ranges: old.Ranges}
	for noisy.ChangedMs = 1; noisy.ChangedMs < 200; noisy.ChangedMs++ { // more than the shelf holds
		losses.Merge(noisy)
		losses.observe(noisy.ChangedMs, nil, nil)
		if err := losses.store.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	losses.Settle(200, []string{noisy.ID()}, nil)
	if err := losses.store.Flush(); err != nil {
		t.Fatal(err)
	}

	restarted := newLosses(New(files))
	restarted.Load()
	got := restarted.All()
	if len(got) != 2 || got[0].Outcome != grouploss.Acknowledged || !got[1].IsOpen() || got[1].Count() != 5 {
		t.Errorf("%d losses are left, or they have changed", len(got))
	}
}

// releasedLoss is an entry as 0.8.0 stored it.
const releasedLoss = `{"kind":"records_expired","group":"%s","topic":"orders","topic_id":"AQAAAAAAAAAAAAAAAAAAAA",` +
	`"started_ms":1,"changed_ms":2,%s"ranges":[%s]}`

// That release let a ledger grow to several times its limit, and then wrote all of it in every round.
func TestAnOverfullLedgerOfAnEarlierReleaseOpensWholeAndComesToRest(t *testing.T) {
	const groups = 5000
	files := Dir(t.TempDir())
	st := New(files)
	ranges := strings.TrimSuffix(strings.Repeat(`{"partition":0,"from":50,"to":100,"count":50,"at_ms":1800000000000},`, 16), ",")
	for i := range groups {
		st.Append(ledgerShelf, 2, fmt.Appendf(nil, releasedLoss, fmt.Sprint("abandoned-", i), "", ranges))
		if i%500 > 0 {
			continue
		}
		if err := st.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	st.Append(ledgerShelf, 3, fmt.Appendf(nil, releasedLoss, "seen", `"ended_ms":3,"outcome":"acknowledged",`, ranges))
	if err := st.Flush(); err != nil {
		t.Fatal(err)
	}
	for run := range int64(4) { // each writes the ledger again, and so pushes out older files
		losses := newLosses(New(files))
		losses.Load()
		all := losses.All()
		if len(all) != groups+1 || all[0].Count() != 800 || all[0].Bound() != grouploss.AtMost || !all[groups].WritesOff(0, 50) {
			t.Fatalf("run %d has %d losses, of which the last is %+v", run, len(all), all[len(all)-1])
		}
		for round := range int64(12) {
			losses.observe(10+20*run+round, nil, nil)
			if waiting := losses.store.shelfOf(ledgerShelf).waitingBytes; round >= 10 && waiting > 0 {
				t.Fatalf("round %d still writes %d bytes", round, waiting)
			}
			if err := losses.store.Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
