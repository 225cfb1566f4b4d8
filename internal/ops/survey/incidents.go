package survey

import (
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

const (
	// alertAfterMs is the "for" of the shipped alerts on incidents.
	alertAfterMs = 120_000
	// calmMs is how long an incident that has raised its alert outlasts its last sign.
	calmMs = 180_000
)

// Incidents makes one incident of a group's troubles, however many partitions they touch and however their words
// change. A consumer that hangs is STALLED, then DESERTED, and after its restart TOO-SLOW. The zero value is ready.
type Incidents struct{ open map[string]incident }

type incident struct {
	word            line.Word
	beginMs, lastMs int64
}

// See takes the next survey into account.
func (in *Incidents) See(views []View, nowMs int64) {
	if in.open == nil {
		in.open = map[string]incident{}
	}
	for i := range views {
		v := &views[i]
		word := v.trouble()
		known, goesOn := in.open[v.Group]
		escalates := word == line.CommitAhead && known.word != word // from a delay to a loss
		switch {
		case v.NoAlert:
			delete(in.open, v.Group)
		case word == "":
		case goesOn && !escalates:
			in.open[v.Group] = incident{known.word, known.beginMs, nowMs}
		default:
			in.open[v.Group] = incident{word, nowMs, nowMs}
		}
	}
	maps.DeleteFunc(in.open, func(_ string, i incident) bool {
		if i.lastMs-i.beginMs < alertAfterMs {
			return i.lastMs < nowMs
		}
		return nowMs-i.lastMs > calmMs
	})
}

// Open returns, by group, the word with which each open incident began.
func (in *Incidents) Open() map[string]line.Word {
	open := make(map[string]line.Word, len(in.open))
	for group, i := range in.open {
		open[group] = i.word
	}
	return open
}

// trouble returns the worst word that says that the consumer does not do its work, or "".
func (v *View) trouble() line.Word {
	for _, word := range []line.Word{line.CommitAhead, line.Stalled, line.Deserted, line.TooSlow} {
		if slices.ContainsFunc(v.Lines, func(l line.Line) bool { return l.Verdict.Has(word) }) {
			return word
		}
	}
	if v.FailsToStart {
		return line.Stalled
	}
	return ""
}
