package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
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
	// After is the first record at or after the position. Before is one below it: the one at
	// the offset of the position's mark, if it has one. Both are nil if there is none.
	After, Before *boundary.Mark
	// MarkUnread is true if it is not known which record has the offset of the mark now.
	MarkUnread bool
	// Cleanup is cleanup.policy. RetentionMs and DeleteRetentionMs are the settings of that
	// name; a negative RetentionMs means for ever.
	Cleanup                        string
	RetentionMs, DeleteRetentionMs Offset
	// Problem tells why a value is missing, and Cause the kind of that reason.
	Problem string
	Cause   cover.Cause
}

func (l *Log) compacted() bool { return strings.Contains(l.Cleanup, "compact") }

// Verdict is the answer for one partition.
type Verdict struct {
	Partition int32  `json:"partition"`
	From      Offset `json:"from"`
	Start     Offset `json:"start"`
	End       Offset `json:"end"`
	Word      Word   `json:"verdict"`
	N         Offset `json:"n"`
	// AtLeast is true if N is a lower bound.
	AtLeast bool `json:"at_least,omitempty"`
	// LeftMs is how long the answer stays as it is, at least. It is absent if it is not
	// known, or has no limit.
	LeftMs  Offset `json:"left_ms"`
	Problem string `json:"problem,omitempty"`

	cause cover.Cause
}

// Covered returns the verdicts of a topic with a gap for each that is unknown.
func Covered(topic string, verdicts []Verdict) cover.Reading[[]Verdict] {
	var gaps cover.Gaps
	for _, v := range verdicts {
		if v.Word == Unknown {
			gaps = append(gaps, cover.Gap{Cause: cmp.Or(v.cause, cover.NotRead), What: fmt.Sprintf("%s/%d", topic, v.Partition), Why: v.Problem})
		}
	}
	return cover.Of(verdicts, gaps...)
}

// Conclude answers whether the replay of a whole topic is complete.
func Conclude(r cover.Reading[[]Verdict]) cover.Verdict {
	return cover.Judge(r, func(all []Verdict) bool {
		return slices.ContainsFunc(all, func(v Verdict) bool { return v.Word.Lossy() })
	})
}

func (v Verdict) is(w Word, n int64) Verdict {
	if v.Word = w; n > 0 {
		v.N = boundary.At(n)
	}
	return v
}

func (v Verdict) unknown(why string) Verdict {
	v.Word, v.Problem, v.LeftMs = Unknown, cmp.Or(v.Problem, why), Offset{}
	return v
}

// Judge decides about a position that was taken at takenMs.
func Judge(p boundary.Point, takenMs int64, l Log, nowMs int64) Verdict {
	v := Verdict{Partition: p.Partition, From: p.Next, Start: l.Start, End: l.End, Problem: l.Problem, cause: l.Cause}
	next, placed := p.Next.Get()
	beyond, ended := p.Next.Minus(l.End)
	replaced, epochs := p.Next.Minus(l.EpochEnd)
	gone, started := l.Start.Minus(p.Next)
	switch {
	case !p.TopicID.IsZero() && !l.TopicID.IsZero() && p.TopicID != l.TopicID:
		return v.is(OtherTopic, 0)
	case !placed:
		return v.unknown("the position is not known: the partition had no leader then, or the records around it are deleted")
	case !ended || !started:
		return v.unknown("an offset is not known")
	case epochs && replaced > 0 && gone < 0: // below the log start it does not matter any more
		return v.is(Replaced, replaced)
	case p.Mark != nil && l.Before != nil && l.Before.Replaces(*p.Mark):
		v.AtLeast = true
		return v.is(Replaced, next-p.Mark.Offset)
	case beyond > 0:
		return v.is(BeyondEnd, beyond)
	case gone > 0:
		return v.is(Gone, gone)
	case p.TopicID != l.TopicID && next > 0 && (p.Mark == nil || l.Before == nil || *l.Before != *p.Mark):
		return v.unknown("neither an id nor a record shows that the position is one of this very topic")
	case gone < 0 && (!epochs && p.LeaderEpoch >= 0 || l.MarkUnread):
		return v.unknown("the broker did not tell whether records before the position were replaced")
	case l.Cleanup == "":
		return v.unknown("cleanup.policy is not known")
	}
	if retention, limited := l.RetentionMs.Get(); l.After != nil && limited && retention >= 0 && strings.Contains(l.Cleanup, "delete") {
		v.LeftMs = boundary.At(max(0, l.After.TimeMs+retention-nowMs))
	}
	if !l.compacted() || beyond == 0 { // or nothing was written since
		return v.is(Whole, 0)
	}
	return v.compacted(p, takenMs, l, nowMs)
}

// compacted decides whether a compacted log still has every delete since the position. A delete
// is kept for delete.retention.ms after it was cleaned, so at least that long after it was written.
func (v Verdict) compacted(p boundary.Point, takenMs int64, l Log, nowMs int64) Verdict {
	keep, ok := l.DeleteRetentionMs.Get()
	if !ok {
		return v.unknown("delete.retention.ms is not known")
	}
	if p.Next == boundary.At(0) { // a state without keys has none that would stay
		return v.is(LatestOnly, 0)
	}
	sinceMs, ok := writtenSince(p, takenMs, l).Get()
	if !ok {
		return v.unknown("compaction has left no record that tells how old the position is")
	}
	left := sinceMs + keep - nowMs
	if left <= 0 {
		return v.is(DeletesMissing, 0)
	}
	if old, ok := v.LeftMs.Get(); !ok || left < old {
		v.LeftMs = boundary.At(left)
	}
	return v.is(LatestOnly, 0)
}

// writtenSince returns a time before which no record after a position was written. If the
// position lay behind the log end when it was taken, only the records around it tell. One beyond
// it does not: the deletes that are gone lay in between.
func writtenSince(p boundary.Point, takenMs int64, l Log) Offset {
	if !p.Behind {
		return boundary.At(takenMs)
	}
	if l.After != nil && boundary.At(l.After.Offset) == p.Next {
		return boundary.At(min(l.After.TimeMs, takenMs))
	}
	if before := cmp.Or(p.Mark, l.Before); before != nil {
		return boundary.At(min(before.TimeMs, takenMs))
	}
	return Offset{}
}
