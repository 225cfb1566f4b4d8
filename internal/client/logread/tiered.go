package logread

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
)

// An answer without records, below the end of the log, means one of two things. Compaction has removed the rest, or the
// broker is loading the records from tiered storage. Tidemark and Apache Kafka both answer so, and only the local start
// tells the two apart. It never goes down, so an offset that is local after the fetch was local during it.

// ErrNotLoaded means that records exist, and that their leader has not got them from tiered storage in time.
var ErrNotLoaded = errors.New("the leader has not got it from tiered storage in time")

// NotLoaded returns ErrNotLoaded for an offset.
func NotLoaded(offset int64) error { return fmt.Errorf("offset %d: %w", offset, ErrNotLoaded) }

// The timestamp of ListOffsets that asks for the local start, and the first version that knows it (KIP-405).
const (
	earliestLocal        = -4
	earliestLocalVersion = 8
)

// LocalStart asks a leader for the first offset that it serves without tiered storage.
func LocalStart(ctx context.Context, leader kmsg.Requestor, topic string, partition int32) (int64, error) {
	id := partitionID{topic, partition}
	starts, err := readLocalStarts(ctx, leader, []partitionID{id})
	return starts[id], err
}

// readLocalStarts has a result for all partitions, or an error. It is 0 if the broker is older than tiered storage.
func readLocalStarts(ctx context.Context, leader kmsg.Requestor, ids []partitionID) (map[partitionID]int64, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	for _, id := range ids {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != id.topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: id.topic})
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = id.partition
		p.Timestamp = earliestLocal
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	starts := map[partitionID]int64{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			switch id := (partitionID{t.Topic, p.Partition}); {
			case resp.Version < earliestLocalVersion:
				starts[id] = 0
			case p.ErrorCode != 0:
				return nil, kerr.ErrorForCode(p.ErrorCode)
			default:
				starts[id] = p.Offset
			}
		}
	}
	if len(starts) != len(ids) {
		return nil, logbounds.ErrNoAnswer
	}
	return starts, nil
}

// seemEmpty returns the partitions in whose spans an answer shows no record. A broker returns at least one batch if it
// has any (KIP-74), but only for one partition. So there are none unless the whole answer is empty.
func (r *Reader) seemEmpty(resp *kmsg.FetchResponse) (ids []partitionID) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if len(p.RecordBatches) > 0 {
				return nil
			}
			if span, wanted := r.Left[t.Topic][p.Partition]; wanted && p.ErrorCode == 0 && r.visibleEnd(p) >= span.End {
				ids = append(ids, partitionID{t.Topic, p.Partition})
			}
		}
	}
	return ids
}

// awaitLoad notes that a partition waits for tiered storage, and returns an error once the patience is used up.
func (r *Reader) awaitLoad(id partitionID, offset int64) error {
	since, waits := r.loading[id]
	switch {
	case !waits:
		r.loading[id] = time.Now()
	case r.Patience > 0 && time.Since(since) >= r.Patience:
		delete(r.loading, id)
		return NotLoaded(offset)
	}
	return nil
}

// overdue ends a partition of a request that was still waiting for tiered storage when the time of ctx ran out.
// Otherwise the error would blame the broker.
func (r *Reader) overdue(ctx context.Context, req *kmsg.FetchRequest) error {
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			id := partitionID{t.Topic, p.Partition}
			if _, waits := r.loading[id]; waits {
				delete(r.loading, id)
				r.Left.Drop(t.Topic, p.Partition)
				return &PartitionError{t.Topic, p.Partition, NotLoaded(p.FetchOffset)}
			}
		}
	}
	return nil
}
