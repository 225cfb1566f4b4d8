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

// compare adds what can only be computed from two readings: the rates of the topics, and the
// curves. prev is nil for the first reading.
func (s *Snapshot) compare(prev *Snapshot) {
	if prev == nil || prev.At.IsZero() {
		prev = &Snapshot{At: s.At}
	}
	elapsed := s.At.Sub(prev.At)
	s.watched = prev.watched + elapsed
	drawn := s.watched >= time.Second // the first two readings follow each other at once
	s.Rated = drawn
	total := 0.0
	for i := range s.Topics {
		t := &s.Topics[i]
		if old := prev.Topic(t.Name); old != nil && old.ID == t.ID && t.Err == "" && old.Err == "" && !t.Partial && !old.Partial {
			t.Rate, t.Rates = smooth(old.Rate, t.ends-old.ends, elapsed, s.watched), old.Rates
		}
		t.Rated = drawn && prev.Topic(t.Name) != nil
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
		g.Behinds = next(old.Behinds, g.Behind)
	}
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
