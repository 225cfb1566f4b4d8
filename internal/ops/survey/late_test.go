package survey

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/internal/extension/grouphealth"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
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

func TestOldTimestampsChangeNeitherTheStatusNorTheDelay(t *testing.T) {
	keepsUp := func(lag int64) behaviour { return func(w *world) { w.work(lag); w.write(lag) } }
	for name, c := range map[string]struct {
		does     behaviour
		behindMs int64
		want     Status
		delayMs  int64
	}{
		"keeps up":                          {does: keepsUp(5), want: StatusOK},
		"with a limit below a node's ticks": {does: keepsUp(5), behindMs: 3000, want: StatusOK},
		"with a lag of 1":                   {does: keepsUp(1), want: StatusOK},
		"hangs":                             {does: until(minute, keepsUp(5), hangs), want: StatusStalled, delayMs: 185_000},
		"hangs before the first sample":     {does: until(tick, finishes(5), hangs), want: StatusStalled, delayMs: (hour + 4*minute) * 1000},
	} {
		w, script := newWorld(), newViewer(false)
		w.eventAge, script.behindMs = hour, c.behindMs
		for w.join(); w.now <= 4*minute; w.now += tick {
			c.does(w)
			w.record()
		}
		w.now -= tick
		v := script.survey(w)
		if v.Row.Status != c.want || v.Row.DelayMs != boundary.At(c.delayMs) || c.delayMs < hour*1000 && strings.Contains(v.Summary().String(), "oldest 6") {
			t.Errorf("%s: %s, with a delay of %v ms: %s", name, v.Row.Status, v.Row.DelayMs, v.Summary())
		}
	}
}

// backlog returns a world with a backlog, no producer and one member.
func backlog() *world {
	w := newWorld()
	w.write(1000 * usual)
	w.join()
	return w
}

func TestAGroupThatHasStoppedCommittingIsNotShownAsWorking(t *testing.T) {
	for want, stops := range map[Status]behaviour{StatusStalled: func(*world) {}, StatusNoConsumers: (*world).leave} {
		w := backlog()
		for ; w.now < 2*minute; w.now += tick {
			until(25, func(w *world) { w.work(usual) }, stops)(w)
			w.record()
		}
		v := newViewer(false).survey(w)
		if v.Row.Status != want || *v.Row.CommittedPerSec != 0 || v.Lines[0].Elsewhere {
			t.Errorf("%s, not %s, with %v commits per second: %s", v.Row.Status, want, *v.Row.CommittedPerSec, v.Lines[0].Summary())
		}
	}
}

func TestANewGroupOnAnOldBacklogDoesNotFailBetweenItsCommits(t *testing.T) {
	w, exporter := backlog(), newViewer(false)
	w.eventAge = 48 * hour
	for ; w.now < 5*minute; w.now += tick {
		if w.fetch(); w.now > 0 && w.every(30) {
			w.work(usual)
		}
		w.record()
		for _, v := range []View{exporter.survey(w), newViewer(false).survey(w)} {
			if v.Verdict().Outcome() == cover.Fail || w.now > 90 && v.Row.Status != StatusCatchingUp {
				t.Fatalf("after %d s, %s: %s", w.now, v.Row.Status, v.Summary())
			}
		}
	}
}
