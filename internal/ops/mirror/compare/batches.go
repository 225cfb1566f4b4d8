package compare

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Batch is a batch of a Log.
type Batch struct {
	record.Batch
	// Aborted is true for the records of a transaction that read_committed leaves out.
	Aborted bool
}

// DamageError is a batch that cannot be read.
type DamageError struct {
	Offset int64
	Err    error
}

// Error implements error.
func (e *DamageError) Error() string {
	return fmt.Sprintf("the batch at offset %d: %v", e.Offset, e.Err)
}

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Err }

// Split returns the whole batches of the answer to a fetch from first on, and the offset after them. With an error,
// which is a *DamageError, it returns those before the damage.
func Split(answer *kmsg.FetchResponseTopicPartition, first int64) (batches []Batch, next int64, err error) {
	waiting := slices.Clone(answer.AbortedTransactions)
	slices.SortFunc(waiting, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{} // by producer id
	next = first
	for b, err := range record.Batches(answer.RecordBatches) {
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil {
			err = b.Verify()
		}
		if err == nil && len(batches) > 0 && b.BaseOffset() < next { // the checksum does not cover the offset
			err = fmt.Errorf("%w: it begins at offset %d, within the batch before it", record.ErrCorrupt, b.BaseOffset())
		}
		if err != nil {
			return batches, next, &DamageError{Offset: next, Err: err}
		}
		for len(waiting) > 0 && waiting[0].FirstOffset <= b.LastOffset() {
			aborting[waiting[0].ProducerID] = true
			waiting = waiting[1:]
		}
		if b.IsControl() && isAbortMarker(b) {
			delete(aborting, b.ProducerID())
		}
		if b.NextOffset() > next {
			batches = append(batches, Batch{Batch: b, Aborted: b.IsTransactional() && !b.IsControl() && aborting[b.ProducerID()]})
			next = b.NextOffset()
		}
	}
	return batches, next, nil
}

// isAbortMarker reports whether a control batch aborts a transaction. The key of its record is a version and a type
// of two bytes each, and the type 0 aborts. Compaction may have removed the record.
func isAbortMarker(b record.Batch) bool {
	for r, err := range b.Records(record.DefaultDecompressLimitBytes) {
		return err == nil && len(r.Key) >= 4 && r.Key[2] == 0 && r.Key[3] == 0
	}
	return false
}
