package survey

import (
	"cmp"
	"context"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/grouphealth"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// askLivesMs is the time between two requests for the rebalances of a group.
const askLivesMs = 30_000

// start is what is known about a group without commits. A service that fails at its first record leaves no commit, and
// between its starts no member. So it has no line, and only the lives of its members show the failure.
type start struct {
	watched lives
	told    *lives // by the coordinator, nil if it does not report them
	askedMs int64
	aheadMs int64 // how far its clock is ahead
	// idle is true if nothing waited when the group last had partitions, so that it had nothing to commit.
	idle bool
}

// askLives gets the rebalances of the groups that consumers have joined without committing, if that is due.
func (s *Surveyor) askLives(ctx context.Context, views []View) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout/3)
	defer cancel()
	due := map[string]*start{}
	s.monitors(views, func(m *monitor, v *View) {
		uncommitted := len(v.readings) == 0 || slices.ContainsFunc(v.readings, func(r line.Reading) bool { return r.NeverCommitted })
		if v.State == "" || v.Type == cluster.ShareGroup || !uncommitted {
			return
		}
		if m.start = cmp.Or(m.start, &start{}); v.AtMs-m.start.askedMs >= askLivesMs {
			m.start.askedMs, due[v.Group] = v.AtMs, m.start
		}
	})
	for group, known := range due {
		if h, err := s.from.Rebalances(ctx, group); err == nil && h != nil {
			s.mu.Lock()
			known.told, known.aheadMs = livesOf(h), h.NowMs-known.askedMs
			s.mu.Unlock()
		}
	}
}

// judgeStart gives an obstacle to a group that is known to have no commit in any topic, and does not get going. The
// members of a scheduled job come and go, and it may have had nothing to do so far.
func (m *monitor) judgeStart(v *View, stated grouphealth.Expectation, o line.Options) {
	s := m.start
	committed := slices.ContainsFunc(v.Lines, func(l line.Line) bool { return !l.NoCommit })
	if s == nil || committed || v.someTopics || v.State == "" || v.Type == cluster.Streams || len(v.Gaps) > 0 || stated.RunsEveryMs > 0 {
		return
	}
	var members []string
	for i := range v.Described {
		members = append(members, v.Described[i].ID)
	}
	s.watched.see(members, v.AtMs)
	if len(v.Lines) > 0 {
		s.idle = !slices.ContainsFunc(v.Lines, func(l line.Line) bool { return l.Waiting() != boundary.At(0) })
	}
	if !s.idle {
		v.Obstacle = cmp.Or(s.told, &s.watched).trouble(len(members), v.AtMs+s.aheadMs, cmp.Or(o.StalledMs, line.DefaultStalledMs))
		v.FailsToStart = v.Obstacle != ""
	}
}
