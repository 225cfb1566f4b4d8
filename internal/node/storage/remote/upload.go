package remote

import (
	"context"
	"crypto/md5" //nolint:gosec // S3 asks for it, against damage on the way
	"errors"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// upload writes the objects of the slice after the last one of a draft. The meta is nil if there is no batch for one.
func (w *writer) upload(ctx context.Context, l *log.Log, after *draft) (tier.Slice, *tier.Meta, error) {
	s := w.p.s
	leave, err := s.copiers.enter(ctx)
	if err != nil {
		return tier.Slice{}, nil, err
	}
	from := after.Next()
	id := tier.SliceID{Base: from, Epoch: w.epoch, Random: rand.Uint64()}
	scan := sliceScan{Builder: tier.NewBuilder(id, int64(s.Config().SliceBytes), time.Now().UnixMilli())}
	defer func() { leave(scan.Slice.SizeBytes) }()
	if err := scan.run(l, from, after.last.Producers); err != nil || scan.Slice.SizeBytes == 0 {
		return tier.Slice{}, nil, local(err)
	}
	b := w.p.bucket
	content := objstore.Content{
		Reader: &batchReader{log: l, next: from, end: scan.Slice.End}, SizeBytes: scan.Slice.SizeBytes,
		MD5: [md5.Size]byte(scan.sum.Sum(nil)),
	}
	err = b.store.Put(ctx, b.logKey(scan.Meta.ID), content)
	if err == nil {
		err = b.store.Put(ctx, b.metaKey(scan.Meta.ID), objstore.Bytes(scan.Meta.Encode()))
	}
	if err != nil {
		w.trash.add(b.logKey(scan.Meta.ID), b.metaKey(scan.Meta.ID))
		return tier.Slice{}, nil, err
	}
	s.uploadedBytes.Add(scan.Slice.SizeBytes)
	return scan.Slice, &scan.Meta, nil
}

// sliceScan is the first of the two reads of a slice.
type sliceScan struct {
	*tier.Builder
	sum       hash.Hash
	producers *producerstate.State
}

// run reads from offset from on. snapshot has the producers before that, or is empty.
func (s *sliceScan) run(l *log.Log, from int64, snapshot []byte) (err error) {
	s.sum = md5.New() //nolint:gosec // see the import
	s.producers = producerstate.NewState()
	if len(snapshot) > 0 {
		entries, err := producerstate.DecodeSnapshot(snapshot)
		if err != nil {
			return err
		}
		s.producers.AddMissing(entries)
	}
	if err := s.readBatches(&batchReader{log: l, next: from, end: stableEnd(l)}); err != nil || s.Slice.SizeBytes == 0 {
		return err
	}
	s.producers.RemoveExpired(s.Slice.UploadedMs, l.Producers().ExpirationMs())
	if s.producers.Len() > 0 {
		s.Meta.Producers = producerstate.EncodeSnapshot(s.producers.Entries())
	}
	s.Meta.Aborted, err = l.AbortedBetween(from, s.Slice.End)
	return err
}

func (s *sliceScan) readBatches(r *batchReader) error {
	for {
		batches, err := r.nextBatches()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for b := range record.Batches(batches) { // they are whole
			if err := b.Verify(); err != nil {
				return fmt.Errorf("the local batch at offset %d is damaged: %w", b.BaseOffset(), err)
			}
			if !s.Add(b) {
				return nil
			}
			s.sum.Write(b)
			if err := s.noteProducer(b); err != nil {
				return fmt.Errorf("the producer of the batch at offset %d: %w", b.BaseOffset(), err)
			}
		}
	}
}

func (s *sliceScan) noteProducer(b record.Batch) error {
	if !b.HasProducerID() {
		return nil
	}
	view, err := producerstate.BatchOf(b)
	if err != nil {
		return err
	}
	_, done, err := s.producers.Apply(view, record.OriginReplication, s.Slice.UploadedMs)
	for _, txn := range done {
		err = errors.Join(err, s.producers.CompleteTxn(txn))
	}
	s.producers.OnHighWatermark(b.NextOffset())
	return err
}

// readBytes is how much is read from a log at once.
const readBytes = 256 << 10

// batchReader reads the whole batches of a log from next to end.
type batchReader struct {
	log       *log.Log
	next, end int64
	buffer    []byte
	unread    []byte
}

// Read implements io.Reader.
func (r *batchReader) Read(p []byte) (n int, err error) {
	if len(r.unread) == 0 {
		if r.unread, err = r.nextBatches(); err != nil {
			return 0, err
		}
	}
	n = copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// nextBatches returns at least one batch, or io.EOF. They are valid until the next call.
func (r *batchReader) nextBatches() ([]byte, error) {
	if r.next >= r.end {
		return nil, io.EOF
	}
	got, err := r.log.Read(log.ReadInput{StartOffset: r.next, MaxBytes: readBytes, UpperBound: r.end, MinOneBatch: true})
	defer got.Release()
	if err != nil {
		return nil, local(err)
	}
	if got.SizeBytes == 0 {
		return nil, io.EOF
	}
	r.buffer = slices.Grow(r.buffer[:0], got.SizeBytes)[:got.SizeBytes]
	if n, err := got.Records.File.ReadAt(r.buffer, got.Records.Pos); n < len(r.buffer) {
		return nil, local(fmt.Errorf("read the log at offset %d: %v", r.next, err)) //nolint:errorlint // io.EOF must not show
	}
	whole := 0
	for b, err := range record.Batches(r.buffer) {
		if err != nil && whole > 0 { // the last one is cut short, or the next call reports it
			break
		}
		if err != nil || b.NextOffset() <= r.next || whole > 0 && b.BaseOffset() < r.next {
			return nil, local(fmt.Errorf("the local batch at offset %d is damaged", r.next))
		}
		if b.NextOffset() > r.end {
			r.end = r.next
			break
		}
		whole += len(b)
		r.next = b.NextOffset()
	}
	if whole == 0 {
		return nil, io.EOF
	}
	return r.buffer[:whole], nil
}
