package survey

import (
	"cmp"

	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/ops/survey/habit"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// observe remembers the readings of a group, and adds to them what the earlier ones tell.
func (h *history) observe(g *Group, o line.Options) {
	h.see(g.Readings, g.At.UnixMilli(), o)
	g.progress()
	if len(g.Readings) == 0 || g.Readings[0].Queue != nil {
		return
	}
	byTopic := map[string][]*line.Reading{}
	for i := range g.Readings {
		r := &g.Readings[i]
		byTopic[r.Topic] = append(byTopic[r.Topic], r)
	}
	for _, readings := range byTopic {
		h.learn(g, readings)
	}
}

// learn follows a group in one topic. Each partition has its own rhythm, because members commit at different times.
// The rates are those of all together, because a member may take its partitions in turn.
func (h *history) learn(g *Group, readings []*line.Reading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	sum := habit.Sample{Ms: g.At.UnixMilli()}
	whole, never := true, true
	var best habit.Every
	for _, r := range readings {
		never = never && r.NoCommit
		end, hasEnd := r.HighWatermark.Get()
		committed, hasCommit := r.Committed.Get()
		if !hasEnd || !hasCommit {
			whole = whole && r.NoCommit
			continue
		}
		sum.End += end
		sum.Committed += committed
		r.Commits = h.learnRhythm(g, r, habit.Sample{Ms: sum.Ms, End: end, Committed: committed})
		best = habit.Best(best, r.Commits)
	}
	key := keyOf(readings[0])
	trend := h.trends[key]
	if whole && !never {
		trend.Add(sum)
		if h.trends == nil || len(h.trends) >= maxSeen {
			h.trends = map[series.Key]habit.Trend{}
		}
		h.trends[key] = trend
	}
	for _, r := range readings {
		r.NeverCommitted = never
		r.Commits = cmp.Or(r.Commits, best)
		if whole && !never {
			r.Rates, r.WatchedMs = trend.Rates(r.Commits), trend.WatchedMs()
		}
	}
}

func (h *history) learnRhythm(g *Group, r *line.Reading, now habit.Sample) habit.Every {
	key := partition{r.Group, r.Topic, r.Partition}
	s := h.known[key]
	if s.last.ms != now.Ms { // a reading that began later has ended first
		return s.rhythm.Every()
	}
	var member string
	if owner := g.ownerOf(r); owner != nil {
		member = owner.ID
	}
	unread := member == "" && g.State != ""
	now.Upset = unread || member != s.member
	s.member = member
	s.rhythm.Add(now)
	h.known[key] = s
	return s.rhythm.Every()
}
