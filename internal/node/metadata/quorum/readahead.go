package quorum

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// maxSnapshotInMemoryBytes bounds a snapshot that is read ahead.
const maxSnapshotInMemoryBytes = 512 << 20

// AheadFetcher fetches the log and the snapshots of a voter.
type AheadFetcher interface {
	Fetcher
	snapshotFetcher
}

// ReadAhead fetches committed batches from the active controller into memory, for a node whose own log is stuck on its
// disk. It stores nothing and calls no listener, so the log catches up later as if nothing had happened. It works on voters
// too, because raft sends a follower only a limited number of batches that it has not acknowledged.
//
// One goroutine uses it.
type ReadAhead struct {
	node       *Node
	fetcher    AheadFetcher
	onSnapshot func(*SnapshotReader)
	voters     voterRotation
	from       Voter // whom to ask next
}

// NewReadAhead returns a reader that fetches through f. The node itself must use another Fetcher. onSnapshot gets the
// controller's snapshot if the controller has deleted the batches that come next.
func (n *Node) NewReadAhead(f AheadFetcher, onSnapshot func(*SnapshotReader)) *ReadAhead {
	return &ReadAhead{node: n, fetcher: f, onSnapshot: onSnapshot}
}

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
	if err == nil && res.Snapshot != nil {
		err = r.readSnapshot(ctx, from, *res.Snapshot)
	}
	if err == nil && res.Diverging != nil {
		err = fmt.Errorf("the log of the controller at %s does not continue at offset %d", from.Address(), end.EndOffset)
	}
	if err != nil {
		r.from = r.voters.afterFailure(r.node, from, res, time.Since(began), false)
		return Committed{}, Leadership{}, err
	}
	c, err := committedIn(res, end.EndOffset)
	return c, Leadership{Epoch: res.LeaderEpoch, LeaderID: res.LeaderID, Address: from.Address()}, err
}

func (r *ReadAhead) readSnapshot(ctx context.Context, from Voter, id SnapshotID) error {
	var content bytes.Buffer
	if err := r.node.copySnapshot(ctx, r.fetcher, from, id, &content, maxSnapshotInMemoryBytes); err != nil {
		return err
	}
	snapshot := &SnapshotReader{ID: id, file: inMemory{bytes.NewReader(content.Bytes())}}
	if err := snapshot.readHeader(); err != nil {
		return err
	}
	if err := snapshot.verify(); err != nil {
		return err
	}
	r.onSnapshot(snapshot)
	return nil
}

type inMemory struct{ *bytes.Reader }

func (m inMemory) Size() (int64, error) { return m.Reader.Size(), nil }
func (inMemory) Close() error           { return nil }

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
