package producerstate

import (
	"math"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Guard ties the append of a transactional batch to the moment at which it was admitted
// (KIP-890). The coordinator's answer takes time, and the transaction may end meanwhile. The
// batch would then open one that nobody ends. So a marker makes the producer's guard invalid,
// and the append checks it under the log's lock.
type Guard uint64

const (
	// Unverified lets every batch pass. Followers use it, and leaders if verification is off.
	Unverified Guard = 0
	// alreadyOpen is valid as long as the producer has a transaction open.
	alreadyOpen Guard = math.MaxUint64
)

// Pending reports whether the guard may be used only after the coordinator has confirmed that
// the producer's transaction includes the partition.
func (g Guard) Pending() bool { return g != Unverified && g != alreadyOpen }

// verification is an open question to the coordinator.
type verification struct {
	guard   Guard
	sinceMs int64
	epoch   int16
	// lowestSequence holds back later batches while the first one is being retried.
	lowestSequence int32
	implicit       bool // the client uses transaction version 2
}

// maxVerifications bounds the open questions, because a client can make up producer ids.
const maxVerifications = 10_000

// Guard returns the guard for a batch of a transaction. It refuses a fenced producer.
func (s *State) Guard(p record.Producer, sequence int32, implicit bool, nowMs int64) (Guard, error) {
	if e, ok := s.producers.get(p.ID); ok && p.Epoch < e.Epoch {
		return alreadyOpen, epochError(&e, p.Epoch, s.endOffset, "lower than")
	}
	if s.InTransaction(p.ID, p.Epoch) {
		return alreadyOpen, nil
	}
	v := s.verifications[p.ID]
	if v == nil {
		if len(s.verifications) >= maxVerifications {
			clear(s.verifications)
		}
		s.lastGuard++
		v = &verification{guard: s.lastGuard, sinceMs: nowMs, epoch: NoEpoch}
		s.verifications[p.ID] = v
	}
	if p.Epoch > v.epoch || p.Epoch == v.epoch && sequence < v.lowestSequence {
		v.epoch, v.lowestSequence, v.implicit = p.Epoch, sequence, implicit
	}
	return v.guard, nil
}

// checkGuard refuses a batch whose admission no longer holds. The error is retriable, because
// the next attempt asks the coordinator again and gets the true reason.
func checkGuard(e *Entry, b *Batch, v *verification) error {
	if b.Guard == Unverified || e.InTransaction() && e.Epoch == b.ProducerEpoch || v != nil && v.guard == b.Guard {
		return nil
	}
	return kerrors.New(kerrors.NotEnoughReplicas, "a transaction of producer %d has ended since this batch was admitted", b.ProducerID)
}

// endsVerification reports whether a batch or marker settles its producer's open question. In
// transaction version 2 a marker has the epoch of the next transaction, and that one may be
// waiting for the coordinator already.
func endsVerification(b *Batch, v *verification) bool {
	return v != nil && (b.Marker == nil || b.Marker.TransactionVersion < 2 || b.ProducerEpoch != v.epoch)
}
