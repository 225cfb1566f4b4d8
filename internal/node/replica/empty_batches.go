package replica

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// Compaction keeps a batch without records for each leader epoch, for each live producer and at the end of each
// segment. Followers need these batches, but consumers do not, and kafka-go cannot read them: it panics at two in a
// row, and starts again at offset 1 after a response that has nothing else. So a consumer gets an empty batch only if
// no record follows that it may see. It then gets the last one, which takes it to the end of the log.

// One fetch looks for the next record in at most maxProbes reads of probeBytes, which is a million empty batches or
// 4,096 segments without a record. If it finds none, the consumer gets an empty batch and goes on from there.
const (
	maxProbes  = 4096
	probeBytes = 16 << 10
)

// skipsEmptyBatches reports whether the reader is a consumer. Followers, and the tools that compare or measure logs,
// get every batch.
func (in *FetchInput) skipsEmptyBatches() bool {
	return in.ReplicaID == consumerReplica && !in.Client.Unlisted
}

// readForConsumer is like readRecords, and also says where the result has empty batches. If it would have nothing
// else, readForConsumer reads on at the next batch with records.
func (p *Partition) readForConsumer(l *log.Log, in log.ReadInput) (log.ReadResult, wire.EmptyBatches, error) {
	got, empty, err := p.readAndFindEmpty(l, in)
	if !empty.Only() {
		return got, empty, err
	}
	got.Release()
	in.StartOffset, err = p.passEmptyBatches(l, in.StartOffset, in.UpperBound)
	if err != nil {
		return log.ReadResult{}, empty, err
	}
	return p.readAndFindEmpty(l, in)
}

func (p *Partition) readAndFindEmpty(l *log.Log, in log.ReadInput) (log.ReadResult, wire.EmptyBatches, error) {
	got, err := p.readRecords(l, in)
	if err != nil || got.SizeBytes == 0 || got.FirstBatchIncomplete || !l.MayHaveEmptyBatches(in.StartOffset) {
		return got, wire.EmptyBatches{}, err
	}
	return got, wire.FindEmptyBatches(got.Records), nil
}

// passEmptyBatches returns the offset at which to read the first batch with records between from and upper. Without
// such a batch, it returns an offset of the last empty one.
func (p *Partition) passEmptyBatches(l *log.Log, from, upper int64) (int64, error) {
	lastEmpty := from
	for probes := 0; probes < maxProbes && from < upper; probes++ {
		got, empty, err := p.readAndFindEmpty(l, log.ReadInput{StartOffset: from, MaxBytes: probeBytes, UpperBound: upper, MinOneBatch: true})
		got.Release()
		if err != nil || got.SizeBytes == 0 {
			return lastEmpty, err
		}
		from = max(from, min(empty.LeadingEnd, upper))
		if !empty.Only() {
			return from, nil
		}
		lastEmpty = from - 1
	}
	return lastEmpty, nil
}
