package server

import (
	"math"
	"testing"
	"time"
)

// TestIdleTime (connections.max.idle.ms): with -1 a connection is never closed. A value
// too large for a duration does not become package network's default.
func TestIdleTime(t *testing.T) {
	for ms, want := range map[int64]time.Duration{600_000: 10 * time.Minute, -1: forever, math.MaxInt64: forever} {
		if got := idleTime(ms); got != want {
			t.Errorf("%d ms: %v, want %v", ms, got, want)
		}
	}
	if now := time.Now(); !now.Add(forever).After(now) {
		t.Error("for ever is over already")
	}
}
