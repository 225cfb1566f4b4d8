package brokerlease

const (
	// renewalSlackMs is how late a renewal may be without making the lease shaky.
	renewalSlackMs = 500
	// shakyMs is how long a lease stays shaky after a renewal that came later than that.
	shakyMs = 10_000
)

// State is what a broker's lease is worth at one moment.
type State int8

const (
	// Expired means that other brokers may lead this one's partitions without its knowledge.
	Expired State = iota
	// Shaky means that the lease holds, but a renewal is overdue or has lately been. The broker
	// may well be replaced soon.
	Shaky
	// Steady is the state of a healthy broker.
	Steady
)

// Lease is the time in which the controller does not fence a broker for its silence. The zero value has expired.
type Lease struct {
	expiresMs    int64
	overdueMs    int64 // when the next renewal is overdue; 0 before the first
	shakyUntilMs int64
}

// Grant is the controller's answer to one heartbeat.
type Grant struct {
	// SentMs is when the heartbeat was sent. The lease counts from then, because the answer may have
	// waited in a socket for any length of time.
	SentMs     int64
	LengthMs   int64
	IntervalMs int64 // between two heartbeats
}

// Renewed returns the lease after a grant. Call it only when the broker has applied all metadata that the
// controller had when it answered: the broker may have been fenced and unfenced since its last heartbeat.
func (l Lease) Renewed(nowMs int64, g Grant) Lease {
	if l.overdueMs != 0 && nowMs >= min(l.overdueMs, l.expiresMs) {
		l.shakyUntilMs = nowMs + shakyMs
	}
	l.expiresMs = max(l.expiresMs, g.SentMs+g.LengthMs)
	l.overdueMs = max(l.overdueMs, g.SentMs+g.IntervalMs+renewalSlackMs)
	return l
}

// State returns what the lease is worth now.
func (l Lease) State(nowMs int64) State {
	switch {
	case nowMs >= l.expiresMs:
		return Expired
	case nowMs >= l.overdueMs || nowMs < l.shakyUntilMs:
		return Shaky
	}
	return Steady
}
