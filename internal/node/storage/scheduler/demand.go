package scheduler

import "time"

// averagedRounds is the number of rounds over which demand is averaged.
const averagedRounds = 16

// longestClientPause covers a client's garbage collection. Producers that are silent for longer have stopped.
const longestClientPause = 50 * time.Millisecond

// demand measures what the producers keep in flight, and decides when the next group commit begins. It is pure.
//
// A producer at its in-flight limit sends more only when it gets responses. If a round began with the first of those
// requests, the rest would wait for that round and then for their own, which halves the throughput. So a round lingers
// until the answered requests have been replaced, but only if that has lately taken less than one fsync. This is
// measured whether or not rounds linger, so a load that does not depend on responses never pays for a probe.
type demand struct {
	// pendingRequests and pendingBytes are the awaited appends that no round has taken yet.
	pendingRequests int
	pendingBytes    int64
	// inFlightBytes is the size of two successive rounds, which together have all that a producer keeps in flight.
	inFlightBytes averageBytes
	takenBytes    int64 // by the last round

	committedAt time.Time
	// dueSince is when the next round could have begun: at the last commit, or else at the first request after it.
	dueSince time.Time
	// The last commit answered some requests, and so far some were replaced within maxLinger of dueSince.
	answered, replaced int
	maxLinger          time.Duration
	// usuallyReplaced leaves out the requests of occasional producers, which are not worth waiting for. It falls only
	// at the second shortfall in a row, because one is usually a pause of the client.
	usuallyReplaced int
	fellShort       bool
	// gain is the average time that lingering saves, or would save.
	gain time.Duration
}

// arrive notes an awaited append.
func (d *demand) arrive(now time.Time, sizeBytes int64) {
	d.pendingRequests++
	d.pendingBytes += sizeBytes
	isFirst := d.dueSince.IsZero()
	if isFirst {
		d.dueSince = now
		if now.Sub(d.committedAt) > max(longestClientPause, d.maxLinger) {
			d.answered = 0
		}
	}
	took := now.Sub(d.dueSince)
	if d.replaced == d.answered || took >= d.maxLinger {
		return
	}
	if d.replaced++; d.replaced == d.expected() && !isFirst {
		d.noteGain(d.maxLinger*time.Duration(d.replaced)/time.Duration(d.answered) - took)
	}
}

func (d *demand) expected() int { return min(d.answered, d.usuallyReplaced) }

func (d *demand) noteGain(gain time.Duration) { d.gain += (gain - d.gain) / averagedRounds }

// take hands the pending requests to a round.
func (d *demand) take() (requests int) {
	requests = d.pendingRequests
	d.inFlightBytes.note(d.takenBytes + d.pendingBytes)
	d.takenBytes = d.pendingBytes
	d.pendingRequests, d.pendingBytes = 0, 0
	return requests
}

// commit notes that the journal has made requests durable, on a disk whose quickest fsyncs take fsyncLatency.
func (d *demand) commit(began, now time.Time, requests int, fsyncLatency time.Duration) {
	if d.replaced < d.expected() {
		d.noteGain(-max(d.maxLinger, minPause)) // no timer is shorter
	}
	fallsShort := d.replaced < d.expected()
	if fallsShort && d.fellShort || d.replaced > d.usuallyReplaced {
		d.usuallyReplaced = d.replaced
	}
	d.fellShort = fallsShort
	// A request that misses a round waits for one more, so lingering that long would only break even. A stall says
	// nothing about the next round.
	d.committedAt, d.maxLinger = now, min(now.Sub(began), 2*fsyncLatency)*7/8
	d.answered, d.replaced, d.dueSince = requests, 0, time.Time{}
	if d.pendingRequests > 0 {
		d.dueSince = now
	}
}

// lingersUntil returns the time before which the next round should not begin, if there is one.
func (d *demand) lingersUntil() (time.Time, bool) {
	return d.dueSince.Add(d.maxLinger), d.replaced < d.expected() && d.gain > 0
}
