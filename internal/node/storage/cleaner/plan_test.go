package cleaner

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// segments returns segments of 100 offsets and 1000 bytes each, one a second.
func segments(n int) []Segment {
	var out []Segment
	for i := range int64(n) {
		out = append(out, Segment{BaseOffset: 100 * i, SizeBytes: 1000, FirstMs: 1000 * i, NewestMs: 1000*i + 900})
	}
	return out
}

func TestPlan(t *testing.T) {
	policy := Policy{MinDirtyRatio: 0.5, MaxLagMs: math.MaxInt64}
	lags := func(low, high int64) Policy { return Policy{MinDirtyRatio: 0.5, MinLagMs: low, MaxLagMs: high} }
	for _, c := range []struct {
		name  string
		state State
		want  Plan
	}{
		{"the active segment is never cleaned", State{Segments: segments(1), Decided: 100, Policy: policy}, Plan{}},
		{"a log that was never cleaned is dirty from its start", State{Segments: segments(4), Decided: 350, Policy: policy},
			Plan{To: 300, Segments: 3, DirtyBytes: 3000, Due: true}},
		{"too little is dirty", State{Segments: segments(4), Cleaned: 200, Decided: 350, Policy: policy},
			Plan{From: 200, To: 300, Segments: 3, DirtyBytes: 1000, CleanBytes: 2000}},
		{"a round that ended within a segment goes on there", State{Segments: segments(4), Cleaned: 150, Decided: 350, Policy: policy},
			Plan{From: 150, To: 300, Segments: 3, DirtyBytes: 2000, CleanBytes: 1000, Due: true}},
		{"an open transaction holds the rest back", State{Segments: segments(4), Decided: 250, Policy: policy},
			Plan{To: 200, Segments: 2, DirtyBytes: 2000, Due: true}},
		{"an undecided record holds back what is clean, too", State{Segments: segments(4), Cleaned: 300, Decided: 150, Policy: policy},
			Plan{From: 300, To: 300, Segments: 1, CleanBytes: 1000}},
		{"retention removed the clean part", State{Segments: segments(4)[2:], Cleaned: 100, Decided: 350, Policy: policy},
			Plan{From: 200, To: 300, Segments: 1, DirtyBytes: 1000, Due: true}},
		{"the log was cut and written anew", State{Segments: segments(3), Cleaned: 250, Decided: 250, Policy: policy},
			Plan{To: 200, Segments: 2, DirtyBytes: 2000, Due: true}},
		{"min.compaction.lag.ms keeps young records", State{Segments: segments(4), Decided: 350, Policy: lags(9000, math.MaxInt64)},
			Plan{To: 100, Segments: 1, DirtyBytes: 1000, Due: true}},
		{"max.compaction.lag.ms cleans however little is dirty", State{Segments: segments(4), Cleaned: 200, Decided: 350, Policy: lags(0, 7500)},
			Plan{From: 200, To: 300, Segments: 3, DirtyBytes: 1000, CleanBytes: 2000, LateMs: 500, Due: true}},
		{"max.compaction.lag.ms rolls the active segment", State{Segments: segments(4), Cleaned: 300, Decided: 350, Policy: lags(0, 6500)},
			Plan{From: 300, To: 300, Segments: 3, CleanBytes: 3000, LateMs: 500, Roll: true}},
	} {
		if d := cmp.Diff(c.want, Make(c.state, 10_000)); d != "" {
			t.Errorf("%s: %s", c.name, d)
		}
	}
}

func TestGroupFillsASegment(t *testing.T) {
	far := segments(4)
	far[3].BaseOffset = math.MaxInt32 + 1
	for _, c := range []struct {
		name       string
		segs       []Segment
		end, bytes int64
		want       int
	}{
		{"everything fits", segments(4), 400, 4000, 4},
		{"segment.bytes", segments(4), 400, 2999, 2},
		{"a segment above segment.bytes", segments(4), 400, 10, 1},
		{"offsets that 32 bits hold, up to the last one", far, math.MaxInt32 + 1, 4000, 4},
		{"offsets beyond 32 bits", far, math.MaxInt32 + 2, 4000, 3},
	} {
		if got := Group(c.segs, c.end, c.bytes); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
