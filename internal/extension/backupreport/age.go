package backupreport

import "math"

const (
	// missedIntervals and leastAgeLimitMs let elections, restarts and a long upload pass without an alarm.
	missedIntervals = 10
	leastAgeLimitMs = 5 * 60_000
)

// AgeLimitMs returns the age beyond which the newest whole point is too old, for the tools and the alert alike.
func AgeLimitMs(intervalMs int64) int64 {
	return max(min(intervalMs, math.MaxInt64/missedIntervals)*missedIntervals, leastAgeLimitMs)
}
