package consumer

import (
	"container/heap"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	"github.com/tidemark-io/tidemark/consumer/internal/retry"
)

// outage is the state after a handler returned Pause: one record at a time, the probe, is
// tried until one has another outcome.
//
// Fetching goes on up to the bounds, and the probes take turns. Otherwise a single record
// that makes the other system fail would stop all others for ever.
type outage struct {
	on      bool
	first   *assignment.Item // the record with which it began
	reason  string
	dueMs   int64 // no probe starts before this
	probes  int   // how many have failed
	probing bool
}

// maxProbeWait bounds the backoff between probes. They are cheap, and all work waits for them.
const maxProbeWait = 5 * time.Second

// room returns how many handlers may start, of those that Concurrency allows.
func (o *outage) room(allowed int, now int64) int {
	switch {
	case !o.on:
		return allowed
	case o.probing || now < o.dueMs:
		return 0
	}
	return min(allowed, 1)
}

// pause puts a record back whose handler returned Pause, and begins or prolongs the outage.
func (l *loop) pause(r result, now int64) {
	o, w := &l.outage, r.it.Payload.(*work)
	if w.pauses == 0 {
		w.recoveries = l.recoveries
	}
	// The attempts of such a record stay at 0, so only its reason can tell that it is the one that fails.
	if w.recoveries < l.recoveries && (!o.on || o.first == r.it) {
		r.out.reason = fmt.Sprintf("offset %d fails again after others got through: %s", r.it.Offset, r.out.reason)
	}
	if !o.on {
		o.first = r.it
		l.partEvent(EventPaused, r.p, r.it.Offset, r.out.reason, nil)
	}
	if !o.on || r.probe {
		o.probes++
		longest := min(l.cfg.RetryBackoffMax, maxProbeWait)
		o.dueMs = max(o.dueMs, now+retry.DelayMs(o.probes, l.cfg.RetryBackoff.Milliseconds(), longest.Milliseconds(), l.random.Float64()))
	}
	o.on, o.reason, o.dueMs = true, r.out.reason, max(o.dueMs, now+r.out.after.Milliseconds())
	// The record waits beyond the next probe, so that this is another one.
	w.pauses++
	r.p.a.Wait(r.it, now, r.out.reason)
	heap.Push(&l.retries, retryItem{o.dueMs + 1 + l.backoffMs(w.pauses), r.p, r.it})
}

// resume ends the outage after a probe has got through. A handler that had started before
// the outage proves nothing, and may have asked for a longer pause meanwhile.
func (l *loop) resume(probe Outcome, now int64) {
	if now >= l.outage.dueMs {
		if probe.kind == outcomeDone {
			l.recoveries++
		}
		l.outage = outage{}
		l.event(Event{Kind: EventResumed, Offset: Absent})
	}
}

// waitsForOutage reports whether the outage is what holds up a partition.
func (l *loop) waitsForOutage(p *part) bool {
	return l.outage.on && p.held == nil && p.a.Unfinished() > p.a.Count(assignment.Quarantining)
}

// pausedFor returns what Line and the beacon give as the reason of a pause.
func (l *loop) pausedFor(p *part) string {
	if l.waitsForOutage(p) {
		return beacon.PausedOutage
	}
	return p.paused
}
