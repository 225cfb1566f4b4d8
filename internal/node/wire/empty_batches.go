package wire

import (
	"sync"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// headerWindowBytes is how much of a file is read at once in search of headers. Small batches share a read.
	headerWindowBytes = 4096
	// maxKeptRanges limits the ranges into which empty batches may split the records of one partition.
	maxKeptRanges = 1024
)

var headerWindows = sync.Pool{New: func() any { return new([headerWindowBytes]byte) }}

// EmptyBatches says where a Range has batches without records, which compaction leaves behind.
type EmptyBatches struct {
	// Found is true if the range has an empty batch. Otherwise the other fields mean nothing.
	Found bool
	// LeadingEnd is the offset after the empty batches with which the range begins, or 0 if it begins with records.
	LeadingEnd int64
	// kept are the runs of whole batches with records.
	kept []Range
}

// FindEmptyBatches reads the headers of the batches in r. A batch that is cut short ends the search. So does one that
// is damaged or cannot be read: it is kept with all that follows, so that the consumer learns of the damage.
func FindEmptyBatches(r Range) EmptyBatches {
	var e EmptyBatches
	headers := newHeaderReader(r)
	defer headers.close()
	end := r.Pos + int64(r.Len)
	runStart := r.Pos
	pos := r.Pos
	for pos+record.HeaderSize <= end && len(e.kept) < maxKeptRanges {
		header, ok := headers.at(pos)
		if !ok {
			pos = end
			break
		}
		next := pos + int64(header.LengthBytes())
		if next > end {
			break
		}
		if next-pos == record.HeaderSize && header.Count() == 0 && header.Verify() == nil {
			e.Found = true
			e.keep(runStart, pos)
			runStart = next
			if len(e.kept) == 0 {
				e.LeadingEnd = header.NextOffset()
			}
		}
		pos = next
	}
	if e.Found {
		e.keep(runStart, pos)
	}
	return e
}

func (e *EmptyBatches) keep(from, to int64) {
	if from < to {
		e.kept = append(e.kept, Range{Pos: from, Len: int(to - from)})
	}
}

// Only reports whether all whole batches of the range are empty.
func (e *EmptyBatches) Only() bool { return e.Found && len(e.kept) == 0 }

// AppendWithoutEmpty appends the batches of r that have records, and takes over the reference to its file. If there
// are only empty batches, it appends the first one, by which the consumer moves on. e must describe r.
func (p *Payload) AppendWithoutEmpty(r Range, e *EmptyBatches) {
	if e.Only() {
		r.Len = record.HeaderSize
	}
	if len(e.kept) == 0 {
		p.AppendRange(r)
		return
	}
	file := r.File
	for _, run := range e.kept {
		run.File = file
		p.AppendRange(run)
		file = borrowedFile{r.File}
	}
}

// borrowedFile is a file whose reference belongs to another range of the same Payload.
type borrowedFile struct{ RangeFile }

// Release implements RangeFile.
func (borrowedFile) Release() {}

// headerReader reads the headers of the batches in a Range, in rising order.
type headerReader struct {
	file      RangeFile
	end       int64
	buf       *[headerWindowBytes]byte
	window    []byte
	windowPos int64
}

func newHeaderReader(r Range) headerReader {
	h := headerReader{file: r.File, end: r.Pos + int64(r.Len), buf: headerWindows.Get().(*[headerWindowBytes]byte)}
	if inMemory, ok := r.File.(interface{ Content() []byte }); ok {
		h.window = inMemory.Content()
	}
	return h
}

func (h *headerReader) close() { headerWindows.Put(h.buf) }

// at returns the header at a position of the file. ok is false if there is no sound one.
func (h *headerReader) at(pos int64) (header record.Batch, ok bool) {
	if pos+record.HeaderSize > h.windowPos+int64(len(h.window)) {
		h.window = h.buf[:min(headerWindowBytes, h.end-pos)]
		h.windowPos = pos
		if n, _ := h.file.ReadAt(h.window, pos); n < len(h.window) {
			return nil, false // sending the range meets the error again, and reports it
		}
	}
	header = record.Batch(h.window[pos-h.windowPos:][:record.HeaderSize])
	return header, header.Magic() == 2 && header.LengthBytes() >= record.HeaderSize
}
