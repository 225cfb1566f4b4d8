package line

import (
	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// inOutage reports whether the consumer has paused because a system that it needs is away.
func (l *Line) inOutage() bool { return l.Paused == beacon.PausedOutage && l.InFlight != nil }

// withOutage puts the reason of a pause before a summary, unless that is about something worse.
func withOutage(s Summary, topic Word, lines []Line) Summary {
	if topic != Stalled && topic != TooSlow && topic != Uncommitted {
		return s
	}
	for i := range lines {
		if l := &lines[i]; l.inOutage() {
			s.Level, s.Text = max(s.Level, Warning), "paused: "+words.Name(l.InFlight.LastError)+"; "+s.Text
			break
		}
	}
	return s
}
