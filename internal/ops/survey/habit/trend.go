package habit

const (
	// stretchMs is the least length of a stretch. Each ends with a commit, so the rise and fall between two commits
	// does not show.
	stretchMs = 60_000
	// minRatedMs is the least time that gives rates.
	minRatedMs = 10_000
	// enoughStretches tell a trend from one burst or one outage.
	enoughStretches = 3
)

// Rates tells how many offsets a second came into a topic, and how many a group has committed there.
type Rates struct {
	InPerSec        float64 `json:"in_per_second"`
	CommittedPerSec float64 `json:"committed_per_second"`
	// OverMs is the length of the measurement.
	OverMs int64 `json:"over_ms"`
	// LosingMs is for how long the group has lost ground in every stretch. It is 0 while less than a stretch's records wait.
	LosingMs int64 `json:"losing_ms,omitempty"`
}

// Loses reports whether the lag grows. A few percent are no trend.
func (r *Rates) Loses() bool { return r.CommittedPerSec < 0.95*r.InPerSec }

// Gains reports whether the lag shrinks.
func (r *Rates) Gains() bool { return r.CommittedPerSec > 1.02*r.InPerSec }

func ratesBetween(from, to Sample) *Rates {
	ms := to.Ms - from.Ms
	return &Rates{
		InPerSec:        float64(to.End-from.End) * 1000 / float64(ms),
		CommittedPerSec: float64(to.Committed-from.Committed) * 1000 / float64(ms),
		OverMs:          ms,
	}
}

// Trend measures both rates. The zero value is ready.
type Trend struct {
	firstMs     int64
	last, moved Sample // the last sample, and the last with a new commit or without a lag
	begin, end  Sample // of the last whole stretch
	losses      int    // stretches in a row in which the lag has grown
	losingMs    int64  // their length
}

// WatchedMs returns the time that the samples cover without a break.
func (t *Trend) WatchedMs() int64 { return t.last.Ms - t.firstMs }

// Add takes the next sample into account. It ignores one that is older than the last.
func (t *Trend) Add(s Sample) {
	switch {
	case s.Ms < t.last.Ms:
		return
	case !s.follows(t.last):
		*t = Trend{firstMs: s.Ms, moved: s, begin: s, end: s}
	case s.Committed > t.last.Committed, s.lag() <= s.Markers:
		t.moved = s
	}
	t.last = s
	if t.moved.Ms-t.end.Ms < stretchMs {
		return
	}
	t.begin, t.end = t.end, t.moved
	if stretch := ratesBetween(t.begin, t.end); stretch.Loses() {
		t.losses++
		t.losingMs += stretch.OverMs
	} else {
		t.losses, t.losingMs = 0, 0
	}
}

// Rates returns the recent rates of a group with some rhythm, or nil if it is too early to tell.
func (t *Trend) Rates(every Every) *Rates {
	if t.last.Ms-t.moved.Ms >= stretchMs+every.Ms() { // the next commit is overdue
		return ratesBetween(t.moved, t.last)
	}
	if t.moved.Ms-t.begin.Ms < minRatedMs {
		return nil
	}
	rates := ratesBetween(t.begin, t.moved)
	farBehind := float64(t.moved.lag()) >= rates.InPerSec*stretchMs/1000
	if t.losses >= enoughStretches && farBehind {
		rates.LosingMs = t.losingMs
	}
	return rates
}
