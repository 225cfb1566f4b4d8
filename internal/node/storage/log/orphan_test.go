package log

import "testing"

// A compaction removes the summary before it replaces segments, so a crash may leave none.
func TestAnIndexShowsItsMissingSegmentWithoutASummary(t *testing.T) {
	s := newSlipScene(t, 600, true)
	fs := s.copy()
	lost := segmentPath(s.bases[1])
	need(t, fs.Remove(lost))
	removeSummary(t, fs)
	for start := range 2 {
		h := mustStart(t, fs, testConfig())
		if offset, missing := h.log(t).FirstMissing(); !missing || offset != s.bases[1] || !h.m.LostRecords().Any() {
			t.Fatalf("start %d: missing %t from %d, want from %d\n%s", start, missing, offset, s.bases[1], h.logged)
		}
		h.m.ForgetLostRecords()
		need(t, h.stop(true))
	}
}
