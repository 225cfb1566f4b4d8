package quorum

import (
	"context"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// ReadAhead fetches committed batches from the active controller into memory, for a node whose own log is stuck on its
// disk. It stores nothing and calls no listener, so the log catches up later as if nothing had happened. It works on voters
// too, because raft sends a follower only a limited number of batches that it has not acknowledged.
//
// One goroutine uses it.
type ReadAhead struct {
	node    *Node
	fetcher Fetcher
	voters  voterRotation
	from    Voter // whom to ask next
}

// NewReadAhead returns a reader that fetches through f. The node itself must use another Fetcher.
func (n *Node) NewReadAhead(f Fetcher) *ReadAhead { return &ReadAhead{node: n, fetcher: f} }

// Next makes one attempt to fetch the committed batches after end. It also returns who has answered as the leader. After an
// error, the next call asks another controller.
func (r *ReadAhead) Next(ctx context.Context, end EpochEnd) (Committed, Leadership, error) {
	if r.from.Address() == "" {
		r.from = r.voters.next(r.node)
	}
	from, began := r.from, time.Now()
	res, err := r.fetcher.FetchLog(ctx, from, FetchInput{
		FetchOffset: end.EndOffset, LastFetchedEpoch: end.Epoch, CurrentLeaderEpoch: -1,
		HighWatermark: end.EndOffset, MaxBytes: r.node.opts.Config.FetchMaxBytes,
	})
	if err == nil && (res.Diverging != nil || res.Snapshot != nil) {
		err = fmt.Errorf("the log of the controller at %s does not continue at offset %d", from.Address(), end.EndOffset)
	}
	if err != nil {
		r.from = r.voters.afterFailure(r.node, from, res, time.Since(began), false)
		return Committed{}, Leadership{}, err
	}
	c, err := committedIn(res, end.EndOffset)
	return c, Leadership{Epoch: res.LeaderEpoch, LeaderID: res.LeaderID, Address: from.Address()}, err
}

// committedIn decodes the batches of a response that are below its high watermark. They must begin at offset.
func committedIn(res FetchResult, offset int64) (Committed, error) {
	c := Committed{HighWatermark: res.HighWatermark}
	for b, err := range record.Batches(res.Records) {
		if err != nil || b.NextOffset() > res.HighWatermark {
			break // a response may end with a part of a batch
		}
		if b.BaseOffset() != offset {
			return Committed{}, errorf("batch at offset %d where %d is expected", b.BaseOffset(), offset)
		}
		if err := b.Verify(); err != nil {
			return Committed{}, errorf("batch at offset %d: %w", offset, err)
		}
		batch, err := decodeBatch(b)
		if err != nil {
			return Committed{}, err
		}
		c.Batches, offset = append(c.Batches, batch), b.NextOffset()
	}
	return c, nil
}
