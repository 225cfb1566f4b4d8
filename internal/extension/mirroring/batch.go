package mirroring

import (
	"bytes"
	"iter"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// ProducerIDBit is set in the producer id of every copied batch that has one. Both clusters count their ids from 0,
// so without it the first batch of a local producer could be dropped as a duplicate of a copied one. No cluster hands
// out such an id.
const ProducerIDBit int64 = 1 << 62

// CopiedProducerID returns the id that a producer of the source has in the copy. An id that is already copied stays
// as it is, so a mirror can be the source of another.
func CopiedProducerID(id int64) int64 {
	if id <= record.NoProducerID {
		return id
	}
	return id | ProducerIDBit
}

// IsCopiedProducerID reports whether id is that of a producer of another cluster. No coordinator here knows it.
func IsCopiedProducerID(id int64) bool { return id > record.NoProducerID && id&ProducerIDBit != 0 }

// Stamp turns a batch of the source into one of the copy, in place. The caller has verified its checksum, because
// Stamp computes a new one.
func Stamp(b record.Batch, leaderEpoch int32) {
	b.SetPartitionLeaderEpoch(leaderEpoch)
	b.SetProducerID(CopiedProducerID(b.ProducerID()))
}

// IdenticalBatch reports whether two batches have the same bytes, apart from what Stamp changes.
func IdenticalBatch(a, b record.Batch) bool {
	return sameOrigin(a, b) && a.Attributes() == b.Attributes() && a.Count() == b.Count() &&
		a.BaseTimestamp() == b.BaseTimestamp() && a.MaxTimestamp() == b.MaxTimestamp() &&
		bytes.Equal(a.RecordBytes(), b.RecordBytes())
}

// sameOrigin compares the fields of the header that compaction leaves as they are.
func sameOrigin(a, b record.Batch) bool {
	return a.BaseOffset() == b.BaseOffset() && a.LastOffset() == b.LastOffset() &&
		CopiedProducerID(a.ProducerID()) == CopiedProducerID(b.ProducerID()) &&
		a.ProducerEpoch() == b.ProducerEpoch() && a.BaseSequence() == b.BaseSequence() &&
		a.IsTransactional() == b.IsTransactional() && a.IsControl() == b.IsControl()
}

// SameBatch reports whether two batches were once identical. Compaction may have removed records from either, so it
// compares the records that both still have. It decompresses at most limitBytes of each.
func SameBatch(a, b record.Batch, limitBytes int) (bool, error) {
	if IdenticalBatch(a, b) {
		return true, nil
	}
	if !sameOrigin(a, b) {
		return false, nil
	}
	nextOfB, stop := iter.Pull2(b.Records(limitBytes))
	defer stop()
	other := record.Record{Offset: -1}
	for r, err := range a.Records(limitBytes) {
		for err == nil && other.Offset < r.Offset {
			var more bool
			other, err, more = nextOfB()
			if !more {
				return true, nil
			}
		}
		if err != nil {
			return false, err
		}
		if other.Offset == r.Offset && !SameRecord(r, other) {
			return false, nil
		}
	}
	return true, nil
}

// SameRecord reports whether two records are equal in every field. Null differs from empty.
func SameRecord(a, b record.Record) bool {
	sameHeader := func(x, y record.Header) bool { return x.Key == y.Key && sameBytes(x.Value, y.Value) }
	return a.Offset == b.Offset && a.Timestamp == b.Timestamp && sameBytes(a.Key, b.Key) &&
		sameBytes(a.Value, b.Value) && slices.EqualFunc(a.Headers, b.Headers, sameHeader)
}

func sameBytes(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
