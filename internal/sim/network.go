package sim

const (
	maxNodes         = 8
	requestTimeoutMs = 1500
)

// network holds the times until which its faults last.
type network struct {
	cutUntilMs   [maxNodes + 1][maxNodes + 1]int64 // by the ids of sender and receiver
	flakyUntilMs int64
}

func (w *world) reaches(from, to *node) bool {
	return from == to || w.net.cutUntilMs[from.id][to.id] <= w.nowMs
}

// send lets arrive happen in another process, unless the message is lost. A message may
// overtake others, and may arrive after its sender has given up or died.
func (p *process) send(to *process, arrive func()) {
	w := p.w
	if to == nil || !w.reaches(p.node, to.node) {
		return
	}
	delayMs := w.between(0, 4)
	if w.nowMs < w.net.flakyUntilMs {
		if w.chance(20) {
			return
		}
		delayMs = w.between(0, pick[int64](w, 4, 4, 50, 50, 300, 3*requestTimeoutMs))
	}
	to.after(delayMs, arrive)
}

// call lets serve run in another process, and then done in the caller's. done gets nil if
// there was no answer in time.
func call[R any](from, to *process, serve func(answer func(*R)), done func(*R)) {
	open := true
	finish := func(r *R) {
		if open {
			open = false
			done(r)
		}
	}
	from.after(requestTimeoutMs, func() { finish(nil) })
	from.send(to, func() {
		serve(func(r *R) { to.send(from, func() { finish(r) }) })
	})
}
