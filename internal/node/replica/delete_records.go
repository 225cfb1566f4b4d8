package replica

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/purgatory"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// toHighWatermark as an offset stands for the high watermark.
const toHighWatermark int64 = -1

// DeleteRecords raises log start offsets. It calls done once, when the log start of every
// live replica has reached the requested offset on its disk, or after the timeout. The timeout begins when
// this broker has tried its own write, so that a lone replica needs none, as in Kafka.
func (m *Manager) DeleteRecords(in *DeleteRecordsInput, done func([]DeleteRecordsResult)) {
	op := &deleteOp{results: make([]DeleteRecordsResult, len(in.Partitions)), done: done}
	var prepared []deleteWait
	for i := range in.Partitions {
		q, res := &in.Partitions[i], &op.results[i]
		*res = DeleteRecordsResult{TP: q.TP, LowWatermark: -1}
		w := deleteWait{index: i}
		if res.Code = m.prepareDeletion(q, &w); res.Code == kerrors.None {
			prepared = append(prepared, w)
		}
	}
	// A log start is stored before anybody sees it. The first log of each data directory writes for all.
	var keys []*Partition
	for _, w := range prepared {
		if w.log.SaveLogStart() != nil {
			w.log.SaveLogStartSoon() // on a full disk, retention has to remove the segments first
		}
		if code := w.showStart(); code != kerrors.None {
			op.results[w.index].Code = code
			continue
		}
		op.waits = append(op.waits, w)
		keys = append(keys, w.p)
	}
	if len(op.waits) == 0 {
		done(op.results)
		return
	}
	m.deletes.TryCompleteOrWatch(op, time.Duration(in.TimeoutMs)*time.Millisecond, keys...)
}

// prepareDeletion checks the request for one partition, and fills in w.
func (m *Manager) prepareDeletion(q *DeleteRecordsPartition, w *deleteWait) kerrors.Code {
	if types.IsInternalTopic(q.TP.Topic) {
		return kerrors.InvalidTopicException
	}
	p, code := m.lookup(types.TopicIDPartition{Topic: q.TP.Topic, Partition: q.TP.Partition}, kerrors.UnknownTopicOrPartition)
	if code != kerrors.None {
		return code
	}
	return p.prepareDeletion(q.Offset, w)
}

func (p *Partition) prepareDeletion(offset int64, w *deleteWait) kerrors.Code {
	p.leadership.RLock()
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if c := v.leading(-1); c != kerrors.None {
		return c
	}
	p.mu.Lock()
	refused := p.cfg.CleanupCompact && !p.cfg.CleanupDelete
	p.mu.Unlock()
	if refused {
		return kerrors.PolicyViolation
	}
	if offset == toHighWatermark {
		offset = v.log.HighWatermark()
	}
	// A deletion needs no lease, because its answer waits for the followers. It must not need one: it is the way to
	// free a disk that is too full for metadata.
	deletes := offset > v.log.LogStartOffset() && offset <= v.log.HighWatermark()
	if !deletes && p.confirm(v) != kerrors.None {
		return kerrors.NotLeaderOrFollower
	}
	if offset < 0 {
		return kerrors.OffsetOutOfRange
	}
	w.p = p
	w.log = v.log
	w.leaderEpoch = v.LeaderEpoch
	w.target = offset
	return kerrors.CodeOf(v.log.PrepareLogStart(offset))
}

// showStart raises the log start. It does so on a replica that no longer leads too, as its next start would.
func (w *deleteWait) showStart() kerrors.Code {
	p := w.p
	p.awaitCut()
	p.leadership.RLock()
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if v.log != w.log { // it has moved to another disk
		return kerrors.NotLeaderOrFollower
	}
	before := v.log.LogStartOffset()
	deletes := w.target > before
	if err := v.log.ShowLogStart(w.target); err != nil {
		return kerrors.CodeOf(err)
	}
	p.noteDeleted(w.leaderEpoch, w.target)
	if deletes {
		v.log.DeleteBelowStartSoon()
		p.tellDeletion(before, w.target)
	}
	start := v.log.LogStartOffset()
	p.step(func(c *partition.Core, _ int64) partition.Effects { return c.LogStartMoved(start) })
	p.m.waker.wake(p) // the followers have to learn it
	return kerrors.None
}

// deleteOp is a DeleteRecords request waiting for followers.
type deleteOp struct {
	results []DeleteRecordsResult
	waits   []deleteWait
	done    func([]DeleteRecordsResult)
}

type deleteWait struct {
	p           *Partition
	log         *log.Log
	leaderEpoch int32
	index       int
	target      int64
	settled     bool
}

// Ready records every partition whose outcome is now final and reports whether all are.
func (op *deleteOp) Ready() bool {
	all := true
	for i := range op.waits {
		w := &op.waits[i]
		if w.settled {
			continue
		}
		low, code := w.p.lowWatermark()
		if code == kerrors.None && low < w.target {
			op.results[w.index].LowWatermark = low
			all = false
			continue
		}
		w.settled = true
		op.results[w.index].Code, op.results[w.index].LowWatermark = code, low
	}
	return all
}

func (p *Partition) lowWatermark() (int64, kerrors.Code) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.view.Load()
	if c := v.leading(-1); c != kerrors.None {
		return -1, c
	}
	// Retention moves the log start without informing the core.
	p.core.LogStartMoved(v.log.LogStartOffset())
	low := min(p.core.LowWatermark(), v.log.SavedLogStartOffset())
	p.core.DeletedBelow(low)
	return low, kerrors.None
}

// Finish answers the request. Partitions that are not done by then have timed out.
func (op *deleteOp) Finish(purgatory.Reason) {
	for i := range op.waits {
		if w := &op.waits[i]; !w.settled {
			op.results[w.index].Code = kerrors.RequestTimedOut
		}
	}
	op.done(op.results)
}
