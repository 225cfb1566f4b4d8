package replica

import (
	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// This file is the broker's part of "tidemark cluster accept-loss". The command compares the replicas and decides. A
// broker only says what it lacks, and gives up no more than that.

// DescribeLoss answers a question about this broker's replica of a partition.
func (m *Manager) DescribeLoss(q lossreport.Question) lossreport.Replica {
	r := lossreport.Replica{State: lossreport.Unavailable, LastEpoch: -1}
	p := m.table.Load().get(q.Topic, q.Partition)
	if p == nil {
		return r
	}
	v := p.view.Load()
	if v.log == nil {
		m.applyMu.Lock()
		defer m.applyMu.Unlock()
		var gone bool
		if r.Start, r.End, gone = m.goneLog(p); gone {
			r.State = lossreport.LogGone
		}
		return r
	}
	lacks, err := v.log.Lacks()
	if err != nil || v.check() != kerrors.None {
		return r
	}
	r.State = lossreport.HasLog
	r.Start, r.End = v.log.LogStartOffset(), v.log.LogEndOffset()
	if epoch, known := v.log.EpochForOffset(r.End - 1); known {
		r.LastEpoch = epoch
	}
	r.Lacks = lacks[:min(len(lacks), lossreport.MaxRanges)]
	for _, asked := range q.Ranges {
		r.Holds = append(r.Holds, v.log.MayHold(asked, lacks))
	}
	return r
}

// goneLog reports whether p is an only replica that waits for its directory or its disk, and what is recorded of its
// log. The caller holds m.applyMu.
func (m *Manager) goneLog(p *Partition) (start, end int64, gone bool) {
	v := p.view.Load()
	if v.log != nil || v.deleted || p.isDeferred.Load() || m.dirFailed() { // somebody may have moved the log to the disk that has failed
		return 0, 0, false
	}
	start, end, gone = m.logs.MissingLog(p.tp.TopicPartition())
	return start, end, gone || p.awaitsDir
}

const lossAccepted = "no replica has them, and somebody has accepted their loss"

// AcceptLoss gives up records of a partition, and returns when that is on the disk. A second call changes nothing.
func (m *Manager) AcceptLoss(a lossreport.Acceptance) kerrors.Code {
	p, code := m.local(types.TopicPartition{Topic: a.Topic, Partition: a.Partition})
	if code != kerrors.None {
		return code
	}
	if p.tp.TopicID.String() != a.TopicID {
		return kerrors.InconsistentTopicID
	}
	var err error
	if a.WholeLog {
		err = m.giveUpLog(p)
	} else {
		err = p.giveUpRanges(a.Ranges)
	}
	logger := m.opts.Logger.With("partition", p.tp.TopicPartition().String(), "lost", a.What())
	if err != nil {
		logger.Warn("a loss of records could not be accepted", "error", err)
		return kerrors.CodeOf(err)
	}
	logger.Warn("a loss of records was accepted")
	for _, r := range a.Ranges {
		p.tellLoss(lossAccepted, r.From, r.End)
	}
	return kerrors.None
}

// giveUpLog makes an empty log for an only replica. It begins where the old one is known to have ended, so that the
// commits of groups stay valid. But a tiered log goes on from the bucket, and a mirror copies its source again.
func (m *Manager) giveUpLog(p *Partition) error {
	m.applyMu.Lock()
	start, end, gone := m.goneLog(p)
	var err error
	if gone {
		if m.isTiered(p.tp.Topic) || p.mirror.Load() != nil {
			end = 0
		}
		p.awaitsDir = false
		err = m.logs.ReplaceMissingLog(p.tp.TopicPartition(), p.tp.TopicID, *p.cfg, end)
	}
	m.applyMu.Unlock()
	if err != nil {
		return err
	}
	if gone {
		p.tellLoss(lossAccepted, start, end)
	}
	m.missing.Add(1)
	m.retryMissing()
	if v := p.view.Load(); v.check() != kerrors.None {
		return v.check()
	}
	// The controller elects no replica on a disk that is gone. A single node has had nothing to report until now.
	m.setReplicated()
	m.reportSoon(p)
	return nil
}

// giveUpRanges is for a leader. Its followers learn of the holes and of a new log start by their fetches. It does not
// hold p.leadership while segments are copied, because the log itself notices a truncation.
func (p *Partition) giveUpRanges(ranges []lossreport.Range) error {
	v := p.view.Load()
	if code := v.leading(-1); code != kerrors.None {
		return code
	}
	if p.confirm(v) != kerrors.None {
		return kerrors.NotLeaderOrFollower
	}
	err := v.log.AcceptLoss(ranges)
	start := v.log.LogStartOffset()
	p.step(func(c *partition.Core, _ int64) partition.Effects { return c.LogStartMoved(start) })
	p.m.waker.wake(p)
	return err
}
