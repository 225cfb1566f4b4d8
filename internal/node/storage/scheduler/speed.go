package scheduler

import "time"

const (
	// All steps that are under way take a disk about this long. That is what a small write waits behind them. The longer
	// time holds while nobody waits for one, and still lets the metadata log through.
	wantedWindow, calmWindow = 2 * time.Millisecond, 50 * time.Millisecond
	// maxWindow bounds that time on a disk with a high latency, which needs more under way to reach its rate.
	maxWindow = time.Second
	// The lower bound of a window is what the kernel reads ahead by default.
	minWindowBytes, maxWindowBytes = 128 << 10, 12 << 20
	// A wanted window has at most maxWantedBytes for each wantedWindow of its time. A cloud volume shows no limit at all
	// during its burst, and then makes a large window wait.
	maxWantedBytes = 768 << 10
	// averagedWindows is over how many windows the cost of a byte is averaged.
	averagedWindows = 16
	// latencyPeriod is how long the quickest fsync counts at least.
	latencyPeriod = 5 * time.Second
)

// byteCost is the time that a disk needs for a byte. It is averaged as a cost and not as a rate, so it follows a disk that
// slows down at once, and one that speeds up slowly. A cloud volume is very fast until it has used up its burst.
type byteCost struct {
	nanoseconds float64 // 0 before the first step
	windows     float64 // that the average is made of
}

// note adds a step that has kept the disk busy for a time, beyond the latency that each request has.
func (c *byteCost) note(sizeBytes, windowBytes int64, busy time.Duration) {
	weight := min(1, float64(sizeBytes)/float64(windowBytes))
	c.windows = min(c.windows+weight, averagedWindows)
	measured := float64(max(busy, time.Microsecond)) / float64(sizeBytes)
	c.nanoseconds += (measured - c.nanoseconds) * weight / c.windows
}

// bytesIn returns how much the disk moves in a time, within bounds. Before the first step that is the lower bound.
func (c *byteCost) bytesIn(d time.Duration, minBytes, maxBytes int64) int64 {
	if c.nanoseconds == 0 {
		return minBytes
	}
	return max(minBytes, int64(min(float64(d)/c.nanoseconds, float64(maxBytes))))
}

// writeRate is the bytes per second that a disk makes durable, over its last seconds of work. A single slow step says
// little about it, and neither does a burst.
type writeRate float64

// firstRate is assumed until the disk has been measured.
const firstRate = writeRate(firstBacklogBytes) / writeRate(backlogTime/time.Second)

// flush is the part of the steps before one fsync that the rate does not include yet.
type flush struct {
	sizeBytes int64
	busy      time.Duration
}

// noteStep lowers the rate at once, but leaves it to the fsync to raise it. On overlayfs, ZFS and macOS a step returns
// without writing anything, and the fsync does all the work.
func (r *writeRate) noteStep(f *flush, sizeBytes int64, busy time.Duration) {
	f.sizeBytes += sizeBytes
	f.busy += busy
	if float64(f.sizeBytes) <= float64(*r)*f.busy.Seconds() {
		r.note(f.sizeBytes, f.busy)
		*f = flush{}
	}
}

// noteFsync ends a flush. A short fsync is mostly fixed cost, so it cannot prove that a disk is slower than firstRate.
func (r *writeRate) noteFsync(f flush, restBytes int64, busy, took time.Duration) {
	sizeBytes := f.sizeBytes + restBytes
	if took < calmWindow {
		busy = min(busy, time.Duration(float64(sizeBytes)/float64(firstRate)*float64(time.Second)))
	}
	r.note(sizeBytes, f.busy+busy)
}

func (r *writeRate) note(sizeBytes int64, busy time.Duration) {
	const averagedOver = 2 * time.Second
	*r = writeRate((float64(*r)*averagedOver.Seconds() + float64(sizeBytes)) / (averagedOver + busy).Seconds())
}

// latency is the time of the quickest fsync of late. The others have also waited in the disk's queue.
type latency struct {
	current, previous time.Duration
	since             time.Time
}

func (l *latency) note(now time.Time, took time.Duration) {
	switch {
	case l.since.IsZero():
		*l = latency{current: took, previous: took, since: now}
	case now.Sub(l.since) >= latencyPeriod:
		*l = latency{current: took, previous: l.current, since: now}
	default:
		l.current = min(l.current, took)
	}
}

func (l *latency) usual() time.Duration { return min(l.current, l.previous) }

// windowTime returns how long the steps under way may take the disk, if each request takes a time besides. Beside steps,
// even the quickest fsync waits for half a window. So with twice that time, each window would make the next one larger.
func windowTime(isWanted bool, besides time.Duration) time.Duration {
	least := calmWindow
	if isWanted {
		least = wantedWindow
	}
	return min(max(least, besides*3/2), maxWindow)
}
