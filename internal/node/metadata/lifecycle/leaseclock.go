package lifecycle

import (
	"sync/atomic"
	"time"
)

// leaseClock counts all the time that may have passed for the controller.
//
// The monotonic clock stands still while the machine is suspended, and the wall clock can be set back. So from one
// heartbeat to the next, this clock follows whichever has gone further. That needs no system call, and works on every
// platform and in virtual time. A wall clock that is set forward ends the lease early, until the next heartbeat.
type leaseClock struct {
	last atomic.Pointer[clockReading]
}

type clockReading struct {
	monotonic time.Time
	wall      time.Time
	counted   time.Duration
}

func readClockAfter(last *clockReading) clockReading {
	now := time.Now()
	r := clockReading{monotonic: now, wall: now.Round(0)}
	if last != nil {
		r.counted = last.counted + max(r.monotonic.Sub(last.monotonic), r.wall.Sub(last.wall))
	}
	return r
}

func (c *leaseClock) nowMs() int64 { return readClockAfter(c.last.Load()).counted.Milliseconds() }

// markMs is nowMs for a time that the lease keeps. The clock never goes back behind it, and starts with the first call.
func (c *leaseClock) markMs() int64 {
	for {
		last := c.last.Load()
		r := readClockAfter(last)
		if c.last.CompareAndSwap(last, &r) {
			return r.counted.Milliseconds()
		}
	}
}
