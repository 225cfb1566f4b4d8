package survey

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/survey/habit"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// A service that fails at its first record leaves no commit, and between its starts no member. So it has no line, and
// only the lives of its members tell.

// start is what is known about a group that has never committed.
type start struct {
	watched habit.Lives
	told    *habit.Lives // by the coordinator, nil if it does not tell
	askedMs int64
	aheadMs int64 // how far its clock is ahead
	// idle is true if nothing waited when the group last had partitions, so that it had nothing to commit.
	idle bool
}

// see returns why the group of a view does not get going, or "".
func (s *start) see(v *View, o line.Options) string {
	var members []string
	for i := range v.Described {
		members = append(members, v.Described[i].ID)
	}
	s.watched.See(members, v.AtMs)
	if len(v.Lines) > 0 {
		s.idle = !slices.ContainsFunc(v.Lines, func(l line.Line) bool { return l.Waiting() != boundary.At(0) })
	}
	if s.idle {
		return ""
	}
	return cmp.Or(s.told, &s.watched).Trouble(len(members), v.AtMs+s.aheadMs, cmp.Or(o.StalledMs, line.DefaultStalledMs))
}

type starts struct {
	mu sync.Mutex // held while coordinators are asked, so that others use their answers
	of map[string]*start
}

// neverCommitted reports whether consumers have joined the group, and it is known to have no commit.
func (v *View) neverCommitted() bool {
	joined := v.State != "" && v.Type != cluster.ShareGroup && v.Type != cluster.Streams
	return joined && len(v.Gaps) == 0 && !slices.ContainsFunc(v.Lines, func(l line.Line) bool { return !l.NoCommit })
}

// judgeStarts gives an obstacle to each group that does not get going. The views must cover all topics.
func (s *Surveyor) judgeStarts(ctx context.Context, views []View, o line.Options) {
	limited, cancel := context.WithTimeout(ctx, s.timeout/3)
	defer cancel()
	s.starts.mu.Lock()
	defer s.starts.mu.Unlock()
	if s.starts.of == nil || len(s.starts.of) >= maxKnown {
		s.starts.of = map[string]*start{}
	}
	for i := range views {
		v := &views[i]
		if !v.neverCommitted() || o.RunsEveryMs(v.Group) > 0 {
			continue
		}
		known := cmp.Or(s.starts.of[v.Group], &start{})
		s.starts.of[v.Group] = known
		if v.AtMs-known.askedMs >= recallAgainMs && limited.Err() == nil {
			known.askedMs = v.AtMs
			if h, err := s.from.Rebalances(limited, v.Group); err == nil && h != nil {
				known.told, known.aheadMs = habit.LivesOf(h), h.NowMs-v.AtMs
			}
		}
		trouble := known.see(v, o)
		// The members of a job come and go, and it may have had nothing to do so far.
		if stated, _ := s.expectations(ctx, trouble != ""); stated.Of(v.Group).RunsEveryMs == 0 {
			v.Obstacle, v.FailsToStart = trouble, trouble != ""
		}
	}
}
