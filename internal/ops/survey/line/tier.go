package line

import (
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/logstate"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// judgeRemote adds REMOTE for a group below the local start.
func (l *Line) judgeRemote() {
	if l.Tier == nil || !l.Committed.Present() && !l.NoCommit {
		return
	}
	start, _ := l.LogStart.Get()
	first, _ := l.Committed.Or(l.Position).Get()
	n, _ := l.gap(boundary.At(l.Tier.LocalStart), boundary.At(max(first, start, l.Tier.Start))).Get()
	if waiting, _ := l.Waiting().Get(); n == 0 || waiting == 0 {
		return
	}
	// A consumer that has fetched its way out of the bucket does not need it any more.
	next, _ := l.Position.Get()
	unreadable := l.Tier.ReadCause != "" && next < l.Tier.LocalStart && !l.Left
	l.Verdict = append(l.Verdict, Finding{Word: Remote, N: boundary.At(n), Unreadable: unreadable})
}

// withRemote adds to the summary of some lines what they have to read from the bucket.
func withRemote(s Summary, lines []Line) Summary {
	var remote int64
	unreadable := false
	for i := range lines {
		for _, f := range lines[i].Verdict {
			if n, _ := f.N.Get(); f.Word == Remote {
				remote += n
				unreadable = unreadable || f.Unreadable
			}
		}
	}
	if remote == 0 {
		return s
	}
	s.Level = max(s.Level, Note)
	if unreadable {
		s.Level = Bad
		s.Text = "reads from the bucket fail; " + s.Text
	}
	return s.with(words.Count(remote) + " only in the bucket")
}

// Trouble is what is wrong with the tiered storage of a partition. The zero value means that nothing is.
type Trouble struct {
	Level Level
	// Text says what has happened, with the leader's last error if the user may see it. Fix says what to do.
	Text, Fix string
}

// TroubleOf gives a level to logstate.TierTroubleOf. The report may be nil.
func TroubleOf(r *tiering.Report) Trouble {
	t := logstate.TierTroubleOf(r)
	switch {
	case t.Text == "":
		return Trouble{}
	case t.Severe:
		return Trouble{Bad, t.Text, t.Fix}
	}
	return Trouble{Warning, t.Text, t.Fix}
}
