package log

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxRoundWait is how long a round waits for the fsyncs of the one before. So a file that hangs does
// not stop the others.
const maxRoundWait = 20 * time.Millisecond

// inPlace decides when the next round begins, while earlier ones have tails fsynced in their segments.
//
// A producer has several requests under way, and sends the next ones when those are answered. If a log began
// its fsync with the first of them, the others would need a second one. So a round waits while the disk has
// work. It does not wait longer than until it is as large as rounds have been lately: then it can share the
// disk's flushes with the one before.
type inPlace struct {
	// arrivedBytes were appended since the last round began. The next is due at usualBytes.
	arrivedBytes atomic.Int64
	usualBytes   atomic.Int64
	changed      chan struct{}

	mu     sync.Mutex
	rounds []*inPlaceRound // under way, the oldest first
}

// inPlaceRound counts the logs of a round whose fsync has not ended.
type inPlaceRound struct {
	left  int // guarded by inPlace.mu
	began time.Time
}

func (p *inPlace) noteArrived(sizeBytes int64) {
	arrived := p.arrivedBytes.Add(sizeBytes)
	if usual := p.usualBytes.Load(); arrived >= usual && arrived-sizeBytes < usual {
		p.signal()
	}
}

func (p *inPlace) signal() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// awaitTurn returns when the next round may begin.
func (p *inPlace) awaitTurn() {
	for wait := p.longestWait(time.Now()); wait > 0; wait = p.longestWait(time.Now()) {
		timer := time.NewTimer(wait)
		select {
		case <-p.changed:
		case <-timer.C:
		}
		timer.Stop()
	}
	p.arrivedBytes.Store(0)
}

// longestWait returns 0 if the next round may begin, or else when it is time to look again at the latest.
func (p *inPlace) longestWait(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rounds = slices.DeleteFunc(p.rounds, func(r *inPlaceRound) bool {
		return r.left == 0 || now.Sub(r.began) >= maxRoundWait
	})
	if len(p.rounds) == 0 || len(p.rounds) == 1 && p.arrivedBytes.Load() >= p.usualBytes.Load() {
		return 0
	}
	return maxRoundWait - now.Sub(p.rounds[0].began)
}

// begin notes that the fsyncs of logs are about to be requested. Their tails have sizeBytes together.
func (p *inPlace) begin(logs []*Log, sizeBytes int64, now time.Time) {
	// The largest round of late, a little less each time, so that it follows a load that shrinks.
	usual := p.usualBytes.Load()
	p.usualBytes.Store(max(sizeBytes-sizeBytes/16, usual-usual/16))
	round := &inPlaceRound{left: len(logs), began: now}
	p.mu.Lock()
	p.rounds = append(p.rounds, round)
	p.mu.Unlock()
	for _, l := range logs {
		p.end(l.round.Swap(round))
	}
}

// end notes that an fsync has ended, which belongs to round if that is not nil.
func (p *inPlace) end(round *inPlaceRound) {
	if round == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	round.left--
	if round.left == 0 {
		p.signal()
	}
}
