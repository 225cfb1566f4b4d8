package partition

import (
	"github.com/tidemark-io/tidemark/internal/node/metadata/lateness"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// slowFactor says how much longer a partition waits for a disk that makes progress on others.
	// It cannot wait for ever, because a full disk still takes some small appends.
	slowFactor = 10
	// forgiveMs is how long a disk must keep up until its limit is halved again.
	forgiveMs = 120_000
	// maxDoublings keeps the limit from overflowing. The lag limit caps it long before.
	maxDoublings = 16
	// maxPaces limits the disks that are remembered. Replaced ones would add up otherwise.
	maxPaces = 10_000
)

// Disk is a data directory of another broker.
type Disk struct {
	Broker int32
	Dir    types.UUID
}

// Wait describes records that wait for one follower, which has not moved on their partition.
type Wait struct {
	SinceMs int64
	InSync  bool // the follower is in the ISR

	StallTimeMaxMs, LagTimeMaxMs int64
}

// PaceKeeper has the methods of Paces. An engine that shares them between partitions adds a lock.
type PaceKeeper interface {
	Moved(d Disk, nowMs int64)
	Stalled(d Disk, nowMs int64, w Wait) bool
}

// Paces tells a disk that stands still from one that is slow, by what it does on all partitions
// that a broker leads. On an overloaded cluster every replica is slow. Removing them gains nothing,
// and thousands of ISR changes add to the load. The zero value is ready for use.
type Paces struct {
	disks map[Disk]*pace

	checkedMs int64         // the last call of Checking
	absentMs  int64         // when this broker last came back from a pause
	late      lateness.Peak // of its checks
}

// Checking notes that the leader begins its regular look at the followers, which is due every everyMs.
// A leader that is late has not read their fetches either, so its own pauses do not count against
// them. And where it is slow, it expects them to be slow too.
func (ps *Paces) Checking(nowMs, everyMs int64) {
	if lateMs := nowMs - ps.checkedMs - everyMs; ps.checkedMs != 0 {
		ps.late.NoteOwn(nowMs, lateMs)
		if lateMs > everyMs {
			ps.absentMs = nowMs
		}
	}
	ps.checkedMs = nowMs
}

// AbsentMs returns when this broker last came back from a pause, or 0.
func (ps *Paces) AbsentMs() int64 { return ps.absentMs }

type pace struct {
	movedMs   int64 // its last progress on any partition
	doublings int   // of its limit
	stalled   bool  // it has held up an ISR, and not moved since
	doubledMs int64
	troubleMs int64 // when it last came near its limit
}

func (ps *Paces) of(d Disk) *pace {
	p := ps.disks[d]
	if p == nil {
		if ps.disks == nil || len(ps.disks) == maxPaces {
			ps.disks = map[Disk]*pace{}
		}
		p = &pace{}
		ps.disks[d] = p
	}
	return p
}

// Moved notes that a disk has fsynced more of some partition. If it had counted as stalled, it was
// only slow, and gets twice the time from now on. So it is not removed and taken back again and again.
func (ps *Paces) Moved(d Disk, nowMs int64) {
	p := ps.of(d)
	p.movedMs = nowMs
	if p.stalled {
		p.stalled = false
		p.doublings = min(p.doublings+1, maxDoublings)
		p.doubledMs, p.troubleMs = nowMs, nowMs
	}
}

// Stalled reports whether a follower has used up its time. That is the stall limit if its disk has
// moved nowhere, and slowFactor times as much if it has.
func (ps *Paces) Stalled(d Disk, nowMs int64, w Wait) bool {
	p := ps.of(d)
	for p.doublings > 0 && w.SinceMs-p.troubleMs >= forgiveMs {
		p.doublings--
		p.troubleMs += forgiveMs
	}
	limitMs := min(w.StallTimeMaxMs, w.LagTimeMaxMs)
	for range p.doublings {
		limitMs += min(limitMs, w.LagTimeMaxMs-limitMs)
	}
	limitMs = max(limitMs, min(lateness.Patience(ps.late.Ms(nowMs)), w.LagTimeMaxMs))
	sinceMs := max(w.SinceMs, ps.absentMs)
	stillMs := max(nowMs-max(sinceMs, p.movedMs), (nowMs-sinceMs)/slowFactor)
	if w.InSync && stillMs >= limitMs/2 {
		p.troubleMs = nowMs
	}
	if stillMs < limitMs {
		return false
	}
	// Waits that began before the last doubling belong to the trouble that caused it.
	p.stalled = p.stalled || w.InSync && w.SinceMs >= p.doubledMs
	return true
}
