package lateness

const (
	// windowMs is how long a lateness is remembered at least. It is forgotten after twice that.
	windowMs = 60_000
	// outageMs is the pause from which a process was away rather than slow. One that comes back from
	// an outage must not make the cluster wait longer for the next.
	outageMs = 1500
	// factor is how much longer than the worst one so far the next delay may well be.
	factor = 3
)

// Peak is the worst lateness of the last one or two minutes. The zero value is ready for use.
type Peak struct {
	window           int64 // the number of the present one
	present, earlier int64
}

// Note adds that something came lateMs after it was due.
func (p *Peak) Note(nowMs, lateMs int64) {
	p.advance(nowMs)
	p.present = max(p.present, lateMs)
}

// NoteOwn is like Note for a timer of this process, and leaves outages out.
func (p *Peak) NoteOwn(nowMs, lateMs int64) {
	if lateMs < outageMs {
		p.Note(nowMs, lateMs)
	}
}

// Ms returns the peak.
func (p *Peak) Ms(nowMs int64) int64 {
	p.advance(nowMs)
	return max(p.present, p.earlier)
}

func (p *Peak) advance(nowMs int64) {
	switch window := nowMs / windowMs; {
	case window == p.window+1:
		*p = Peak{window: window, earlier: p.present}
	case window > p.window:
		*p = Peak{window: window}
	}
}

// Patience returns how long a silence proves nothing among processes that have been lateMs late.
func Patience(lateMs int64) int64 { return factor * lateMs }
