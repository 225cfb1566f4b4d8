package runtime

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// inflateLimit bounds the size of one batch of an internal topic after decompression.
// Coordinators write no larger one (checkSize).
const inflateLimit = 64 << 20

// Replayer takes the records of a partition, in order.
type Replayer interface {
	// Replay applies the record at offset; producerID is -1 outside transactions.
	Replay(offset, producerID int64, key, value []byte) error
	// ReplayEndTransaction applies a transaction marker.
	ReplayEndTransaction(offset, producerID int64, commit bool) error
}

// ReadBatches returns about maxBytes of a partition that this broker leads, from offset on and
// below upper. It returns nothing if no batch is left there: compaction or a power cut may have
// removed the last ones.
func ReadBatches(log Log, tp types.TopicPartition, offset, upper int64, maxBytes int) ([]byte, error) {
	payload, err := log.ReadTail(tp, offset, upper, maxBytes)
	if err != nil {
		return nil, err
	}
	defer payload.Release()
	return bytesOf(&payload)
}

// ReplayBatches gives core the records in data from offset on. After each batch it calls then
// with the next offset and the number of records. data must begin with a whole batch.
func ReplayBatches(core Replayer, data []byte, offset int64, then func(next int64, records int)) error {
	next := offset
	for b, err := range record.Batches(data) {
		if errors.Is(err, record.ErrShort) {
			break // the read ends in the middle of this batch
		}
		if err != nil {
			return err
		}
		records, err := replayBatch(core, b, next)
		if err != nil {
			return err
		}
		next = b.NextOffset()
		then(next, records)
	}
	if next <= offset {
		return fmt.Errorf("no whole batch at offset %d", offset)
	}
	return nil
}

func bytesOf(p *wire.Payload) ([]byte, error) {
	data := make([]byte, 0, p.SizeBytes())
	for c := range p.Chunks() {
		if c.Range.File == nil {
			data = append(data, c.Bytes...)
			continue
		}
		at := len(data)
		data = data[:at+c.Range.Len]
		if n, err := c.Range.File.ReadAt(data[at:], c.Range.Pos); n < c.Range.Len {
			return nil, fmt.Errorf("read %d of %d bytes: %w", n, c.Range.Len, err)
		}
	}
	return data, nil
}

func replayBatch(core Replayer, b record.Batch, from int64) (records int, err error) {
	if err := b.Verify(); err != nil {
		return 0, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
	}
	producerID := int64(-1)
	if b.IsTransactional() {
		producerID = b.ProducerID()
	}
	for r, err := range b.Records(inflateLimit) {
		if err != nil {
			return records, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		}
		if r.Offset < from { // below the log start, which is inside this batch
			continue
		}
		if b.IsControl() {
			err = replayMarker(core, r, b.ProducerID())
		} else {
			err = core.Replay(r.Offset, producerID, r.Key, r.Value)
		}
		if err != nil {
			return records, err
		}
		records++
	}
	return records, nil
}

// replayMarker applies a control record. Its key is an int16 version and an int16 type:
// 0 aborts a transaction, 1 commits it. Other types do not concern transactions.
func replayMarker(core Replayer, r record.Record, producerID int64) error {
	if len(r.Key) < 4 {
		return fmt.Errorf("control record at offset %d has a key of %d bytes", r.Offset, len(r.Key))
	}
	switch binary.BigEndian.Uint16(r.Key[2:]) {
	case 0:
		return core.ReplayEndTransaction(r.Offset, producerID, false)
	case 1:
		return core.ReplayEndTransaction(r.Offset, producerID, true)
	}
	return nil
}
