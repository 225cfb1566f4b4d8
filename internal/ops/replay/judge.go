package replay

import (
	"cmp"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/types"
)

// Word says what a replay from a position would be.
type Word string

// Words, the worst first.
const (
	// OtherTopic: the topic was deleted and created again.
	OtherTopic Word = "OTHER TOPIC"
	// Replaced n: the log was truncated below the position, and the n records before it are
	// gone or others.
	Replaced Word = "REPLACED"
	// BeyondEnd n: the position is n offsets above the log end.
	BeyondEnd Word = "BEYOND-END"
	// Gone n: the first n offsets were deleted.
	Gone Word = "GONE"
	// DeletesMissing: the log is compacted, and some deletes since the position may have
	// been removed. Keys that were deleted would stay.
	DeletesMissing Word = "DELETES MISSING"
	// Unknown: a value that is needed could not be read.
	Unknown Word = "UNKNOWN"
	// LatestOnly: the log is compacted. It has the last record of every key that changed,
	// and all deletes, which is enough to restore a state. It is no history.
	LatestOnly Word = "LATEST ONLY"
	// Whole: every record since the position is there.
	Whole Word = "WHOLE"
)

// Lossy reports whether a replay would not restore the state.
func (w Word) Lossy() bool {
	return w != Unknown && w != LatestOnly && w != Whole
}

// Offset is an offset, or another number, that may be absent.
type Offset = boundary.Offset

// Log is what Judge needs to know about a partition.
type Log struct {
	TopicID    types.UUID
	Start, End Offset
	// EpochEnd is where the leader epoch of the position, and all older ones, end now. It is
	// absent if the position has no epoch or the cluster does not know it.
	EpochEnd Offset
	// RecordMs is the timestamp of the first record at or after the position. It is absent if
	// there is none.
	RecordMs Offset
	// Cleanup is cleanup.policy. RetentionMs and DeleteRetentionMs are the settings of that
	// name; a negative RetentionMs means for ever.
	Cleanup                        string
	RetentionMs, DeleteRetentionMs Offset
	Problem                        string // why a value is missing
}

// Verdict is the answer for one partition.
type Verdict struct {
	Partition int32  `json:"partition"`
	From      Offset `json:"from"`
	Start     Offset `json:"start"`
	End       Offset `json:"end"`
	Word      Word   `json:"verdict"`
	N         Offset `json:"n"`
	// LeftMs is how long the answer stays as it is, at least. It is absent if it is not
	// known, or has no limit.
	LeftMs  Offset `json:"left_ms"`
	Problem string `json:"problem,omitempty"`
}

// Judge decides about a position that was taken at takenMs.
func Judge(p boundary.Point, takenMs int64, l Log, nowMs int64) Verdict {
	v := Verdict{Partition: p.Partition, From: p.Next, Start: l.Start, End: l.End, Problem: l.Problem}
	is := func(w Word, n int64) Verdict {
		if v.Word = w; n > 0 {
			v.N = boundary.At(n)
		}
		return v
	}
	beyond, ended := p.Next.Minus(l.End)
	replaced, epochs := p.Next.Minus(l.EpochEnd)
	gone, started := l.Start.Minus(p.Next)
	switch {
	case !p.TopicID.IsZero() && !l.TopicID.IsZero() && p.TopicID != l.TopicID:
		return is(OtherTopic, 0)
	case !ended || !started:
		v.Problem = cmp.Or(v.Problem, "an offset is not known")
		return is(Unknown, 0)
	case epochs && replaced > 0 && gone < 0: // below the log start it does not matter any more
		return is(Replaced, replaced)
	case beyond > 0:
		return is(BeyondEnd, beyond)
	case gone > 0:
		return is(Gone, gone)
	case !epochs && p.LeaderEpoch >= 0 && gone < 0:
		v.Problem = cmp.Or(v.Problem, "the broker did not tell whether records before the position were replaced")
		return is(Unknown, 0)
	}
	if l.Cleanup == "" {
		v.Problem = cmp.Or(v.Problem, "cleanup.policy is not known")
		return is(Unknown, 0)
	}
	retention, limited := l.RetentionMs.Get()
	if written, ok := l.RecordMs.Get(); ok && limited && retention >= 0 && strings.Contains(l.Cleanup, "delete") {
		v.LeftMs = boundary.At(max(0, written+retention-nowMs))
	}
	if !strings.Contains(l.Cleanup, "compact") {
		return is(Whole, 0)
	}
	keep, ok := l.DeleteRetentionMs.Get()
	if !ok {
		v.Problem = cmp.Or(v.Problem, "delete.retention.ms is not known")
		return is(Unknown, 0)
	}
	if beyond == 0 { // nothing was written since
		return is(Whole, 0)
	}
	// A delete is kept for this long after it was cleaned, so at least since it was written.
	left := takenMs + keep - nowMs
	if left <= 0 {
		return is(DeletesMissing, 0)
	}
	if old, ok := v.LeftMs.Get(); !ok || left < old {
		v.LeftMs = boundary.At(left)
	}
	return is(LatestOnly, 0)
}
