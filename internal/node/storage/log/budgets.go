package log

import (
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Budgets limit the memory that appends take. The zero value leaves the usual limits.
type Budgets struct {
	Memory config.Memory
	// Node is charged for the producers that the logs remember. It may be nil.
	Node *memory.Budget
	// DiskShares has those of the data directories, by path. A directory may have none.
	DiskShares map[string]DiskShare

	// decompressions has an element for each batch that is being decompressed. It is nil if there is no limit.
	decompressions chan struct{}
	// producers is nil if their number has no limit.
	producers *producerBudget
}

// DiskShare limits the memory of the requests that are being appended to one data directory.
type DiskShare interface {
	// Hold waits for room. It returns an error if there is none, and the disk is stuck.
	Hold(sizeBytes int64) error
	Release(sizeBytes int64)
}

func (b Budgets) withTurns() Budgets {
	if b.Memory.Decompressions > 0 {
		b.decompressions = make(chan struct{}, b.Memory.Decompressions)
	}
	b.producers = newProducerBudget(b.Node)
	return b
}

func (o *ManagerOptions) newCache() *filecache.Cache {
	cache := filecache.New(o.FS, o.MaxOpenFiles)
	cache.LimitHeld(o.Budgets.Memory.HeldBytes)
	return cache
}

// check is record.Check within the budgets. A small request can take MiBs to decompress, or to compress again, and the
// memory of requests does not count that. Whoever has a turn only computes, so every wait ends.
func (b *Budgets) check(records []byte, rules record.ValidateOptions) (record.Checked, error) {
	if b.decompressions == nil || rules.Origin != record.OriginClient {
		return record.Check(records, rules)
	}
	rules.DecompressLimitBytes = int(min(b.Memory.DecompressedBatchBytes, record.DefaultDecompressLimitBytes))
	if int64(len(records)) > b.Memory.DecompressedBatchBytes {
		return record.Checked{}, kerrors.New(kerrors.MessageTooLarge, "the batch has %d bytes, and this node's memory allows %d; send smaller batches, or raise node.memory.bytes",
			len(records), b.Memory.DecompressedBatchBytes)
	}
	batch, err := record.Parse(records)
	if err == nil && (batch.Codec() != record.None || rules.TargetCodec != record.CodecProducer) {
		b.decompressions <- struct{}{}
		defer func() { <-b.decompressions }()
	}
	return record.Check(records, rules)
}
