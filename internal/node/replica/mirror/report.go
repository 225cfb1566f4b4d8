package mirror

import (
	"cmp"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

// sighting is an end of the source, and when it was seen.
type sighting struct{ end, atMs int64 }

// progress is what the source has told about its log, and how far the copy has come. Each number may be
// mirroring.Unknown.
type progress struct {
	start, lastStable int64
	last              sighting
	// goal is the oldest sighting that is kept and that the copy has not reached. A copy that is always a little behind
	// never reaches the last one.
	goal sighting
	// reachedMs is the time of the newest sighting that the copy has reached.
	reachedMs       int64
	lastTimestampMs int64
	copiedBytes     int64
}

func newProgress() progress {
	const unknown = mirroring.Unknown
	none := sighting{unknown, unknown}
	return progress{start: unknown, lastStable: unknown, last: none, goal: none, reachedMs: unknown, lastTimestampMs: unknown}
}

func (p *progress) saw(nowMs, start, end, lastStable int64) {
	p.start = start
	p.lastStable = lastStable
	p.last = sighting{end, nowMs}
	if p.goal.end == mirroring.Unknown || p.goal.end > end {
		p.goal = p.last
	}
}

// reached notes that the copy has all of the source below end.
func (p *progress) reached(end int64) {
	switch {
	case p.last.end == mirroring.Unknown:
	case end >= p.last.end:
		p.reachedMs = p.last.atMs
		p.goal.end = mirroring.Unknown
	case p.goal.end != mirroring.Unknown && end >= p.goal.end:
		p.reachedMs = p.goal.atMs
		p.goal = p.last
	}
}

// Describe adds what the copy knows to a report that has the state and the offsets of the partition. wallMs is the
// time as timestamps of records have it.
func (c *Copy) Describe(r *mirroring.Report, nowMs, wallMs int64) {
	p := &c.progress
	r.Hold = c.hold
	r.HoldNumber = c.holdNumber
	r.Compared = c.comparedEnd != mirroring.Unknown
	r.UncomparedBelow = c.uncomparedBelow
	r.Detail = c.holdReason
	if r.State.Copies() {
		r.Link = c.link
		r.Detail = cmp.Or(c.linkReason, c.holdReason)
	}
	if len(r.Detail) > mirroring.MaxDetailBytes {
		r.Detail = strings.ToValidUTF8(r.Detail[:mirroring.MaxDetailBytes], "")
	}
	r.SourceStart = p.start
	r.SourceEnd = p.last.end
	r.SourceLastStable = p.lastStable
	r.CopiedBytes = p.copiedBytes
	if p.last.atMs != mirroring.Unknown {
		r.AnswerAgeMs = max(0, nowMs-p.last.atMs)
	}
	switch {
	case p.reachedMs != mirroring.Unknown:
		r.BehindMs = max(0, nowMs-p.reachedMs)
	case p.lastTimestampMs >= 0:
		r.BehindMs = max(0, wallMs-p.lastTimestampMs)
	}
}
