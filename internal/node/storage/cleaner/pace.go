package cleaner

import (
	"errors"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
)

// errStopped ends a cleaning because the cleaner stops.
var errStopped = errors.New("the cleaner is stopping")

// sliceBytes is how much a cleaning reads and writes between two pauses. That takes about
// a quarter of a millisecond.
const sliceBytes = 64 << 10

// yieldBytes is how much it reads and writes before it lets other threads run.
const yieldBytes = sliceBytes / 2

// limiter keeps all cleanings together below log.cleaner.io.max.bytes.per.second.
type limiter struct {
	mu   sync.Mutex
	next time.Time // when the next byte may be read or written
}

// take returns how long to wait after n bytes. Without a positive rate there is no limit.
func (l *limiter) take(n int, perSecond float64) time.Duration {
	if perSecond <= 0 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.next.Before(now) {
		l.next = now
	}
	l.next = l.next.Add(time.Duration(min(float64(n)/perSecond, 60) * float64(time.Second)))
	return l.next.Sub(now)
}

// pace slows one cleaning down, so that producers and consumers do not notice it.
type pace struct {
	c     *Cleaner
	job   *scheduler.Job
	bytes int
	since time.Time
}

// spend notes that n bytes were read or written. While it competes with producers, it rests after each slice for as long
// as the slice took, so that a cleaning uses half a core at most, and longer if the disk is wanted. It fails when the
// cleaner stops.
func (p *pace) spend(n int) error {
	if (p.bytes+n)/yieldBytes > p.bytes/yieldBytes {
		yield()
	}
	p.bytes += n
	if p.bytes < sliceBytes {
		return nil
	}
	rest := p.c.limiter.take(p.bytes, p.c.settings.Load().MaxBytesPerSecond)
	rest = max(rest, p.job.PauseAfter(p.since, int64(p.bytes)))
	if p.job.Competes() {
		rest = max(rest, time.Since(p.since))
	}
	if !p.c.wait(rest, nil) {
		return errStopped
	}
	p.bytes, p.since = 0, time.Now()
	return nil
}
