package grouphealth

import "slices"

const (
	// maxArrivals bounds the memory of a Clock. A partition that keeps up needs one or two.
	maxArrivals = 12
	// ratesMs is the window of a partition's rates, which cover between one and two windows.
	ratesMs = 30_000
)

// arrival says that the log grew to end between two samples. afterMs is 0 if the first sample already had the records.
type arrival struct{ end, afterMs, byMs int64 }

// Clock measures how long the oldest unfinished record of one partition has waited. It uses only the times of its own
// samples, so record timestamps cannot mislead it. The zero value is ready.
type Clock struct {
	arrivals []arrival // of the unfinished records, the oldest first
	// now is the last sample, with the log end as produced and the position as committed. Rates are measured from
	// begin, which next replaces after ratesMs.
	now, begin, next totals
	movedMs          int64
}

// Step is what a sample shows about one partition.
type Step struct {
	// DelayMs is how long the oldest unfinished record has waited at least, and AtMostMs how long at most. If the
	// record is older than the first sample, there is no upper bound, and Unbounded is true.
	DelayMs, AtMostMs int64
	Unbounded         bool
	// StillMs is the part of DelayMs in which the position has not moved. MovedMs is when it was last seen to move, or 0.
	StillMs, MovedMs int64
	Lag              int64
	// Produced and Committed count the offsets since the previous sample, and BeforeMs was its DelayMs.
	Produced, Committed, BeforeMs int64
}

// Timed reports whether records wait, and the samples show when the oldest arrived.
func (s *Step) Timed() bool { return s.Lag > 0 && !s.Unbounded }

// See takes a sample. position is the first unfinished offset. A sample that is older than the last one changes nothing.
func (c *Clock) See(nowMs, position, end int64) Step {
	last, now := c.now, totals{nowMs, end, position}
	if nowMs < last.ms {
		return c.measure(Step{})
	}
	var s Step
	restarts := last.ms == 0 || position < last.committed // as after an offset reset
	if restarts {
		c.arrivals = nil
	} else {
		s.Produced, s.Committed = max(0, end-last.produced), min(position, end)-min(last.committed, end)
		s.BeforeMs = c.measure(Step{}).DelayMs
	}
	if !restarts && position > last.committed {
		c.movedMs = nowMs
	}
	if n := len(c.arrivals); n == 0 || end > c.arrivals[n-1].end {
		c.arrivals = append(c.arrivals, arrival{end, last.ms, nowMs})
	}
	for i := range c.arrivals { // a new leader may have a lower end
		c.arrivals[i].end = min(c.arrivals[i].end, end)
	}
	if restarts || end < last.produced {
		c.begin, c.next = now, now
	} else if nowMs-c.next.ms >= ratesMs {
		c.begin, c.next = c.next, now
	}
	c.now = now
	return c.Skip(position, s)
}

// Skip corrects the last sample and its step: the offsets below one hold no unfinished record, only transaction
// markers or aborted records.
func (c *Clock) Skip(below int64, s Step) Step {
	c.arrivals = slices.DeleteFunc(c.arrivals, func(a arrival) bool { return a.end <= below })
	c.thin()
	return c.measure(s)
}

// Position returns that of the last sample.
func (c *Clock) Position() int64 { return c.now.committed }

// Rates returns nil until the samples cover leastMs.
func (c *Clock) Rates(leastMs int64) *Rates {
	if c.now.ms-c.begin.ms < max(1, leastMs) {
		return nil
	}
	return c.now.since(c.begin)
}

// measure completes the counts of a step with the state at the last sample.
func (c *Clock) measure(counts Step) Step {
	s := Step{Produced: counts.Produced, Committed: counts.Committed, BeforeMs: counts.BeforeMs, MovedMs: c.movedMs}
	if len(c.arrivals) == 0 {
		return s
	}
	a := c.arrivals[0]
	s.DelayMs, s.Unbounded, s.Lag = c.now.ms-a.byMs, a.afterMs == 0, c.now.produced-c.now.committed
	s.StillMs = min(s.DelayMs, c.now.ms-c.movedMs)
	if !s.Unbounded {
		s.AtMostMs = c.now.ms - a.afterMs
	}
	return s
}

// thin joins the two neighbours that are closest in time. It spares the oldest arrival, which dates a stall.
func (c *Clock) thin() {
	if len(c.arrivals) <= maxArrivals {
		return
	}
	span := func(i int) int64 { return c.arrivals[i+1].byMs - c.arrivals[i].afterMs }
	best := 1
	for i := 2; i < len(c.arrivals)-1; i++ {
		if span(i) < span(best) {
			best = i
		}
	}
	c.arrivals[best+1].afterMs = c.arrivals[best].afterMs
	c.arrivals = slices.Delete(c.arrivals, best, best+1)
}

// Sample adds up the steps of all partitions of a group.
type Sample struct {
	AtMs    int64
	Members int64
	// DelayMs is the longest delay, including what record timestamps add. MeasuredMs is the longest that a Clock proves.
	DelayMs, MeasuredMs int64
	// Unbounded is true if the delay may be longer than MeasuredMs by any amount.
	Unbounded                bool
	StillMs                  int64
	Lag, Produced, Committed int64
	// HeldMs is the longest time for which a record that is reported as in flight has blocked its partition.
	HeldMs int64

	workedMs int64 // the longest delay among the partitions that have moved
}

// maxCount keeps sums from overflowing, whatever offsets a client commits.
const maxCount = 1 << 44

// Add adds a partition. estimateMs is its delay by other evidence, such as a record timestamp, or 0.
func (s *Sample) Add(step Step, estimateMs int64) {
	delayMs := max(step.DelayMs, estimateMs)
	s.DelayMs = max(s.DelayMs, delayMs)
	s.MeasuredMs = max(s.MeasuredMs, step.DelayMs)
	s.Unbounded = s.Unbounded || step.Unbounded
	s.StillMs = max(s.StillMs, step.StillMs)
	s.Lag += min(step.Lag, maxCount)
	s.Produced += min(step.Produced, maxCount)
	s.Committed += min(step.Committed, maxCount)
	if step.Committed > 0 {
		s.workedMs = max(s.workedMs, delayMs, step.BeforeMs)
	}
}
