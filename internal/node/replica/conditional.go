package replica

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// This file serves brokers that keep a copy of a partition's state, and append only what they have decided on its
// newest records. The schema registry does so.

// conditionalProduceVersion is the version of Produce whose rules hold for a conditional append.
const conditionalProduceVersion = 13

// Config returns the settings of the partition's topic on this broker.
func (l Led) Config() config.TopicConfig {
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	return *l.p.cfg
}

// Settled reports whether the high watermark covers all that earlier leaders have committed. A new leader knows
// that only when the records from before its epoch are on all in-sync replicas.
func (l Led) Settled() bool {
	v := l.p.view.Load()
	return v.leading(l.Epoch) == kerrors.None && v.log.HighWatermark() >= v.EpochStart
}

// Continues reports whether this log has the history of a reader whose last batch is of lastEpoch and ends before
// offset. That is not so after an unclean election has lost the batch.
func (l Led) Continues(offset int64, lastEpoch int32) (same bool, err error) {
	err = l.with(func(lg *log.Log) error {
		epoch, end := lg.EndOffsetForEpoch(lastEpoch)
		same = epoch == lastEpoch && offset <= end
		return nil
	})
	return same, err
}

// AppendAt appends a batch if the log ends at offset, and otherwise returns OFFSET_NOT_AVAILABLE. Like acks=-1, it
// needs min.insync.replicas. Unless it returns an error, it calls done once: with nil when the batch is committed, or
// with an error that leaves open whether it will be.
func (l Led) AppendAt(offset int64, batch []byte, timeout time.Duration, done func(error)) error {
	m := l.p.m
	m.producing.Add(1) // a clean stop waits for the answer
	info, v, err := l.p.appendAsLeader(-1, log.AppendInput{
		Records: batch, LeaderEpoch: l.Epoch, Origin: record.OriginClient, ProduceVersion: conditionalProduceVersion,
		OnlyAt: &offset,
	})
	if err != nil {
		m.producing.Add(-1)
		return err
	}
	op := &ackOp{
		p: l.p, append: partition.Append{NextOffset: info.NextOffset(), Reign: v.Reign, Acks: -1},
		code: kerrors.RequestTimedOut,
	}
	op.done = func(err error) {
		done(err)
		m.producing.Add(-1)
	}
	m.produces.TryCompleteOrWatch(op, timeout, l.p)
	return nil
}
