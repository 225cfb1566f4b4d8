package replica

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// HighWatermarkListener follows the high watermark of one partition. It is called with
// the partition's lock held, often from the scheduler, so it must only note the value
// and return.
type HighWatermarkListener interface {
	OnHighWatermark(tp types.TopicPartition, offset int64)
}

// AppendCoordinator appends one batch of a coordinator to a partition that this broker
// leads, and returns its offsets. It does not wait for the commit, which the
// HighWatermarkListener reports. Like acks=-1, it fails if fewer replicas are in sync
// than min.insync.replicas.
func (m *Manager) AppendCoordinator(in CoordinatorAppend) (firstOffset, lastOffset int64, err error) {
	p, code := m.local(in.TP)
	if code != kerrors.None {
		return -1, -1, code
	}
	info, _, err := p.appendAsLeader(-1, log.AppendInput{
		Records: in.Batch, LeaderEpoch: in.LeaderEpoch, Origin: record.OriginCoordinator, Guard: in.Guard,
	})
	if err != nil {
		return -1, -1, err
	}
	return info.FirstOffset, info.LastOffset, nil
}

// Tail holds the current offsets of a coordinator's partition.
type Tail struct {
	LogStart      int64
	LogEnd        int64
	HighWatermark int64
	LeaderEpoch   int32
	MaxBatchBytes int // max.message.bytes
}

// Tail returns the current offsets of a partition that this broker leads.
func (m *Manager) Tail(tp types.TopicPartition) (Tail, error) {
	p, code := m.local(tp)
	if code != kerrors.None {
		return Tail{}, code
	}
	v := p.view.Load()
	if c := v.leading(-1); c != kerrors.None {
		return Tail{}, c
	}
	p.mu.Lock()
	maxBytes := p.cfg.MaxMessageBytes
	p.mu.Unlock()
	return Tail{
		LogStart: v.log.LogStartOffset(), LogEnd: v.log.LogEndOffset(), HighWatermark: v.log.HighWatermark(),
		LeaderEpoch: v.LeaderEpoch, MaxBatchBytes: maxBytes,
	}, nil
}

// ReadTail reads whole batches from offset on, below upper, including uncommitted ones.
// It returns at least one batch if there is any. The caller must release the payload.
func (m *Manager) ReadTail(tp types.TopicPartition, offset, upper int64, maxBytes int) (wire.Payload, error) {
	var out wire.Payload
	p, code := m.local(tp)
	if code != kerrors.None {
		return out, code
	}
	p.leadership.RLock()
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if c := v.leading(-1); c != kerrors.None {
		return out, c
	}
	got, err := v.log.Read(log.ReadInput{StartOffset: offset, MaxBytes: maxBytes, UpperBound: upper, MinOneBatch: true})
	if err != nil {
		return out, err
	}
	if got.SizeBytes > 0 {
		out.AppendRange(got.Records)
	}
	return out, nil
}

// Listen sets the listener of a partition that this broker leads, and returns the current
// high watermark. It returns false if this broker does not lead the partition. A nil l
// removes the listener in any case.
func (m *Manager) Listen(tp types.TopicPartition, l HighWatermarkListener) (int64, bool) {
	p, code := m.local(tp)
	if code != kerrors.None {
		return -1, false
	}
	if l == nil {
		p.listener.Store(nil)
		return -1, false
	}
	v := p.view.Load()
	if v.leading(-1) != kerrors.None {
		return -1, false
	}
	p.listener.Store(&l)
	return v.log.HighWatermark(), true
}

func (m *Manager) local(tp types.TopicPartition) (*Partition, kerrors.Code) {
	return m.lookup(types.TopicIDPartition{Topic: tp.Topic, Partition: tp.Partition}, kerrors.UnknownTopicOrPartition)
}
