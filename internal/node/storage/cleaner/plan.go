package cleaner

import "math"

// Segment is what a plan has to know about a segment.
type Segment struct {
	BaseOffset int64
	SizeBytes  int64
	// FirstMs is the time of the first batch, and NewestMs the largest timestamp. Either
	// is -1 if there is none. The plan looks at them only if the policy sets a lag.
	FirstMs, NewestMs int64
}

// Policy holds the settings of a compacted topic.
type Policy struct {
	MinDirtyRatio float64 // min.cleanable.dirty.ratio
	MinLagMs      int64   // min.compaction.lag.ms; 0: none
	MaxLagMs      int64   // max.compaction.lag.ms; math.MaxInt64: none
}

// NeedsTimes reports whether a plan looks at the times of the segments.
func (p *Policy) NeedsTimes() bool { return p.MinLagMs > 0 || p.MaxLagMs < math.MaxInt64 }

// State is what a plan has to know about a log.
type State struct {
	Segments []Segment // oldest first; the last one is active
	// Cleaned is the offset up to which the log is clean.
	Cleaned int64
	// Decided is the offset below which every record is committed, fsynced, and in no open
	// transaction. A record above it may still be lost or aborted. If the cleaner had
	// already removed the older record of the same key, the key would have no value left.
	Decided int64
	Policy  Policy
}

// Plan is the next cleaning of a log.
type Plan struct {
	// From and To limit the dirty part that can be cleaned. Segments is the number of
	// segments below To, the clean ones included.
	From, To int64
	Segments int
	// DirtyBytes can be cleaned now; CleanBytes were cleaned before.
	DirtyBytes, CleanBytes int64
	// LateMs is how long ago the oldest dirty record reached max.compaction.lag.ms.
	LateMs int64
	// Roll is set if the active segment has a record older than that lag. The segment must
	// be rolled before it can be cleaned.
	Roll bool
	// Due is set if the log should be cleaned.
	Due bool
}

// Ratio returns the dirty share of the part that can be cleaned, 0 to 1.
func (p *Plan) Ratio() float64 {
	if p.DirtyBytes == 0 {
		return 0
	}
	return float64(p.DirtyBytes) / float64(p.DirtyBytes+p.CleanBytes)
}

// Make plans the next cleaning of a log (LogCleanerManager.cleanableOffsets). Unlike
// Kafka, it takes whole segments only. A segment that holds the first undecided record
// waits until all of it is decided.
func Make(s State, nowMs int64) Plan {
	segs := s.Segments
	p := Plan{From: s.Cleaned, To: s.Cleaned}
	if s.Cleaned < segs[0].BaseOffset || s.Cleaned > segs[len(segs)-1].BaseOffset {
		// Retention has removed the clean part, or the log was truncated.
		p.From, p.To = segs[0].BaseOffset, segs[0].BaseOffset
	}
	for i, seg := range segs[:len(segs)-1] {
		end := segs[i+1].BaseOffset
		dirty := end > p.From
		if end > s.Decided || dirty && s.Policy.MinLagMs > 0 && seg.NewestMs > nowMs-s.Policy.MinLagMs {
			break
		}
		p.Segments, p.To = i+1, max(end, p.From)
		if dirty {
			p.DirtyBytes += seg.SizeBytes
		} else {
			p.CleanBytes += seg.SizeBytes
		}
	}
	p.late(&s, nowMs)
	p.Due = p.DirtyBytes > 0 && (p.LateMs > 0 || p.Ratio() > s.Policy.MinDirtyRatio)
	return p
}

// late compares the oldest dirty records with max.compaction.lag.ms.
func (p *Plan) late(s *State, nowMs int64) {
	if s.Policy.MaxLagMs == math.MaxInt64 {
		return
	}
	for i, seg := range s.Segments {
		active := i == len(s.Segments)-1
		if seg.SizeBytes == 0 || seg.FirstMs < 0 || !active && s.Segments[i+1].BaseOffset <= p.From {
			continue
		}
		if late := nowMs - s.Policy.MaxLagMs - seg.FirstMs; late > 0 {
			p.LateMs = max(p.LateMs, late)
			p.Roll = active
		}
	}
}

// Group returns how many of the segments, beginning with the first, become one new
// segment: as many as segment.bytes and the 32-bit offsets of the indexes have room for
// (Cleaner.groupSegmentsBySize). end is the offset after the last of them.
func Group(segs []Segment, end, segmentBytes int64) int {
	size := segs[0].SizeBytes
	for n := 1; n < len(segs); n++ {
		next := end
		if n+1 < len(segs) {
			next = segs[n+1].BaseOffset
		}
		size += segs[n].SizeBytes
		if size > segmentBytes || next-1-segs[0].BaseOffset > math.MaxInt32 {
			return n
		}
	}
	return len(segs)
}
