package quota

import "slices"

const (
	// debtWindows is how far a client may get above a quota, in windows, before its Produce requests wait. Up to there
	// a pause is enough, as in Kafka. That is better for the Java client, which adds a pause that it was told to its
	// timeouts, but not a wait.
	debtWindows = 2
	// turnMs is how long the quota is kept for the connection whose turn it is to fetch.
	turnMs = 500
	// askAgainMs is the shortest pause after a Fetch without records.
	askAgainMs = 100
	// maxWaiting bounds the line of one bucket. Further connections get no place in it.
	maxWaiting = 1024
)

// waiter is a connection whose records were withheld.
type waiter struct {
	conn  uint64
	dueMs int64 // it loses its place unless it has asked again by then
}

// MaxDebtMs returns how far a client may be above its quota when a request is admitted. It never changes.
func (c *Core) MaxDebtMs() int64 { return debtWindows * c.windowMs() }

// Produce counts a Produce request, unless its client is too far above the quota. Then the request has to wait.
func (c *Core) Produce(nowMs int64, who Client, sizeBytes int) (pauseMs int64, ok bool) {
	if c.Record(nowMs, Produce, who, 0) > c.MaxDebtMs() {
		return c.MaxDebtMs(), false
	}
	return c.Record(nowMs, Produce, who, float64(sizeBytes)), true
}

// Fetch counts the records of a response, unless they must be withheld: because the client is above its quota, or
// because another of its connections has waited longer. Without such turns, the connection that is quickest after each
// pause would get all records.
func (c *Core) Fetch(nowMs int64, who Client, conn uint64, sizeBytes int) (pauseMs int64, ok bool) {
	u, pauseMs := c.fetchPause(nowMs, who, conn)
	if u == nil {
		return pauseMs, pauseMs == 0
	}
	place := slices.IndexFunc(u.line, func(w waiter) bool { return w.conn == conn })
	if pauseMs == 0 {
		if place >= 0 {
			u.line = slices.Delete(u.line, place, place+1)
		}
		return c.Record(nowMs, Fetch, who, float64(sizeBytes)), true
	}
	w := waiter{conn: conn, dueMs: nowMs + pauseMs + turnMs}
	if place >= 0 {
		u.line[place] = w
	} else if len(u.line) < maxWaiting {
		u.line = append(u.line, w)
	}
	return pauseMs, false
}

// MayFetch reports whether Fetch would allow records now.
func (c *Core) MayFetch(nowMs int64, who Client, conn uint64) bool {
	_, pauseMs := c.fetchPause(nowMs, who, conn)
	return pauseMs == 0
}

// fetchPause returns how long a connection gets no records. u is nil if there is nothing to measure.
func (c *Core) fetchPause(nowMs int64, who Client, conn uint64) (u *use, pauseMs int64) {
	limit, shared, ok := c.limits[Fetch].find(who)
	if !ok {
		return nil, 0
	}
	if !(limit > 0) {
		return nil, c.windowMs()
	}
	u = c.useOf(nowMs, Bucket{Fetch, shared}, limit)
	u.line = slices.DeleteFunc(u.line, func(w waiter) bool { return w.dueMs < nowMs })
	debtMs := u.heldMs() - float64(c.windowMs())
	anothersTurn := len(u.line) > 0 && u.line[0].conn != conn && debtMs > -turnMs
	if anothersTurn {
		return u, max(wholeMs(debtMs), askAgainMs)
	}
	return u, wholeMs(debtMs)
}
