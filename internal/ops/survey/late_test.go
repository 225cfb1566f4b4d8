package survey

import (
	"testing"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/internal/extension/grouphealth"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

func TestARecoveryFromCommitAheadRaisesNoNewAlert(t *testing.T) {
	const slowFrom, slowUntil = 2 * minute, 6 * minute
	w, exporter := newWorld(), newViewer(false)
	w.stated = grouphealth.Expectation{MaxDelayMs: 3 * minute * 1000}
	l, slow, outlasted := &w.logs[0], int64(-1), false
	for w.join(); w.now < 12*minute; w.now += tick {
		w.write(1)
		w.fetch()
		w.work(1)
		l.report = &beacon.Beacon{AtMs: msOf(w.now), Committed: l.committed, Position: l.committed, Effect: l.committed, OldestOffset: -1}
		if w.now == slowFrom {
			slow = l.committed - 1
		}
		if b, ms := l.report, (w.now-slowFrom)*1000; w.now >= slowFrom && w.now < slowUntil {
			b.Effect, b.OldestOffset, b.OldestAgeMs, b.Running, b.RunningAgeMs = slow, slow, ms, 1, ms
		}
		w.record()
		if v := exporter.survey(w); w.now >= slowUntil && v.Incident != "" {
			if outlasted = true; v.Incident != line.CommitAhead {
				t.Fatalf("%d s after the recovery, the incident is %s", w.now-slowUntil, v.Incident)
			}
		}
	}
	if !outlasted {
		t.Error("no incident outlasted the recovery")
	}
}

// A node samples every few seconds, so its upper bound on a delay is never less than that.
func TestAGroupThatKeepsUpWithOldRecordsIsNotLateAtAShortLimit(t *testing.T) {
	w := newWorld()
	w.eventAge = hour
	for w.join(); w.now < 2*minute; w.now += tick {
		w.work(5)
		w.write(5)
		w.record()
	}
	script := newViewer(false)
	script.behindMs = 3000
	if v := script.survey(w); v.Verdict().Outcome() != "PASS" || v.Lines[0].DelayMs != boundary.At(0) {
		t.Errorf("%s, with a delay of %v ms", v.Lines[0].Verdict, v.Lines[0].DelayMs)
	}
}
