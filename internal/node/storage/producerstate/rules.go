package producerstate

import (
	"math"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// checkEpoch rejects a producer that was fenced by a newer epoch.
//
// A marker of transaction version 2 carries an increased epoch, so it must be above the
// last one (KIP-890). There are two exceptions. The same epoch without an open
// transaction is a retry of a marker that we already have (KAFKA-19999). And at the
// largest epoch there is no higher one to use.
//
// A follower accepts everything, because the leader has already checked it.
func checkEpoch(e *Entry, epoch int16, txnVersion int16, offset int64, origin record.Origin) error {
	if origin == record.OriginReplication {
		return nil
	}
	if txnVersion < 2 {
		if epoch < e.Epoch {
			return epochError(e, epoch, offset, "lower than")
		}
		return nil
	}
	retry := epoch == e.Epoch && (!e.InTransaction() || epoch == math.MaxInt16)
	if epoch <= e.Epoch && !retry {
		return epochError(e, epoch, offset, "not above")
	}
	return nil
}

func epochError(e *Entry, epoch int16, offset int64, how string) error {
	return kerrors.New(kerrors.InvalidProducerEpoch,
		"producer %d at offset %d sends epoch %d, %s the last seen epoch %d", e.ProducerID, offset, epoch, how, e.Epoch)
}

// checkSequence checks that a client's batch continues the last one. A new epoch starts
// at sequence 0. A producer that we do not know may start anywhere, because its earlier
// records may have been deleted. With transaction version 2 it must start at 0 even then:
// the coordinator has increased its epoch.
func checkSequence(e *Entry, b *Batch, v *verification) error {
	known := e.Epoch != NoEpoch
	if v != nil && v.epoch == b.ProducerEpoch && !known {
		if v.implicit && b.BaseSequence != 0 {
			return sequenceError(b, "a transaction version 2 producer without state here must start at 0")
		}
		if b.BaseSequence > v.lowestSequence {
			return kerrors.New(kerrors.OutOfOrderSequenceNumber,
				"producer %d at offset %d sends sequence %d, but %d is still waiting to be verified",
				b.ProducerID, b.BaseOffset, b.BaseSequence, v.lowestSequence)
		}
	}
	switch {
	case !known:
		return nil
	case b.ProducerEpoch != e.Epoch:
		if b.BaseSequence != 0 {
			return kerrors.New(kerrors.OutOfOrderSequenceNumber,
				"producer %d at offset %d starts epoch %d (last seen: %d) with sequence %d instead of 0",
				b.ProducerID, b.BaseOffset, b.ProducerEpoch, e.Epoch, b.BaseSequence)
		}
		return nil
	case !inSequence(e.LastSequence(), b.BaseSequence):
		return kerrors.New(kerrors.OutOfOrderSequenceNumber,
			"producer %d at offset %d sends sequence %d after %d", b.ProducerID, b.BaseOffset, b.BaseSequence, e.LastSequence())
	}
	return nil
}

func sequenceError(b *Batch, why string) error {
	return kerrors.New(kerrors.OutOfOrderSequenceNumber,
		"producer %d at offset %d sends sequence %d: %s", b.ProducerID, b.BaseOffset, b.BaseSequence, why)
}

// applyData checks a data batch and adds it to e. started reports whether it opened a
// transaction.
func applyData(e *Entry, b *Batch, origin record.Origin, v *verification) (started bool, err error) {
	if err := checkEpoch(e, b.ProducerEpoch, VersionUnknown, b.BaseOffset, origin); err != nil {
		return false, err
	}
	if err := checkGuard(e, b, v); err != nil {
		return false, err
	}
	if origin == record.OriginClient {
		if err := checkSequence(e, b, v); err != nil {
			return false, err
		}
	}
	if e.InTransaction() && !b.Transactional {
		return false, kerrors.New(kerrors.InvalidTxnState,
			"producer %d at offset %d writes outside its open transaction", b.ProducerID, b.BaseOffset)
	}
	e.addBatch(b.ProducerEpoch, BatchMeta{
		LastSequence: b.LastSequence,
		OffsetDelta:  int32(b.LastOffset - b.BaseOffset),
		LastOffset:   b.LastOffset,
		TimestampMs:  b.MaxTimestampMs,
	})
	if b.Transactional && !e.InTransaction() {
		e.CurrentTxnFirstOffset = b.BaseOffset
		return true, nil
	}
	return false, nil
}

// applyMarker ends the open transaction of e. ok is false if there is none: the marker of
// an empty transaction adds nothing to the transaction index.
func applyMarker(e *Entry, b *Batch, origin record.Origin) (done CompletedTxn, ok bool, err error) {
	m := b.Marker
	if m.TransactionVersion == VersionUnknown && origin != record.OriginReplication {
		return done, false, kerrors.New(kerrors.InvalidRequest,
			"marker of producer %d at offset %d names no transaction version", b.ProducerID, b.BaseOffset)
	}
	if err := checkEpoch(e, b.ProducerEpoch, m.TransactionVersion, b.BaseOffset, origin); err != nil {
		return done, false, err
	}
	if m.CoordinatorEpoch < e.CoordinatorEpoch && origin != record.OriginReplication {
		return done, false, kerrors.New(kerrors.TransactionCoordinatorFenced,
			"marker of producer %d at offset %d comes from coordinator epoch %d, %d is known",
			b.ProducerID, b.BaseOffset, m.CoordinatorEpoch, e.CoordinatorEpoch)
	}
	if m.TransactionVersion >= 2 && e.marked.ownEpoch && b.ProducerEpoch == e.Epoch && m.Commit != e.marked.commit {
		return done, false, kerrors.New(kerrors.InvalidTxnState,
			"marker of producer %d with epoch %d at offset %d contradicts the one at offset %d", b.ProducerID, e.Epoch, b.BaseOffset, e.marked.offset)
	}
	if e.InTransaction() {
		ok = true
		done = CompletedTxn{ProducerID: b.ProducerID, FirstOffset: e.CurrentTxnFirstOffset, LastOffset: b.BaseOffset, Aborted: !m.Commit}
	}
	e.setEpoch(b.ProducerEpoch)
	e.marked = lastMarker{offset: b.BaseOffset, serial: m.Serial, commit: m.Commit, ownEpoch: m.TransactionVersion >= 2}
	e.CoordinatorEpoch = m.CoordinatorEpoch
	e.CurrentTxnFirstOffset = NoOffset
	e.LastTimestampMs = m.TimestampMs
	return done, ok, nil
}
