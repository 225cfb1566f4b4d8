package mirror

import "github.com/tidemark-io/tidemark/internal/extension/mirroring"

// Note is what a Runner has seen of the copy of one partition. Times are Unix milliseconds by the Runner's clock.
type Note struct {
	// AtMs is when it was written, and HighWatermark that of the copy then.
	AtMs          int64 `json:"at_ms"`
	HighWatermark int64 `json:"-"`
	// AtEndMs is the last time of which it is known that the copy has all that the source had then. It is 0 until
	// there is one. BeganMs is when the copy was last seen empty, or was first seen.
	AtEndMs int64 `json:"at_end_ms,omitempty"`
	BeganMs int64 `json:"began_ms"`
	// Goal is where the source ended at GoalMs. A busy copy is never seen at the present end, but it passes that one.
	Goal   int64 `json:"goal"`
	GoalMs int64 `json:"goal_ms,omitempty"`
	// Lag is in offsets, and Gain tells by how many it shrinks in a second.
	Lag  int64   `json:"lag"`
	Gain float64 `json:"gain,omitempty"`
	// SuspectBelow is the offset below which the source may have removed tombstones and markers before they were
	// copied.
	SuspectBelow int64 `json:"suspect_below,omitempty"`
	// SourceLostRecords is true from a hold as AHEAD or DIVERGED until the source continues the copy again. A new leader
	// does not know of that hold, and calls it GONE once the source's retention has passed the copy.
	SourceLostRecords bool `json:"source_lost_records,omitempty"`
	// SourceEpoch is the leader epoch of the source, plus one, when the source last continued the copy. 0 is unknown.
	SourceEpoch int32 `json:"source_epoch,omitempty"`
	// UncomparedBelow is the offset below which the copy has records that could not be compared with the source's after
	// a break. It outlasts the leader that has reported it.
	UncomparedBelow int64 `json:"uncompared_below,omitempty"`
	// FailingMs is since when every round has left some commits or partitions uncopied, or 0.
	FailingMs int64 `json:"failing_ms,omitempty"`
}

// verified drops a suspicion that Verify has cleared up to an offset. Its own note expires like any commit.
func (n Note) verified(offset int64) Note {
	if offset >= n.SuspectBelow {
		n.SuspectBelow = 0
	}
	return n
}

// failed notes whether the round has left something uncopied.
func (n Note) failed(failing bool) Note {
	switch {
	case !failing:
		n.FailingMs = 0
	case n.FailingMs == 0:
		n.FailingMs = n.AtMs
	}
	return n
}

// caughtUpMs is how far a copy may be behind to count as caught up. Notes are some seconds apart.
const caughtUpMs = 15_000

// next returns the note that follows n, which is zero at first. keepsDeletesMs is how long the source keeps
// tombstones and markers at least.
func (n Note) next(r mirroring.Report, nowMs, keepsDeletesMs int64) Note {
	next := n
	next.AtMs = nowMs
	next.HighWatermark = r.HighWatermark
	if n.AtMs == 0 || r.End == r.Start { // an empty copy has no record whose deletion it could miss
		next.BeganMs = nowMs
	}
	if nowMs-max(n.AtEndMs, next.BeganMs) > keepsDeletesMs {
		next.SuspectBelow = max(n.SuspectBelow, r.End)
	}
	if r.Hold == mirroring.Ahead || r.Hold == mirroring.Diverged {
		next.SourceLostRecords = true
	}
	lag, known := r.Lag()
	if !known || r.Hold != "" || !r.Compared || r.Link != mirroring.LinkUp {
		next.Gain = 0
		return next
	}
	next.SourceLostRecords = false
	next.Lag = lag
	if n.GoalMs > 0 && nowMs > n.AtMs {
		next.Gain = smoothed(n.Gain, float64(n.Lag-lag)*1000/float64(nowMs-n.AtMs))
	}
	answeredMs := nowMs - max(r.AnswerAgeMs, 0)
	switch {
	case lag == 0:
		next.AtEndMs = answeredMs
	case n.GoalMs > 0 && r.HighWatermark >= n.Goal:
		next.AtEndMs = n.GoalMs
	case n.GoalMs > 0:
		return next
	}
	next.Goal = r.SourceEnd
	next.GoalMs = answeredMs
	return next
}

// smoothed mixes a new rate into an old one, so that the time left does not jump.
func smoothed(old, now float64) float64 {
	if old == 0 {
		return now
	}
	return 0.7*old + 0.3*now
}

// caughtUp reports whether the copy was at the source's end shortly before the note.
func (n Note) caughtUp() bool { return n.AtEndMs > 0 && n.AtMs-n.AtEndMs <= caughtUpMs }
