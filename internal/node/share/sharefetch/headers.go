package sharefetch

import (
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// windowBytes is how much is read at once in search of headers. Small batches share a read.
	windowBytes = 4096
	// maxHeaders bounds one read of the log.
	maxHeaders = 2000
)

var windows = sync.Pool{New: func() any { return new([windowBytes]byte) }}

// stretch is whole batches that follow each other in one file.
type stretch struct {
	file    *sharedFile
	batches []sharepartition.Batch
	// places has the position of each batch, and of the end of the last.
	places []int64
}

// sharedFile lets several ranges use one reference to a file.
type sharedFile struct {
	wire.RangeFile
	refs atomic.Int32
}

// Release implements wire.RangeFile.
func (f *sharedFile) Release() {
	if f.refs.Add(-1) == 0 {
		f.RangeFile.Release()
	}
}

// scan reads the headers in r until it has seen so many offsets from from on that can be delivered. It takes
// over the file of r; release that of the result, also after an error.
func scan(r wire.Range, aborted []wire.AbortedTransaction, from, offsets int64) (stretch, error) {
	s := stretch{file: &sharedFile{RangeFile: r.File}, places: []int64{r.Pos}}
	s.file.refs.Store(1)
	buf := windows.Get().(*[windowBytes]byte)
	defer windows.Put(buf)
	filter := wire.NewAbortFilter(aborted)
	var window []byte // begins at pos
	for pos, end := r.Pos, r.Pos+int64(r.Len); offsets > 0 && len(s.batches) < maxHeaders && pos+record.HeaderSize <= end; {
		if len(window) < record.HeaderSize {
			window = buf[:min(windowBytes, end-pos)]
			if n, err := r.File.ReadAt(window, pos); n < len(window) {
				return s, kerrors.Wrap(kerrors.KafkaStorageError, err, "read the header of a batch")
			}
		}
		head := record.Batch(window)
		size := int64(head.LengthBytes())
		if size < record.HeaderSize || head.Magic() != 2 || head.LastOffsetDelta() < 0 || head.LastOffset() < from {
			return s, kerrors.New(kerrors.CorruptMessage, "the batch that follows offset %d is damaged", from-1)
		}
		if pos += size; pos > end {
			break
		}
		b := sharepartition.Batch{First: head.BaseOffset(), Last: head.LastOffset(), Skip: filter.Drops(head) || head.Count() == 0}
		if b.Skip {
			if err := verify(r.File, pos-size, size); err != nil {
				return s, err
			}
		}
		if !b.Skip {
			offsets -= b.Last - max(from, b.First) + 1
		}
		s.batches, s.places, from = append(s.batches, b), append(s.places, pos), b.Last+1
		window = window[min(size, int64(len(window))):]
	}
	return s, nil
}

// verify checks a batch that is finished without a delivery, on the word of its header. A worker checks the others.
func verify(f wire.RangeFile, pos, size int64) error {
	b := make(record.Batch, size)
	if n, err := f.ReadAt(b, pos); n < len(b) {
		return kerrors.Wrap(kerrors.KafkaStorageError, err, "read a batch")
	}
	if err := b.Verify(); err != nil {
		return kerrors.Wrap(kerrors.CorruptMessage, err, "the batch at offset %d is damaged", b.BaseOffset())
	}
	return nil
}

// appendTo adds the batches with these indexes to p, neighbours as one range.
func (s *stretch) appendTo(p *wire.Payload, indexes []int) {
	for len(indexes) > 0 {
		n := 1
		for n < len(indexes) && indexes[n] == indexes[0]+n {
			n++
		}
		s.file.refs.Add(1)
		pos := s.places[indexes[0]]
		p.AppendRange(wire.Range{File: s.file, Pos: pos, Len: int(s.places[indexes[0]+n] - pos)})
		indexes = indexes[n:]
	}
}
