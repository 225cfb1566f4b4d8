package handlers

import "time"

// fetchWaitMs returns how long a Fetch or ShareFetch may wait, if it asks for askedMs and connections.max.idle.ms is
// maxIdle. Kafka closes a connection whose request waits longer than the idle time. We send an empty response then, or
// after a minute if the idle time is shorter. There has to be a limit: if a client has too many requests in flight, we
// stop reading from its connection and cannot notice that the client is gone.
func fetchWaitMs(askedMs int32, maxIdle time.Duration) int32 {
	return int32(min(int64(askedMs), max(maxIdle, time.Minute).Milliseconds()))
}
