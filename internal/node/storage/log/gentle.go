package log

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/flusher"
)

// gentlePause is the longest pause between two fsyncs of a checkpoint. Timers cannot keep one below minGentlePause.
const (
	gentlePause    = 2 * time.Millisecond
	minGentlePause = 250 * time.Microsecond
)

// syncGently fsyncs the logs of a checkpoint one after the other, with pauses, so that a round of the
// journal waits behind one of them at most. It does the rest side by side as soon as there is a reason to hurry.
func (d *dataDir) syncGently(logs []*Log) error {
	// The pauses must leave time for all logs before the next checkpoint is due.
	until := time.Now().Add(time.Duration(d.m.o.CheckpointMs) * time.Millisecond * 4 / 5)
	for len(logs) > 0 && !d.mustHurry() {
		began := time.Now()
		if logs[0].syncJournaled() != nil {
			break // the others may give back the descriptors that it lacks
		}
		took := time.Since(began)
		pause := min(2*took, gentlePause, time.Until(until)/time.Duration(len(logs))-took)
		logs = logs[1:]
		if pause >= minGentlePause && len(logs) > 0 {
			time.Sleep(pause)
		}
	}
	return each(logs, flusher.DefaultParallel, (*Log).syncJournaled)
}

// mustHurry reports whether somebody waits for the checkpoint, the journal fills up, or a removal or the
// next checkpoint is due.
func (d *dataDir) mustHurry() bool {
	select {
	case <-d.m.stop:
		return true
	default:
	}
	nowMs := d.m.o.Uptime()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hurried.Load() > 0 || d.removalsBy(nowMs) > 0 || d.dueMs != none && d.dueMs <= nowMs
}

// lockCheckpoint takes d.checkpointMu, and hurries the checkpoint that has it.
func (d *dataDir) lockCheckpoint() {
	d.hurried.Add(1)
	defer d.hurried.Add(-1)
	d.checkpointMu.Lock()
}
