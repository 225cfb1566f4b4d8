package producerstate

import "math"

// WindowBatches is the number of batches remembered for each producer to recognise
// duplicates (ProducerStateEntry.NUM_BATCHES_TO_RETAIN).
const WindowBatches = 5

// Values for "none", as Kafka writes them to disk.
const (
	NoEpoch     int16 = -1
	NoSequence  int32 = -1
	NoOffset    int64 = -1
	NoTimestamp int64 = -1
)

// BatchMeta describes one remembered batch.
type BatchMeta struct {
	LastSequence int32
	OffsetDelta  int32 // last offset minus first offset
	LastOffset   int64
	TimestampMs  int64
}

// FirstSequence returns the sequence of the batch's first record. Sequences wrap around
// at 2^31.
func (b BatchMeta) FirstSequence() int32 { return decrementSequence(b.LastSequence, b.OffsetDelta) }

// FirstOffset returns the offset of the batch's first record.
func (b BatchMeta) FirstOffset() int64 { return b.LastOffset - int64(b.OffsetDelta) }

// decrementSequence subtracts by from seq. Sequences wrap around: 0 follows 2^31-1.
func decrementSequence(seq, by int32) int32 {
	if seq < by {
		return math.MaxInt32 - (by - seq) + 1
	}
	return seq - by
}

func inSequence(last, next int32) bool {
	return int64(next) == int64(last)+1 || (next == 0 && last == math.MaxInt32)
}

// Entry is the state of one producer id. Copying the struct copies everything. A new field needs its place in
// packed.go.
type Entry struct {
	ProducerID            int64
	Epoch                 int16 // NoEpoch before the first append
	CoordinatorEpoch      int32 // of the last marker; -1 if there was none
	LastTimestampMs       int64 // of the last batch or marker, set by the producer
	CurrentTxnFirstOffset int64 // NoOffset when no transaction is open

	// appendedMs is the time at which the log appended the last batch or marker. Expiry
	// counts from it, so that a producer of old records does not expire while it is
	// active.
	appendedMs int64

	marked lastMarker

	batches [WindowBatches]BatchMeta // oldest first
	count   int8
}

// lastMarker is what a leader remembers of the last marker that it appended for a producer. No
// file holds it: a coordinator does not rely on it beyond one leader epoch.
type lastMarker struct {
	offset, serial int64
	commit         bool
	// ownEpoch is set if the marker had transaction version 2 and the producer still has its
	// epoch. Another marker of that version and epoch then belongs to the same transaction.
	ownEpoch bool
}

// hasCopyOf reports whether the log has this marker already, or a later one of its coordinator.
func (e *Entry) hasCopyOf(m *Marker) bool {
	return m.CoordinatorEpoch == e.CoordinatorEpoch && 0 < m.Serial && m.Serial <= e.marked.serial
}

func emptyEntry(pid int64) Entry {
	return Entry{ProducerID: pid, Epoch: NoEpoch, CoordinatorEpoch: -1, LastTimestampMs: NoTimestamp, CurrentTxnFirstOffset: NoOffset}
}

// Batches returns a copy of the remembered batches, oldest first.
func (e *Entry) Batches() []BatchMeta { return append([]BatchMeta(nil), e.batches[:e.count]...) }

// InTransaction reports whether a transaction is open.
func (e *Entry) InTransaction() bool { return e.CurrentTxnFirstOffset >= 0 }

// LastSequence returns the newest sequence, or NoSequence.
func (e *Entry) LastSequence() int32 {
	if e.count == 0 {
		return NoSequence
	}
	return e.batches[e.count-1].LastSequence
}

// LastOffset returns the offset of the newest data record, or NoOffset.
func (e *Entry) LastOffset() int64 {
	if e.count == 0 {
		return NoOffset
	}
	return e.batches[e.count-1].LastOffset
}

// duplicateOf returns the remembered batch with the same epoch and sequences as b.
func (e *Entry) duplicateOf(b *Batch) (BatchMeta, bool) {
	if b.ProducerEpoch != e.Epoch {
		return BatchMeta{}, false
	}
	for _, m := range e.batches[:e.count] {
		if m.LastSequence == b.LastSequence && m.FirstSequence() == b.BaseSequence {
			return m, true
		}
	}
	return BatchMeta{}, false
}

// setEpoch changes the epoch. It forgets the batches of the old epoch, because their
// sequences mean nothing in the new one.
func (e *Entry) setEpoch(epoch int16) {
	if e.Epoch != epoch {
		e.Epoch, e.count, e.marked.ownEpoch = epoch, 0, false
	}
}

// Below returns the entry without its batches from offset on, and whether any is left.
func (e *Entry) Below(offset int64) (Entry, bool) {
	rest := *e
	for rest.count > 0 && rest.LastOffset() >= offset {
		rest.count--
	}
	return rest, rest.count > 0
}

// ReachesBelow reports whether a replay of the log from offset on may miss a part of the entry.
func (e *Entry) ReachesBelow(offset int64) bool {
	if e.InTransaction() && e.CurrentTxnFirstOffset < offset {
		return true
	}
	if e.count == 0 { // it has its epoch from a marker, whose offset is 0 if it is not known
		return e.marked.offset < offset
	}
	return e.batches[0].FirstOffset() < offset
}

// addEarlier fills the window of batches from an earlier entry of the same producer.
func (e *Entry) addEarlier(earlier Entry) {
	e.CoordinatorEpoch = max(e.CoordinatorEpoch, earlier.CoordinatorEpoch)
	if earlier.Epoch != e.Epoch {
		return
	}
	if e.count > 0 {
		earlier, _ = earlier.Below(e.batches[0].LastOffset)
	}
	for _, m := range e.batches[:e.count] {
		earlier.addBatch(e.Epoch, m)
	}
	e.batches = earlier.batches
	e.count = earlier.count
}

func (e *Entry) addBatch(epoch int16, m BatchMeta) {
	e.setEpoch(epoch)
	if e.count == WindowBatches {
		copy(e.batches[:], e.batches[1:])
		e.count--
	}
	e.batches[e.count] = m
	e.count++
	e.LastTimestampMs = m.TimestampMs
}
