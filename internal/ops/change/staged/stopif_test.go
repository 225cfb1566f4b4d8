package staged

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// Each line has the values that package line gives to its word, for a state that has lasted 59 s.
func TestEveryConditionThatIsAcceptedCanHold(t *testing.T) {
	const age = 59_000
	for _, word := range line.Words() {
		f := line.Finding{Word: word, N: at(7)}
		switch word {
		case line.Stalled:
			f = line.Finding{Word: word, AgeMs: at(age)}
		case line.Deserted, line.TooSlow, line.GivenUp, line.Unstable:
			f.AgeMs = at(age)
		case line.Full, line.Unknown, line.Committed:
			f.N = Offset{}
		}
		l := &line.Line{CommitAgeMs: at(age), UnreadAgeMs: at(age)}
		for limit, want := range map[string]bool{" 3s": true, " 60s": false, " 7": true, " 8": false} {
			c, err := ParseCondition(string(word) + limit)
			if err == nil && c.holds(f, l) != want && (c.AgeMs > 0 || !f.AgeMs.Present()) {
				t.Errorf("%s%s holds for %v: %v", word, limit, f, !want)
			}
		}
	}
}

func TestAShortAgeLowersTheThresholdOnlyForItsOwnCondition(t *testing.T) {
	p := &Plan{StopIf: []Condition{{Word: line.Stalled, AgeMs: 3000}, {Word: line.Deserted}}}
	if got := p.Thresholds(line.Options{}).StalledMs; got != 3000 {
		t.Errorf("a line is stalled after %d ms", got)
	}
	for ms, want := range map[int64]bool{3000: false, line.DefaultStalledMs: true} {
		if got := p.StopIf[1].holds(line.Finding{Word: line.Deserted, N: at(1), AgeMs: at(ms)}, &line.Line{}); got != want {
			t.Errorf("deserted for %d ms: %v", ms, got)
		}
	}
}

func TestYoungRecordsInHandCountAsEffectBehindWithAnAge(t *testing.T) {
	l := &line.Line{InFlight: &line.InFlight{Oldest: at(4), OldestMs: 5000}}
	for ms, want := range map[int64]bool{0: false, 3000: true, 6000: false} {
		if got := (Condition{Word: line.EffectBehind, AgeMs: ms}).holds(line.Finding{Word: line.Working, N: at(1)}, l); got != want {
			t.Errorf("%d ms: %v", ms, got)
		}
	}
}

// Apache Kafka does not tell how far a plain consumer has read.
func TestEffectBehindIsRefusedWithoutAPosition(t *testing.T) {
	p := plan(Partitions)
	p.Effects = []string{"done.ndjson"}
	p.StopIf = []Condition{{Word: line.EffectBehind}}
	now := state()
	if p.CanStop(now) == nil {
		t.Error("it is accepted, and could never hold")
	}
	now.Groups[0].Lines[0].Position = at(101)
	if err := p.CanStop(now); err != nil {
		t.Error(err)
	}
}
