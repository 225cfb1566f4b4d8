package wire

import (
	"iter"
	"sync"
)

// RangeFile is a file that a response sends a range of. The code that makes a Range
// takes a reference to the file. Release returns that reference, once.
type RangeFile interface {
	// Fd returns the file's descriptor for sendfile. ok is false if it has none (an
	// in-memory file).
	Fd() (uintptr, bool)
	ReadAt(p []byte, off int64) (int, error)
	Release()
}

// Range is Len bytes of a file, starting at Pos.
type Range struct {
	File RangeFile
	Pos  int64
	Len  int
}

// Chunk is one piece of a Payload: a file range if Range.File is set, and otherwise
// Bytes.
type Chunk struct {
	Bytes []byte
	Range Range
}

// Payload is the body of a message as a sequence of bytes and file ranges. It passes to
// the sender, which calls Release when it is done. The zero value is an empty payload.
// It is not safe for concurrent use. Copies share the content, so release only one of
// them.
type Payload struct {
	head      []byte  // the bytes of all copied chunks
	chunks    []chunk // all chunks in order
	sizeBytes int
}

// chunk is a file range if rng has a file, borrowed if that is set, and otherwise
// head[start:end].
type chunk struct {
	start, end int
	borrowed   []byte
	rng        Range
}

// Buffers of small responses are pooled. Larger ones are left to the garbage collector,
// so that a single large Metadata response does not keep its memory forever.
const (
	headStartBytes = 1 << 10
	headKeepBytes  = 64 << 10
)

var headPool = sync.Pool{New: func() any { b := make([]byte, 0, headStartBytes); return &b }}

// AppendBytes appends a copy of b.
func (p *Payload) AppendBytes(b []byte) {
	p.grow(func(dst []byte) []byte { return append(dst, b...) })
}

// grow calls f to append bytes to the payload.
func (p *Payload) grow(f func(dst []byte) []byte) {
	if p.head == nil {
		p.head = *headPool.Get().(*[]byte)
	}
	start := len(p.head)
	p.head = f(p.head)
	p.sizeBytes += len(p.head) - start
	p.noteHead(start)
}

// BorrowBytes appends b without copying it. b must not change until Release.
func (p *Payload) BorrowBytes(b []byte) {
	if len(b) == 0 {
		return
	}
	p.sizeBytes += len(b)
	p.chunks = append(p.chunks, chunk{borrowed: b})
}

// AppendRange appends a file range. The payload takes over the reference to the file,
// and releases it at once if the range is empty.
func (p *Payload) AppendRange(r Range) {
	if r.Len <= 0 {
		if r.File != nil {
			r.File.Release()
		}
		return
	}
	p.sizeBytes += r.Len
	p.chunks = append(p.chunks, chunk{rng: r})
}

// AppendPayload moves the content of q to the end of p and leaves q empty.
func (p *Payload) AppendPayload(q *Payload) {
	for _, c := range q.chunks {
		switch {
		case c.rng.File != nil:
			p.AppendRange(c.rng)
		case c.borrowed != nil:
			p.BorrowBytes(c.borrowed)
		default:
			p.AppendBytes(q.head[c.start:c.end])
		}
	}
	q.chunks = nil // p owns their files now
	q.Release()
}

// SizeBytes returns the number of bytes that the payload takes on the wire.
func (p *Payload) SizeBytes() int { return p.sizeBytes }

// Chunks returns the pieces in order. They are valid until Release.
func (p *Payload) Chunks() iter.Seq[Chunk] {
	return func(yield func(Chunk) bool) {
		for _, c := range p.chunks {
			out := Chunk{Bytes: c.borrowed, Range: c.rng}
			if c.rng.File == nil && c.borrowed == nil {
				out.Bytes = p.head[c.start:c.end:c.end]
			}
			if !yield(out) {
				return
			}
		}
	}
}

// Release releases the files and empties the payload. It may be called again.
func (p *Payload) Release() {
	for _, c := range p.chunks {
		if c.rng.File != nil {
			c.rng.File.Release()
		}
	}
	if p.head != nil && cap(p.head) <= headKeepBytes {
		b := p.head[:0]
		headPool.Put(&b)
	}
	*p = Payload{}
}

// noteHead records the bytes that head has gained since start. It extends the last
// chunk if they follow it directly.
func (p *Payload) noteHead(start int) {
	end := len(p.head)
	if end == start {
		return
	}
	if n := len(p.chunks); n > 0 {
		last := &p.chunks[n-1]
		if last.rng.File == nil && last.borrowed == nil && last.end == start {
			last.end = end
			return
		}
	}
	p.chunks = append(p.chunks, chunk{start: start, end: end})
}
