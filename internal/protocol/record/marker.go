package record

import "encoding/binary"

// Producer is a producer id in one of its epochs.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer stands for "none" in requests and responses.
var NoProducer = Producer{ID: -1, Epoch: -1}

// Marker ends the transaction that a producer has open in a partition.
type Marker struct {
	Producer         Producer
	Commit           bool // false aborts
	CoordinatorEpoch int32

	// The log uses the fields below to check the marker, and does not store them.

	// Version is the transaction version. From 2 on, Producer has the epoch that follows
	// the transaction's (KIP-890).
	Version int16
	// Serial grows with each transaction that a coordinator ends, so that a partition can
	// tell a late copy from the marker of the next transaction. Other senders leave it 0.
	Serial int64
}

// Batch returns the control batch for the marker. The key of its one record holds a version
// and the result, the value a version and the coordinator epoch.
func (m Marker) Batch(nowMs int64) (Batch, error) {
	b := NewBuilder(BuilderOptions{
		HasProducer: true, ProducerID: m.Producer.ID, ProducerEpoch: m.Producer.Epoch, BaseSequence: -1, Transactional: true, Control: true,
	})
	key := []byte{0, 0, 0, 0}
	if m.Commit {
		key[3] = 1
	}
	b.Append(nowMs, key, binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(m.CoordinatorEpoch)))
	return b.Build()
}
