package replica

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/purgatory"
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
	var keys []*Partition
	for i := range in.Partitions {
		q, res := &in.Partitions[i], &op.results[i]
		*res = DeleteRecordsResult{TP: q.TP, LowWatermark: -1}
		p, target, code := m.deleteRecords(q)
		if code != kerrors.None {
			res.Code = code
			continue
		}
		op.waits = append(op.waits, deleteWait{p: p, index: i, target: target})
		keys = append(keys, p)
	}
	if len(op.waits) == 0 {
		done(op.results)
		return
	}
	for _, p := range keys { // the first of each data directory writes for all
		if l := p.view.Load().log; l != nil && l.SaveLogStart() != nil {
			l.SaveLogStartSoon() // on a full disk, retention has to remove the segments first
		}
	}
	m.deletes.TryCompleteOrWatch(op, time.Duration(in.TimeoutMs)*time.Millisecond, keys...)
}

func (m *Manager) deleteRecords(q *DeleteRecordsPartition) (*Partition, int64, kerrors.Code) {
	if types.IsInternalTopic(q.TP.Topic) {
		return nil, 0, kerrors.InvalidTopicException
	}
	p, code := m.lookup(types.TopicIDPartition{Topic: q.TP.Topic, Partition: q.TP.Partition}, kerrors.UnknownTopicOrPartition)
	if code != kerrors.None {
		return nil, 0, code
	}
	target, code := p.deleteRecords(q.Offset)
	return p, target, code
}

func (p *Partition) deleteRecords(offset int64) (int64, kerrors.Code) {
	p.awaitCut()
	p.leadership.RLock()
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if c := v.leading(-1); c != kerrors.None {
		return 0, c
	}
	p.mu.Lock()
	refused := p.cfg.CleanupCompact && !p.cfg.CleanupDelete
	p.mu.Unlock()
	if refused {
		return 0, kerrors.PolicyViolation
	}
	if offset == toHighWatermark {
		offset = v.log.HighWatermark()
	}
	// A deletion needs no lease, because its answer waits for the followers. It must not need one: it is the way to
	// free a disk that is too full for metadata.
	deletes := offset > v.log.LogStartOffset() && offset <= v.log.HighWatermark()
	if !deletes && p.confirm(v) != kerrors.None {
		return 0, kerrors.NotLeaderOrFollower
	}
	if offset < 0 {
		return 0, kerrors.OffsetOutOfRange
	}
	if err := v.log.IncrementLogStartOffset(offset); err != nil {
		return 0, kerrors.CodeOf(err)
	}
	p.noteDeleted(v.LeaderEpoch, offset)
	if deletes {
		v.log.DeleteBelowStartSoon()
	}
	start := v.log.LogStartOffset()
	p.step(func(c *partition.Core, _ int64) partition.Effects { return c.LogStartMoved(start) })
	p.m.waker.wake(p) // the followers have to learn it
	return offset, kerrors.None
}

// deleteOp is a DeleteRecords request waiting for followers.
type deleteOp struct {
	results []DeleteRecordsResult
	waits   []deleteWait
	done    func([]DeleteRecordsResult)
}

type deleteWait struct {
	p       *Partition
	index   int
	target  int64
	settled bool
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
