package loader

import "time"

// The active controller writes a record at least every metadata.max.idle.interval.ms, which is
// half a second by default. So images that keep coming show that this node hears of every change.
const (
	// silence is the time without an image after which the node may have missed something. It is
	// below the two seconds after a heartbeat at which a silent broker may be fenced.
	silence = 1500 * time.Millisecond
	// settling is how long images must have come again. The first ones may be old news that
	// waited in a socket while the process was paused.
	settling = 500 * time.Millisecond
)

// pulse records when images were published.
type pulse struct{ since, last time.Time }

func (p *pulse) beat(now time.Time) {
	if now.Sub(p.last) > silence {
		p.since = now
	}
	p.last = now
}

func (p pulse) steady(now time.Time) bool {
	return now.Sub(p.last) <= silence && p.last.Sub(p.since) >= settling
}

// Current reports whether the publishers have had the cluster's metadata without a break until
// just now. It is false on a node that is cut off, was paused, or cannot write its metadata log,
// and while no controller is active.
func (l *Loader) Current() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pulse.steady(time.Now())
}
