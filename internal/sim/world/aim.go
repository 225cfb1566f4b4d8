package world

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

// event is something that happens on a node, at which faults can be aimed.
type event string

// The observer sees the first events. The disk sees the others, just before the operation.
const (
	started       event = "start"
	newController event = "new-controller"
	elected       event = "election"
	joinsISR      event = "isr-join"
	leftISR       event = "isr-leave"
	appended      event = "append"
	marked        event = "transaction-marker"
	startRose     event = "new-log-start"
	copyBegins    event = "new-copy"
	catchesUp     event = "catch-up"
	truncates     event = "truncation"
	faultEnds     event = "end-of-fault"
	uploadsPack   event = "pack-upload"

	cutsFile     event = "file-cut"
	rolls        event = "new-segment"
	dropsSegment event = "segment-removal"
	cleans       event = "compaction"
	notesAbort   event = "transaction-index"
	failedWrite  event = "failed-write"
	changesDisk  event = "disk-operation"
)

// events has the share of the runs that aim at each event. Rare events get more. At the events that change files, most
// faults are those of the disk.
var events = []struct {
	event
	percent      int
	changesFiles bool
}{
	{started, 40, true},
	{newController, 20, false},
	{elected, 30, false},
	{joinsISR, 30, false},
	{leftISR, 25, false},
	{appended, 25, false},
	{marked, 25, false},
	{startRose, 30, true},
	{copyBegins, 50, false},
	{catchesUp, 40, false},
	{truncates, 80, true},
	{faultEnds, 20, false},
	{uploadsPack, 50, false},
	{cutsFile, 15, true},
	{rolls, 20, true},
	{dropsSegment, 20, true},
	{cleans, 20, true},
	{notesAbort, 15, true},
	{failedWrite, 25, true},
	{changesDisk, 15, true},
}

// aim is the state of one kind of event in a run.
type aim struct {
	drawsFaults, changesFiles bool
	// The next event after strikeAt draws a fault, and the next after checkAt a check of recovery. So a rare event is hit
	// nearly always, and a frequent one does not take all the time.
	strikeAt, checkAt time.Duration
}

const (
	strikesEvery = 3 * time.Second
	checksEvery  = 8 * time.Second
)

// happen may aim a fault and a check at an event. p is nil if that concerns no single partition.
func (w *world) happen(e event, n *node, p *partition) {
	if p != nil && p.onEvent != nil {
		p.onEvent(e, n)
	}
	if w.isCalm || p != nil && p.topic.isInternal && w.Chance(70) {
		return
	}
	a := w.faults.aims[e]
	now := machine.Now()
	if now >= a.checkAt && n.isBroker {
		a.checkAt = now + w.UpTo(checksEvery)
		delay := w.UpTo(pick(w, 0, 0, 5*time.Millisecond, 100*time.Millisecond, time.Second))
		survivingPercent := pick(w, 0, 50, 50, 100)
		if e == notesAbort { // the marker and its entry can be torn apart only until the fsync that follows at once
			delay = 0
			survivingPercent = 50
		}
		w.clientHost.Start(func() {
			time.Sleep(delay)
			w.checkRecovery(n, survivingPercent)
		})
	}
	if a.drawsFaults && now >= a.strikeAt && w.faults.running <= w.faults.limit && !w.faults.isInScene {
		a.strikeAt = now + w.UpTo(strikesEvery)
		w.strikeAfter(e, n, p)
	}
}

// strikeAfter hits the node of an event, the leader of its partition, the active controller, or two of them.
func (w *world) strikeAfter(e event, n *node, p *partition) {
	other := w.activeController()
	if p != nil && p.state != nil && p.state.Leader > 0 && w.Chance(70) {
		other = w.node(p.state.Leader)
	}
	lasts := w.drawLength()
	targets := pick(w, []*node{n}, []*node{n}, []*node{other}, []*node{n, other}, []*node{n, other})
	if !w.faults.aims[e].changesFiles && w.Chance(40) {
		targets = []*node{other} // so that the node of the event goes on with what it has begun
	}
	for _, target := range slices.Compact(targets) {
		f := w.drawFault(target, p)
		for tries := 0; tries < 4 && w.faults.aims[e].changesFiles && target == n && !f.kind.hitsDisk; tries++ {
			f = w.drawFault(target, p)
		}
		f.cause = string(e)
		f.lasts = pick(w, lasts, f.lasts)
		w.strike(f, w.UpTo(pick(w, 0, 0, 0, 2*time.Millisecond, 50*time.Millisecond)))
	}
}

// watchDisk turns the operations of a disk into events.
func (n *node) watchDisk() {
	w := n.w
	n.host.Disk.OnChange = func(op errfs.Op) {
		e := eventOf(op)
		if e == changesDisk && op.Kind == errfs.Write {
			w.happen(e, n, nil)
			return
		}
		p := w.partitionAt(op.Path)
		if p != nil {
			w.lookAt(p) // so that a truncation can be hit at its first operation
		}
		if p != nil && e != rolls && e != notesAbort && e != changesDisk {
			p.replicas[n.id].changedFilesAt = machine.Now()
		}
		w.happen(e, n, p)
	}
	n.host.Disk.OnFailure = func(op errfs.Op) {
		n.diskFailedAt = machine.Now()
		if (op.Kind == errfs.Sync || op.Kind == errfs.WriteRange) && n.isBroker {
			w.excusePowerCut(n, 50) // the kernel drops the pages that it could not write
		}
		w.happen(failedWrite, n, w.partitionAt(op.Path))
	}
}

func eventOf(op errfs.Op) event {
	isSegment := strings.HasSuffix(op.Path, ".log")
	switch {
	case isSegment && op.Kind == errfs.Truncate:
		return cutsFile
	case isSegment && (op.Kind == errfs.Create || op.MayCreate):
		return rolls
	case isSegment && (op.Kind == errfs.Rename || op.Kind == errfs.Remove):
		return dropsSegment
	case strings.HasSuffix(op.Path, ".cleaned") && op.Kind == errfs.Rename:
		return cleans
	case strings.HasSuffix(op.Path, segment.TxnIndexSuffix) && op.Kind == errfs.Write:
		return notesAbort
	}
	return changesDisk
}

// partitionAt returns the partition that a file belongs to, or nil.
func (w *world) partitionAt(path string) *partition {
	tp, _, err := log.ParseDirectoryName(filepath.Base(filepath.Dir(path)))
	if err != nil {
		return nil
	}
	for _, p := range w.partitions {
		if p.TopicPartition == tp {
			return p
		}
	}
	return nil
}
