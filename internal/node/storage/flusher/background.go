package flusher

// Nobody waits for a background sync, but it competes with those who wait. The disk serves writes
// in the order of their arrival, and an append to a file stands still while the file's last page
// waits for a place in the disk's queue. So background syncs that are due take turns: each counts
// with its bytes, and those under way have backgroundBytes at most.
const (
	backgroundBytes = 12 << 20
	// minWeight leaves some workers to the syncs that somebody waits for. With maxWeight, the disk has
	// a second file to write while the first one is flushed.
	minWeight, maxWeight = 1 << 20, backgroundBytes / 2
)

// Background is like Request for a sync of about sizeBytes that nobody waits for.
func (l *Loop) Background(f Flushable, sizeBytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.slotOf(f)
	if l.failed != nil {
		l.spawnTeller(s)
		return
	}
	more := max(0, sizeBytes-s.dirtyBytes)
	s.dirtyBytes += more
	l.dirtyBytes += more
	l.lineUp(s)
}

// lineUp has s synced in its turn. A requested sync that was postponed needs none.
func (l *Loop) lineUp(s *slot) {
	if s.requests > 0 {
		l.enqueue(s)
		return
	}
	l.undefer(s)
	if !s.queued && s.turn == nil {
		s.turn = l.turns.PushBack(s)
	}
	l.takeTurns()
}

// takeTurns queues as many background syncs as there is room for, and all of them at the close.
func (l *Loop) takeTurns() {
	for l.turns.Len() > 0 && (l.weight < backgroundBytes || l.closing) {
		s := l.turns.Front().Value.(*slot)
		s.weight = min(max(s.dirtyBytes, minWeight), maxWeight)
		l.weight += s.weight
		l.enqueue(s)
	}
}

func (l *Loop) leaveLine(s *slot) {
	if s.turn != nil {
		l.turns.Remove(s.turn)
		s.turn = nil
	}
}
