package bench

import (
	"math/rand/v2"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// batch is a record batch (message format v2) that is ready to send.
type batch struct {
	wire    []byte
	records int64
}

// buildBatch builds a batch of records with values of valueBytes. It has about batchBytes
// before compression. The values are random text that compresses about as well as logs.
func buildBatch(rng *rand.Rand, valueBytes, batchBytes int, codec record.Codec) (batch, error) {
	b := record.NewBuilder(record.BuilderOptions{Codec: codec, Level: record.LevelDefault, LeaderEpoch: record.NoLeaderEpoch})
	now, header := time.Now().UnixMilli(), b.SizeBytes()
	for b.Count() == 0 || b.SizeBytes()-header+valueBytes+16 <= batchBytes {
		b.Append(now, nil, value(rng, valueBytes))
	}
	count := int64(b.Count())
	wire, err := b.Build()
	if err != nil {
		return batch{}, app.Failed("compress: %w", err)
	}
	return batch{wire: wire, records: count}, nil
}

const letters = "the quick brown fox jumps over a lazy dog while 0123456789 sensors report degrees and watts "

func value(rng *rand.Rand, n int) []byte {
	v := make([]byte, n)
	for i := range v {
		v[i] = letters[rng.IntN(len(letters))]
	}
	return v
}

// scan counts the complete batches in fetched bytes. It returns their records and bytes,
// and the offset after the last one.
func scan(b []byte, next int64) (records, size, after int64) {
	for fetched, err := range record.Batches(b) {
		if err != nil {
			break
		}
		if fetched.LastOffset() >= next { // the first batch may start below the requested offset
			records += int64(fetched.Count())
			next = fetched.NextOffset()
		}
		size += int64(len(fetched))
	}
	return records, size, next
}
