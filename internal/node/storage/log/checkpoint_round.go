package log

import "github.com/tidemark-io/tidemark/internal/node/storage/scheduler"

// checkpointMsPerLog spaces out the checkpoints of a busy data directory. Each costs an fsync for every log that has
// grown, which are several of a cloud volume's 3,000 operations a second.
const checkpointMsPerLog = 250

// checkpointRound is the time from the first append after a checkpoint to the next checkpoint.
type checkpointRound struct {
	beganMs int64
	// lookMs is when to see whether the round is over, or none before it has begun. At the last look, seenBytes had been
	// appended in it.
	lookMs, seenBytes int64
}

// beginRound does nothing if the round has begun. The caller holds d.mu.
func (d *dataDir) beginRound() {
	if d.round.lookMs == none {
		nowMs := d.m.o.Uptime()
		d.round = checkpointRound{beganMs: nowMs, lookMs: nowMs + d.m.o.CheckpointMs}
		d.wake()
	}
}

// endsRound reports whether it is time for a checkpoint that no amount of bytes has asked for. If not, it sees to the
// fsync of relaxed logs, which nothing else does. The caller holds d.mu.
func (d *dataDir) endsRound(nowMs int64) bool {
	if !isDue(d.round.lookMs, nowMs) {
		return false
	}
	o := &d.m.o
	appendedBytes := d.bytes.Load()
	isQuiet := appendedBytes == d.round.seenBytes
	isWorthIt := nowMs-d.round.beganMs >= min(int64(len(d.dirty))*checkpointMsPerLog, o.Config.CheckpointIntervalMs)
	journalIsCrowded := len(d.dirty) > o.MaxJournaledLogs-o.MaxJournaledLogs/8
	if isQuiet || isWorthIt || journalIsCrowded {
		return true
	}
	d.round.lookMs = nowMs + o.CheckpointMs
	d.round.seenBytes = appendedBytes
	for _, l := range d.dirty {
		if l.tailBytes() > 0 {
			d.disk.Appended(&l.entry, 0, scheduler.MaxDelay)
		}
	}
	return false
}

func isDue(dueMs, nowMs int64) bool { return dueMs != none && dueMs <= nowMs }

// earlier takes none for never.
func earlier(aMs, bMs int64) int64 {
	if aMs == none || bMs == none {
		return max(aMs, bMs)
	}
	return min(aMs, bMs)
}

func (m *Manager) logCountOf(d *dataDir) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(d.logs)
}
