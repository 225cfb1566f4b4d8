package scheduler

import "time"

const (
	// backlogTime is how long the disk may need for all that is not durable. So much of a burst passes at the speed of
	// memory. It is less than the time after which a call counts as hanging, because a stop writes a tail at once.
	backlogTime = 3 * time.Second
	// The limit of the backlog has these bounds, and begins with the third value.
	minBacklogBytes, maxBacklogBytes, firstBacklogBytes = 8 << 20, 4 << 30, 256 << 20
	// maxHoldBack is the longest that one append delays the next. A producer has five requests in flight, and waits
	// ten seconds at least.
	maxHoldBack = 2 * time.Second
)

// backlog describes what the logs have appended and not made durable. It is pure.
type backlog struct {
	limitBytes  int64
	excessBytes int64 // beyond the part of the limit that applies
	// usualTailBytes is the size of the tail that the average byte of the backlog lies in.
	usualTailBytes int64
}

func backlogLimit(rate writeRate) int64 {
	return max(minBacklogBytes, int64(min(float64(rate)*backlogTime.Seconds(), maxBacklogBytes)))
}

// overdue returns how long the disk needs for the excess, or 0 for a log that has little of the backlog.
func (b backlog) overdue(tailBytes int64) time.Duration {
	if b.excessBytes <= 0 || tailBytes < b.usualTailBytes/4 {
		return 0
	}
	return time.Duration(float64(b.excessBytes) / float64(b.limitBytes) * float64(backlogTime))
}

// tailSum adds up the tails of all logs.
type tailSum struct {
	sizeBytes int64
	squares   float64
}

func (t *tailSum) add(tailBytes int64) {
	t.sizeBytes += tailBytes
	t.squares += float64(tailBytes) * float64(tailBytes)
}

// usualBytes returns backlog.usualTailBytes.
func (t *tailSum) usualBytes() int64 { return int64(t.squares / float64(max(1, t.sizeBytes))) }
