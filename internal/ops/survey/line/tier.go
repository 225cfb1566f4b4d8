package line

import "github.com/tidemark-io/tidemark/internal/ops/boundary"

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
