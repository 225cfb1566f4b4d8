package replica

import (
	"errors"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/purgatory"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// markerTimeout is how long a marker waits for the replicas. Its sender then tries again.
const markerTimeout = 5 * time.Second

// Guard lets the log check that a transaction has not ended since its batch was admitted.
type Guard = producerstate.Guard

// Admission says whether a batch of a transaction may be appended, and with which guard.
type Admission struct {
	Guard Guard
	Err   error
}

// Guard begins the admission of a batch. If the guard is pending, the caller must have the
// coordinator confirm the partition before it appends. With implicit, the producer has left it to
// this broker to add the partition.
func (m *Manager) Guard(tp types.TopicPartition, producer record.Producer, sequence int32, implicit bool) (a Admission) {
	p, code := m.local(tp)
	if code != kerrors.None {
		return Admission{Err: code}
	}
	p.leadership.RLock() // a move hands the guards to another log
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if code := v.leading(-1); code != kerrors.None {
		return Admission{Err: code}
	}
	if err := p.refuseProducer(); err != nil {
		return Admission{Err: err}
	}
	a.Guard, a.Err = v.log.Producers().Guard(producer, sequence, implicit)
	return a
}

// MarkerAppend is a marker for one partition.
type MarkerAppend struct {
	TP          types.TopicPartition
	LeaderEpoch int32 // in any other, the append fails with NOT_LEADER_OR_FOLLOWER; -1 allows all
	Marker      record.Marker
}

// AppendMarker appends a marker and returns its offset, without waiting for its commit. A copy is
// not appended, and gets the offset of the producer's last marker.
func (m *Manager) AppendMarker(in MarkerAppend) (offset int64, err error) {
	_, a, err := m.appendMarker(in)
	return a.NextOffset - 1, err
}

// WriteMarker is like AppendMarker, but calls done when all in-sync replicas have fsynced it.
func (m *Manager) WriteMarker(in MarkerAppend, done func(error)) {
	p, a, err := m.appendMarker(in)
	if err != nil {
		done(err)
		return
	}
	m.produces.TryCompleteOrWatch(&ackOp{p: p, append: a, done: done, code: kerrors.RequestTimedOut}, markerTimeout, p)
}

func (m *Manager) appendMarker(in MarkerAppend) (*Partition, partition.Append, error) {
	p, code := m.local(in.TP)
	if code != kerrors.None {
		return nil, partition.Append{}, code
	}
	batch, err := in.Marker.Batch(m.opts.NowMs())
	if err != nil {
		return nil, partition.Append{}, err
	}
	info, v, err := p.appendAsLeader(-1, log.AppendInput{
		Records: batch, LeaderEpoch: in.LeaderEpoch, Origin: record.OriginCoordinator, TransactionVersion: in.Marker.Version, MarkerSerial: in.Marker.Serial,
	})
	if errors.Is(err, errNoMarkerNeeded) { // an earlier one may have ended the transaction, and not be committed yet
		return p, partition.Append{NextOffset: v.log.LogEndOffset(), Reign: v.Reign, Acks: -1}, nil
	}
	return p, partition.Append{NextOffset: info.NextOffset(), Reign: v.Reign, Acks: -1, Marker: true}, err
}

// ackOp is one append that waits for its acknowledgement.
type ackOp struct {
	p      *Partition
	append partition.Append
	code   kerrors.Code
	done   func(error)
}

func (op *ackOp) Ready() bool {
	final, code := op.p.acked(op.append)
	if final {
		op.code = code
	}
	return final
}

func (op *ackOp) Finish(purgatory.Reason) {
	if op.code != kerrors.None {
		op.done(op.code)
		return
	}
	op.done(nil)
}

// OpenTransaction is a transaction that has records in a partition, and no marker yet.
type OpenTransaction struct {
	TP               types.TopicPartition
	Producer         record.Producer
	FirstOffset      int64
	CoordinatorEpoch int32 // of the producer's last marker, or -1
}

// OpenTransactions lists those that hold back readers of the partitions that this broker leads. It passes over
// mirrors, whose transactions no coordinator here knows.
func (m *Manager) OpenTransactions() (out []OpenTransaction) {
	m.unstableMu.Lock()
	defer m.unstableMu.Unlock()
	m.unstable.each(func(p *Partition) (again bool) {
		v := p.view.Load()
		if v.check() != kerrors.None || v.Role != partition.RoleLeader {
			return false
		}
		out = append(out, p.openTransactions(v)...)
		// A log that is stable to its end needs an append to open a transaction, and an append lists the partition again.
		return v.log.LastStableOffset() < v.log.LogEndOffset()
	})
	return out
}

func (p *Partition) openTransactions(v *view) (out []OpenTransaction) {
	if v.leading(-1) != kerrors.None || p.mirror.Load() != nil || v.log.LastStableOffset() == v.log.HighWatermark() {
		return nil
	}
	for _, e := range v.log.Producers().InTransaction() {
		out = append(out, OpenTransaction{p.tp.TopicPartition(), record.Producer{ID: e.ProducerID, Epoch: e.Epoch}, e.CurrentTxnFirstOffset, e.CoordinatorEpoch})
	}
	return out
}
