package latency

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestQuantilesAreCloseAndNeverTooLow compares with the sorted durations.
func TestQuantilesAreCloseAndNeverTooLow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.SliceOfN(rapid.Int64Range(0, 1<<50), 1, 50).Draw(t, "ns")
		var h Histogram
		for _, ns := range all {
			h.Add(time.Duration(ns))
		}
		slices.Sort(all)
		for i, want := range all {
			q := float64(i+1) / float64(len(all))
			if got := h.Quantile(q).Nanoseconds(); got < want || got > want+want>>subBits {
				t.Fatalf("quantile %v is %d, want %d", q, got, want)
			}
		}
		if h.Max().Nanoseconds() != slices.Max(all) || h.Count() != int64(len(all)) {
			t.Fatalf("%d durations up to %v", h.Count(), h.Max())
		}
	})
}
