package survey

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/grouphealth"
	"github.com/tidemark-io/tidemark/internal/extension/grouploss"
	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

func TestTheStatusShowsAnUnusualDelayBeforeTheGroupIsLate(t *testing.T) {
	const fourMinutesMs = 240_000
	for name, c := range map[string]struct {
		state            string
		stillMs, usualMs int64
		trend            grouphealth.Trend
		want             Status
	}{
		"stuck":                 {"Stable", fourMinutesMs, 0, grouphealth.NotFalling, StatusStalled},
		"slow":                  {"Stable", 1000, 0, grouphealth.NotFalling, StatusFallingBehind},
		"stopped after a reset": {"Empty", 1000, 0, grouphealth.Falling, StatusNoConsumers},
		"waiting for its turn":  {"Stable", fourMinutesMs, 0, grouphealth.Falling, StatusCatchingUp},
		"a job between runs":    {"Empty", fourMinutesMs, 300_000, grouphealth.NotFalling, StatusOK},
	} {
		l := line.Line{
			Facts:       line.Facts{State: c.state, Committed: boundary.At(0)},
			Uncommitted: boundary.At(9), CommitsEveryMs: c.usualMs, DelayMs: boundary.At(fourMinutesMs), StillMs: boundary.At(c.stillMs),
		}
		v := View{Lines: []line.Line{l}, pace: pace{Standing: grouphealth.Standing{Trend: c.trend, Rates: &grouphealth.Rates{InPerSec: 10, CommittedPerSec: 3}}}}
		if got, _ := v.status(); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestAGroupIsNotIdleIfItsLagMayNotBeRead(t *testing.T) {
	zero := boundary.At(0)
	read := line.Judge(line.Reading{Facts: line.Facts{Committed: zero, LogStart: zero, LastStable: zero, HighWatermark: zero}}, line.Options{})
	var r line.Reading
	r.Lacks(cover.Gap{Cause: cover.Permission, What: "committed offset", Why: "denied"})
	denied := line.Judge(r, line.Options{})
	for _, lines := range [][]line.Line{{denied}, {read, denied}} {
		v := View{Members: zero, Lines: lines}
		if got, _ := v.status(); got != StatusUnknown {
			t.Errorf("with %d partitions the status is %q", len(lines), got)
		}
	}
}

func TestAGroupIsNotIdleWhileARecordIsInFlight(t *testing.T) {
	for delayMs, want := range map[int64]Status{0: StatusIdle, 30_000: StatusOK} {
		l := line.Line{Facts: line.Facts{State: "Stable", Committed: boundary.At(8)}, Uncommitted: boundary.At(0), DelayMs: boundary.At(delayMs)}
		v := View{Lines: []line.Line{l}, pace: pace{Standing: grouphealth.Standing{Rates: &grouphealth.Rates{}}}}
		if got, _ := v.status(); got != want {
			t.Errorf("with a delay of %d ms the status is %q", delayMs, got)
		}
	}
}

func TestASlowConsumerIsNotStalledOnThePartitionsThatItHasYetToReach(t *testing.T) {
	l := line.Line{
		Facts:       line.Facts{State: "Stable", Committed: boundary.At(0)},
		Uncommitted: boundary.At(9), DelayMs: boundary.At(240_000), StillMs: boundary.At(240_000), OwnerCommits: true,
	}
	v := View{Lines: []line.Line{l}, pace: pace{Standing: grouphealth.Standing{Rates: &grouphealth.Rates{InPerSec: 10, CommittedPerSec: 3}}}}
	if got, _ := v.status(); got != StatusFallingBehind {
		t.Errorf("the status is %q", got)
	}
	v.Lines[0].InFlight = &line.InFlight{Oldest: boundary.At(0)}
	if got, _ := v.status(); got != StatusStalled {
		t.Errorf("with a blocking record, the status is %q", got)
	}
}

func TestAPartitionIsStalledIfItsOwnerKeepsUpWithTheOthers(t *testing.T) {
	now := msOf(1000)
	ago := func(seconds int64) boundary.Offset { return boundary.At(now - seconds*1000) }
	for otherDelay, want := range map[int64]Status{2: StatusStalled, 200: StatusFallingBehind} {
		reading := func(partition int32, still, delay int64) line.Reading {
			return line.Reading{
				Facts: line.Facts{
					Partition: partition, State: "Stable", Committed: boundary.At(5), LogStart: boundary.At(0), LastStable: boundary.At(9),
					HighWatermark: boundary.At(9),
				},
				CommittedSinceMs: ago(still), UncommittedMs: ago(delay), OwnerMovedMs: ago(1),
			}
		}
		readings := []line.Reading{reading(0, 240, 240), reading(1, 1, otherDelay)}
		(&View{readings: readings}).markOwnersThatKeepUp(now)
		v := View{pace: pace{Standing: grouphealth.Standing{Trend: grouphealth.NotFalling, Rates: &grouphealth.Rates{InPerSec: 10, CommittedPerSec: 5}}}}
		for _, r := range readings {
			v.Lines = append(v.Lines, line.Judge(r, line.Options{NowMs: now}))
		}
		if got := v.earlyStatus(); got != want {
			t.Errorf("with a delay of %d s in the other partition, the status is %q, want %q", otherDelay, got, want)
		}
	}
}

func TestARecordThatIsStillInFlightIsNotLost(t *testing.T) {
	for word, want := range map[line.Word]Status{line.CommitAhead: StatusCommitAhead, line.Unfinished: StatusLostRecords} {
		v := View{
			Lines:    []line.Line{{Verdict: line.Verdict{{Word: word, N: boundary.At(1)}}}},
			Findings: []Finding{{Kind: finding.RecordsUnfinished, Severity: finding.Critical}},
		}
		if got, _ := v.status(); got != want {
			t.Errorf("%s: %q, want %q", word, got, want)
		}
	}
}

// A single-threaded consumer stalls all its partitions on one poison record.
func TestThePartitionWithTheBlockingRecordComesFirst(t *testing.T) {
	stalled := func(partition int32, lag int64) line.Line {
		return line.Line{
			Facts:       line.Facts{Partition: partition, State: "Stable", Committed: boundary.At(0)},
			Uncommitted: boundary.At(lag), StillMs: boundary.At(240_000), Verdict: line.Verdict{{Word: line.Stalled}},
		}
	}
	lines := []line.Line{stalled(0, 900), stalled(1, 5)}
	lines[1].InFlight = &line.InFlight{Oldest: boundary.At(0)}
	if line.Sort(lines); lines[0].Partition != 1 {
		t.Error("the partition with the most lag comes first")
	}
}

func TestOnlyABlindSpotOfOurOwnMakesAGroupUndecided(t *testing.T) {
	zero := boundary.At(0)
	read := line.Judge(line.Reading{Facts: line.Facts{Committed: zero, LogStart: zero, LastStable: zero, HighWatermark: zero}}, line.Options{})
	for cause, want := range map[grouploss.Cause]cover.Outcome{grouploss.Unread: cover.Undecided, grouploss.LedgerFull: cover.Undecided, grouploss.SharedClientID: cover.Pass} {
		v := View{Members: zero, Lines: []line.Line{read}, Coverage: Coverage{BlindSpots: []BlindSpot{{Cause: cause, Undecided: cause.Undecided()}}}}
		status, _ := v.status()
		if brief := v.Brief(); v.Verdict().Outcome() != want || brief.Verdict().Outcome() != want || (status == StatusUnknown) != (len(v.Coverage.Notes()) == 0) {
			t.Errorf("%s: %s, %s, %q", cause, v.Verdict().Outcome(), status, v.Coverage.Notes())
		}
	}
}

func TestARunningConsumerMayHoldDeletedRecordsThatItsLeaderHasForgotten(t *testing.T) {
	r := &line.Reading{Facts: line.Facts{LogStart: boundary.At(40)}, CommittedSinceMs: boundary.At(msOf(0))}
	afterRestart := []readerreport.Reader{{Began: 40}}
	for _, c := range []struct {
		state   string
		members int64
		readers []readerreport.Reader
		want    bool
	}{{"Stable", 1, nil, true}, {"", 0, afterRestart, true}, {"", 0, nil, false}, {"Empty", 0, afterRestart, false}} {
		if v := (View{State: c.state, Members: boundary.At(c.members), AtMs: msOf(1)}); v.mayHoldDeleted(r, c.readers) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestAPartitionHasTheStatusOfAGroupWithOnlyThatPartition(t *testing.T) {
	one := boundary.At(1)
	unfinished := []line.Loss{{Kind: finding.RecordsUnfinished, Count: 1}}
	for want, verdict := range map[Status]line.Verdict{
		StatusCommitAhead: {{Word: line.CommitAhead, N: one}, {Word: line.Unfinished, N: one}},
		StatusLostRecords: {{Word: line.Unfinished, N: one}},
	} {
		v := View{Lines: []line.Line{{Facts: line.Facts{Losses: unfinished}, Verdict: verdict}}}
		v.Findings = v.lossFindings()
		if got, _ := v.StatusOf(&v.Lines[0]); got != want || v.row().Status != want {
			t.Errorf("%s: the partition is %q, and the group %q", verdict, got, v.row().Status)
		}
	}
}

func TestASummaryWarnsExactlyIfTheStatusDoes(t *testing.T) {
	for name, does := range map[string]behaviour{"hangs": hangs, "is slow": finishes(500), "has gone": gone} {
		w, view := newWorld(), newViewer(false)
		warned := false
		for w.join(); w.now < 6*minute; w.now += tick {
			until(minute, prompt, does)(w)
			w.record()
			v := view.survey(w)
			warns := v.Summary().Level >= line.Warning
			if warned = warned || warns; warns != (v.Severity != "") {
				t.Fatalf("%s, after %d s: %s, but the summary %q is %s", name, w.now, v.Status, v.Summary(), v.Summary().Level)
			}
		}
		if !warned {
			t.Errorf("%s: no warning", name)
		}
	}
}
