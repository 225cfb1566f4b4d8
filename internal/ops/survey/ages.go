package survey

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// moments are the places of a line whose records have an age to show. Each may be nil.
type moments struct{ committed, unread, unstable, replaced, began, latestStart *Place }

// date sets the timestamps. Which records are needed depends on the line, so the line is
// first judged without them.
func (s *Surveyor) date(ctx context.Context, readings []line.Reading, o line.Options) {
	all, expired := make([]moments, len(readings)), make([]bool, len(readings))
	var needed, wanted []Place
	for i := range readings {
		l := line.Judge(readings[i], o)
		all[i] = momentsOf(&l, &readings[i])
		gone, _ := l.Expired.Get()
		expired[i] = gone > 0
		for _, p := range []*Place{all[i].committed, all[i].unstable, all[i].replaced, all[i].began, all[i].latestStart, all[i].unread} {
			switch {
			case p == nil:
			case p == all[i].unread && l.Queue == nil, p == all[i].committed && l.Pace != nil && l.Pace.Cleared:
				wanted = append(wanted, *p) // no verdict depends on it
			default:
				needed = append(needed, *p)
			}
		}
	}
	found := s.dates.read(ctx, append(needed, wanted...))
	for i, at := range all {
		r := &readings[i]
		if at.unread != nil {
			r.UnreadMs = found[*at.unread].ms
		}
		if at.unstable != nil {
			r.UnstableMs = found[*at.unstable].ms
		}
		if at.replaced != nil {
			r.ReplacedMs = found[*at.replaced].ms
		}
		if at.began != nil {
			r.BeganMs = found[*at.began].ms
		}
		if at.committed == nil {
			continue
		}
		d := found[*at.committed]
		r.UncommittedMs = d.ms
		r.AgeAtLeast = d.notAfter
		r.AgeFailed = d.failed()
		r.Undated = d.undated
		if at.latestStart != nil {
			r.LatestStartMs = found[*at.latestStart].ms
			r.AgeFailed = r.AgeFailed || found[*at.latestStart].failed()
		}
		if at.unread != nil && r.Queue != nil {
			r.AgeFailed = r.AgeFailed || found[*at.unread].failed()
			r.Undated = found[*at.unread].undated
		}
		if d.blank && !expired[i] && at.committed.Offset < at.committed.Stable {
			r.OnlyMarkers = true
			s.history.nothingWaits(r)
		}
	}
}

func momentsOf(l *line.Line, r *line.Reading) moments {
	stable, _ := l.LastStable.Get()
	end, _ := l.HighWatermark.Or(l.LastStable).Get()
	start, _ := l.LogStart.Get()
	place := func(at, gap boundary.Offset) *Place {
		n, _ := gap.Get()
		if v, ok := at.Get(); ok && n > 0 {
			v = max(v, start)
			return &Place{l.Topic, l.Partition, v, stable, end, r.Log, r.Tier != nil && v < r.Tier.LocalStart}
		}
		return nil
	}
	m := moments{unread: place(l.Position, l.Unread), committed: place(l.Committed, l.Waiting())}
	if l.Queue != nil { // its position may be at a retry, with nothing unread behind it
		ahead, _ := l.HighWatermark.Minus(l.Position)
		if m.unread = nil; l.Queue.Begun() && !l.Queue.Rests() {
			m.unread = place(l.Position, boundary.At(ahead))
		}
		m.latestStart = place(l.LatestStart(), l.Waiting())
	}
	if l.NoCommit {
		m.committed = place(l.LogStart, l.Waiting())
		own, _ := l.HighWatermark.Minus(l.Began)
		m.began = place(l.Began, boundary.At(own))
	}
	if l.Verdict.Has(line.Unstable) {
		m.unstable = place(l.LastStable, l.Unstable)
	}
	if r.CommittedSinceMs.Present() && !l.Verdict.Has(line.BeyondEnd) {
		m.replaced = place(r.EpochEnd, l.Replaced)
	}
	if m.replaced != nil {
		m.replaced.Remote = false // a bound could make an old record look like a new one
	}
	return m
}
