package handlers

import (
	"math"
	"testing"
	"time"
)

func TestAFetchWaitsAsLongAsOnKafka(t *testing.T) {
	for _, c := range []struct {
		askedMs int32
		maxIdle time.Duration
		wantMs  int32
	}{
		{300_000, 10 * time.Minute, 300_000},
		{math.MaxInt32, 10 * time.Minute, 600_000},
		{300_000, time.Second, 60_000},
		{math.MaxInt32, 100 * 365 * 24 * time.Hour, math.MaxInt32},
	} {
		if got := fetchWaitMs(c.askedMs, c.maxIdle); got != c.wantMs {
			t.Errorf("%d ms with an idle time of %v: %d ms, want %d", c.askedMs, c.maxIdle, got, c.wantMs)
		}
	}
}
