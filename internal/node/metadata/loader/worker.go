package loader

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// worker builds images from events (MetadataBatchLoader). The loader's goroutine uses it,
// and OnSnapshot does while that goroutine is idle.
type worker struct {
	witness   Witness      // may be nil
	timeMs    int64        // of the batch that is being read
	delta     *image.Delta // changes since the last published image
	base      *image.Image // the image that delta starts from
	offset    int64        // last offset in delta
	epoch     int32
	aligned   bool  // offset ends a batch
	loaded    int64 // last offset read
	settled   int64 // value of loaded when base was built
	noisy     bool  // delta has more than no-ops
	kind      Kind
	batches   int
	bytes     int64
	published bool // something has been published

	inTransaction bool
	held          []heldRecord // records of the open transaction
}

type heldRecord struct {
	rec    recordschema.MetadataRecord
	offset int64
}

func newWorker(empty *image.Image) worker {
	return worker{
		delta: image.NewDelta(empty), base: empty,
		offset: -1, epoch: -1, loaded: -1, settled: -1, aligned: true,
	}
}

// apply processes one round of events. After an error, the output contains everything
// before it.
func (w *worker) apply(events []event) (output, error) {
	var out output
	var err error
	caughtUp := w.published
	for _, e := range events {
		switch {
		case e.add != nil:
			out.joined = append(out.joined, e.add)
		case e.committed != nil && err == nil:
			err = w.commit(e.committed)
			caughtUp = caughtUp || w.loaded+1 >= e.committed.HighWatermark
		}
	}
	if err == nil && caughtUp {
		if w.offset > w.base.Offset || w.kind == Snapshot {
			w.flush(&out)
		}
		w.settled = w.loaded
	}
	out.newest, out.hasBegun = w.base, w.published
	return out, err
}

// flush builds the image, moves the delta to out and starts a new delta.
func (w *worker) flush(out *output) {
	im := w.delta.Apply(w.offset, w.epoch)
	out.delta, out.im, out.noisy = w.delta, im, w.noisy
	out.m = Manifest{
		Kind: w.kind, Offset: w.offset, Epoch: w.epoch, Aligned: w.aligned,
		Batches: w.batches, Bytes: w.bytes,
	}
	w.base, w.delta = im, image.NewDelta(im)
	w.noisy, w.kind, w.batches, w.bytes, w.published = false, LogDelta, 0, 0, true
}

func (w *worker) commit(c *quorum.Committed) error {
	for _, b := range c.Batches {
		if b.LastOffset <= w.loaded {
			continue // already read
		}
		w.timeMs = b.TimestampMs
		for i, rec := range b.Records {
			if err := w.replay(rec, b.BaseOffset+int64(i), b.Epoch, i == 0); err != nil {
				return fmt.Errorf("metadata record at offset %d: %w", b.BaseOffset+int64(i), err)
			}
		}
		w.loaded = b.LastOffset
		w.batches++
		w.bytes += int64(b.SizeBytes)
		if !w.inTransaction {
			w.offset, w.epoch, w.aligned = b.LastOffset, b.Epoch, true
		}
		if !w.inTransaction && w.witness != nil {
			w.witness.EndBatch(b.LastOffset, b.TimestampMs)
		}
	}
	return nil
}

// replay applies one record. While a transaction is open, it keeps the record instead
// (KIP-868).
func (w *worker) replay(rec recordschema.MetadataRecord, offset int64, epoch int32, first bool) error {
	switch rec.(type) {
	case *recordschema.BeginTransactionRecord:
		if w.inTransaction {
			return fmt.Errorf("a transaction begins inside another")
		}
		if !first {
			w.offset, w.epoch, w.aligned = offset-1, epoch, false
		}
		w.inTransaction = true
		return nil
	case *recordschema.EndTransactionRecord, *recordschema.AbortTransactionRecord:
		if !w.inTransaction {
			return fmt.Errorf("a transaction ends that did not begin")
		}
		return w.endTransaction(rec)
	}
	if w.inTransaction {
		w.held = append(w.held, heldRecord{rec, offset})
		return nil
	}
	return w.apply1(rec, offset)
}

func (w *worker) endTransaction(rec recordschema.MetadataRecord) error {
	held := w.held
	w.held, w.inTransaction = nil, false
	if _, aborted := rec.(*recordschema.AbortTransactionRecord); aborted {
		return nil
	}
	for _, h := range held {
		if err := w.apply1(h.rec, h.offset); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) apply1(rec recordschema.MetadataRecord, offset int64) error {
	if r, ok := rec.(*recordschema.NoOpRecord); ok && r.StopLeases == nil {
		return nil
	}
	w.noisy = true
	if w.witness != nil {
		w.witness.See(rec, offset, w.timeMs, w.delta.Image())
	}
	return w.delta.Replay(rec, offset)
}

// loadSnapshot replaces everything that is not published yet. The result is published
// with the next commit; the log always continues after a snapshot.
func (w *worker) loadSnapshot(r *quorum.SnapshotReader) error {
	delta := image.NewSnapshotDelta(w.base)
	for rec, err := range r.Records() {
		if err != nil {
			return fmt.Errorf("metadata snapshot %d-%d: %w", r.ID.Offset, r.ID.Epoch, err)
		}
		if err := delta.Replay(rec, r.ID.Offset-1); err != nil {
			return fmt.Errorf("metadata snapshot %d-%d: %w", r.ID.Offset, r.ID.Epoch, err)
		}
	}
	w.delta, w.kind, w.noisy = delta, Snapshot, true
	w.held, w.inTransaction = nil, false
	w.offset, w.loaded, w.epoch, w.aligned = r.ID.Offset-1, r.ID.Offset-1, r.ID.Epoch, true
	w.batches, w.bytes = 0, 0
	return nil
}
