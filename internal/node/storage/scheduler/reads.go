package scheduler

import "time"

const (
	// firstAllowanceBytes keeps a few readers at full speed until fsyncs have been measured beside them.
	firstAllowanceBytes = 1 << 20
	// judgeEvery is the least time between two changes of the allowance. A cloud volume hides an overload for a moment.
	judgeEvery = 250 * time.Millisecond
	// toleratedDelay is what reads may add to an fsync, or half of its usual time if that is more.
	toleratedDelay = time.Millisecond
)

// readAllowance is how many bytes of cold reads may bypass the window. It grows while fsyncs are as fast beside reads as
// without them, and shrinks to zero while they are slower. It is pure.
type readAllowance struct {
	limitBytes, inFlightBytes int64
	isExhausted               bool // a read has asked for more since the last change

	steps   int // reads in flight, in the window too
	lastEnd time.Time

	// baseline is the usual time of an fsync without reads.
	baseline            time.Duration
	lastFsync, judgedAt time.Time
	// fsyncs have run beside reads since judgedAt, and have taken so long together.
	fsyncs     int
	took       time.Duration
	wasDelayed bool // at judgedAt
}

// grant returns how much of a read may bypass the window now. All users get an equal share.
func (a *readAllowance) grant(sizeBytes, users int64) int64 {
	grantedBytes := min(sizeBytes, max(minWindowBytes, a.limitBytes/max(1, users)))
	if a.inFlightBytes+grantedBytes > a.limitBytes {
		grantedBytes = 0
	}
	a.isExhausted = a.isExhausted || grantedBytes < sizeBytes
	return grantedBytes
}

// noteFsync takes an fsync that somebody has waited for.
func (a *readAllowance) noteFsync(now, began time.Time, cpuWait time.Duration) {
	took, pause := now.Sub(began), now.Sub(a.lastFsync)
	a.lastFsync = now
	switch {
	case a.steps > 0 || a.lastEnd.After(began):
		a.fsyncs++
		a.took += took
		a.judge(now, a.baseline+max(a.baseline/2, toleratedDelay)+2*cpuWait)
	case pause >= wantedFor: // reads have not passed the gate meanwhile, so some may be in flight
	case a.baseline == 0:
		a.baseline = took
	default:
		a.baseline += (min(took, 2*a.baseline) - a.baseline) / 8 // one stall must not raise it much
	}
}

// judge moves the allowance towards the size at which an fsync takes the tolerated time, by a bounded factor.
// A delay counts when it shows twice in a row, because a single slow fsync has many other causes.
func (a *readAllowance) judge(now time.Time, tolerated time.Duration) {
	if now.Sub(a.judgedAt) < judgeEvery {
		return
	}
	factor := min(max(float64(tolerated)*float64(a.fsyncs)/float64(a.took), 0.25), 2)
	if factor < 1 && a.wasDelayed || factor >= 1 && a.isExhausted {
		a.limitBytes = min(int64(float64(max(a.limitBytes, minWindowBytes))*factor), maxWindowBytes)
	}
	if a.limitBytes < minWindowBytes {
		a.limitBytes = 0
	}
	a.judgedAt, a.fsyncs, a.took = now, 0, 0
	a.isExhausted, a.wasDelayed = false, factor < 1
}
