package watch

import (
	"math"
	"slices"
	"time"
)

const (
	// history is how many earlier values a snapshot keeps for a curve.
	history = 40
	// smoothing is the time over which rates are averaged.
	smoothing = 15 * time.Second
)

// compare adds what can only be computed from two readings: the rates, the curves, and
// since when a commit has not moved. prev is nil for the first reading.
func (s *Snapshot) compare(prev *Snapshot) {
	if prev == nil || prev.At.IsZero() {
		prev = &Snapshot{At: s.At}
	}
	elapsed := s.At.Sub(prev.At)
	s.watched = prev.watched + elapsed
	drawn := s.watched >= time.Second // the first two readings follow each other at once
	total := 0.0
	for i := range s.Topics {
		t := &s.Topics[i]
		if old := prev.Topic(t.Name); old != nil && old.ID == t.ID && t.Err == "" && old.Err == "" {
			t.Rate, t.Rates = smooth(old.Rate, t.ends-old.ends, elapsed, s.watched), old.Rates
		}
		if drawn {
			t.Rates = next(t.Rates, float32(t.Rate))
		}
		if !t.Internal {
			total += t.Rate
		}
	}
	if drawn {
		s.Rates = next(prev.Rates, float32(total))
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		old := prev.Group(g.Name)
		if old == nil {
			old = &Group{}
		}
		g.compare(old, s.At, elapsed, s.watched)
	}
}

// compare sets the rates of a group, and since when its commit has not moved in each
// partition.
func (g *Group) compare(old *Group, now time.Time, elapsed, watched time.Duration) {
	for i, j := 0, 0; i < len(g.Parts); i++ {
		p := &g.Parts[i]
		for j < len(old.Parts) && order(&old.Parts[j], p) < 0 {
			j++
		}
		p.Moved = now
		if j < len(old.Parts) && order(&old.Parts[j], p) == 0 {
			was := &old.Parts[j]
			p.Done = smooth(was.Done, p.Committed-max(was.Committed, p.Start), elapsed, watched)
			p.Incoming = smooth(was.Incoming, p.End-was.End, elapsed, watched)
			if p.Progress = was.Progress; p.Committed > was.Committed {
				p.Progress = now
			}
			// Without a backlog there was nothing to do, so the time starts again.
			if p.Committed == was.Committed && was.Behind() > 0 {
				p.Moved = was.Moved
			}
		}
		g.Done, g.Incoming = g.Done+p.Done, g.Incoming+p.Incoming
	}
	g.Behinds = next(old.Behinds, g.Behind)
}

// smooth returns the average rate per second after n more in the time elapsed. watched is
// the time since the first reading: while it is short, the old rate stands for little.
func smooth(old float64, n int64, elapsed, watched time.Duration) float64 {
	if elapsed <= 0 {
		return 0
	}
	weight := math.Expm1(-elapsed.Seconds()/smoothing.Seconds()) / math.Expm1(-watched.Seconds()/smoothing.Seconds())
	rate := old + weight*(max(0, float64(n)/elapsed.Seconds())-old)
	if rate < 0.01 {
		return 0
	}
	return rate
}

// next appends a value to a copy of a curve, without its oldest value if it is full.
func next[T any](curve []T, v T) []T {
	from := max(0, len(curve)-history+1)
	return append(slices.Clone(curve[from:]), v)
}
