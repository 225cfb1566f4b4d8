package survey

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// moments are the places of a line whose records have an age to show. Each may be nil.
type moments struct {
	committed, unread, unstable, replaced, began, latestStart *Place
	expired                                                   bool
}

// date sets the timestamps. Which records are needed depends on the line, so the line is
// first judged without them.
func (s *Surveyor) date(ctx context.Context, views []View, o line.Options) {
	var all []moments
	var needed, wanted []Place
	for i := range views {
		for j := range views[i].readings {
			r := &views[i].readings[j]
			l := line.Judge(*r, o)
			at := momentsOf(&l, r)
			all = append(all, at)
			for _, p := range []*Place{at.committed, at.unstable, at.replaced, at.began, at.latestStart, at.unread} {
				switch {
				case p == nil:
				case p == at.unread && l.Queue == nil, p == at.committed && isFresh(&r.Step):
					wanted = append(wanted, *p) // no verdict depends on it
				default:
					needed = append(needed, *p)
				}
			}
		}
	}
	found := s.dates.read(ctx, append(needed, wanted...))
	s.monitors(views, func(m *monitor, v *View) {
		for i := range v.readings {
			all[i].apply(&v.readings[i], found, m)
		}
		all = all[len(v.readings):]
	})
}

func (at *moments) apply(r *line.Reading, found map[Place]date, m *monitor) {
	of := func(p *Place) (d date) {
		if p != nil {
			d = found[*p]
		}
		return d
	}
	r.UnreadMs, r.UnstableMs, r.ReplacedMs, r.BeganMs = of(at.unread).ms, of(at.unstable).ms, of(at.replaced).ms, of(at.began).ms
	if at.committed == nil {
		return
	}
	d := of(at.committed)
	r.UncommittedMs, r.LatestStartMs, r.AgeAtLeast, r.Undated = d.ms, of(at.latestStart).ms, d.notAfter, d.undated
	r.AgeFailed = d.failed() || at.latestStart != nil && of(at.latestStart).failed()
	if at.unread != nil && r.Queue != nil {
		r.AgeFailed, r.Undated = r.AgeFailed || of(at.unread).failed(), of(at.unread).undated
	}
	switch {
	case at.expired:
	case d.blank && at.committed.Offset < at.committed.Stable:
		r.OnlyMarkers = true
		m.skip(r, at.committed.Stable)
	case d.first > at.committed.Offset && !d.notAfter && r.Queue == nil:
		m.skip(r, d.first)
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
	gone, _ := l.Expired.Get()
	m := moments{expired: gone > 0, unread: place(l.Position, l.Unread), committed: place(l.Committed, l.Waiting())}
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
