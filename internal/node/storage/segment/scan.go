package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// errNotBatch means that the bytes at a position are no batch header, or that the batch
// goes beyond the limit.
var errNotBatch = errors.New("no batch")

const (
	walkBytes = 4096      // read size when only headers are needed
	scanBytes = 256 << 10 // read size when whole batches are needed
)

var walkBuffers = sync.Pool{New: func() any { return new([walkBytes]byte) }}

// walker reads one batch header after the other. Several small batches share a read, and
// large ones are skipped.
type walker struct {
	r     io.ReaderAt
	limit int64 // do not read beyond this position
	buf   *[walkBytes]byte
	at    int64 // file position of buf[0]
	have  int
}

func newWalker(r io.ReaderAt, limit int64) *walker {
	return &walker{r: r, limit: limit, buf: walkBuffers.Get().(*[walkBytes]byte)}
}

func (w *walker) close() { walkBuffers.Put(w.buf) }

// header returns the header of the batch at pos. It is valid until the next call. A batch
// that goes beyond the limit is errNotBatch.
func (w *walker) header(pos int64) (record.Batch, error) {
	if pos < 0 || pos+record.HeaderSize > w.limit {
		return nil, fmt.Errorf("%w: %d bytes are left", errNotBatch, max(0, w.limit-pos))
	}
	if pos < w.at || pos+record.HeaderSize > w.at+int64(w.have) {
		n := int(min(walkBytes, w.limit-pos))
		if err := readFull(w.r, w.buf[:n], pos); err != nil {
			return nil, err
		}
		w.at, w.have = pos, n
	}
	b := record.Batch(w.buf[pos-w.at : pos-w.at+record.HeaderSize])
	if err := saneHeader(b, w.limit-pos); err != nil {
		return nil, err
	}
	return b, nil
}

// saneHeader checks a header as far as possible without the records.
func saneHeader(b record.Batch, room int64) error {
	n := int64(b.LengthBytes())
	switch {
	case b.Magic() != 2:
		return fmt.Errorf("%w: magic %d", errNotBatch, b.Magic())
	case n < record.HeaderSize || n > room:
		return fmt.Errorf("%w: length %d with %d bytes left", errNotBatch, n, room)
	case b.BaseOffset() < 0 || b.LastOffsetDelta() < 0:
		return fmt.Errorf("%w: offsets %d+%d", errNotBatch, b.BaseOffset(), b.LastOffsetDelta())
	}
	return nil
}

// readFull reads all of b at a position. If the file ends before that, it returns
// errNotBatch.
func readFull(r io.ReaderAt, b []byte, pos int64) error {
	n, err := r.ReadAt(b, pos)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: the file ends early", errNotBatch)
	}
	return err
}

// FileEnd returns the offset after the last batch of a .log file, whatever the file's
// name, or base if there is no batch. It stops at the first bytes that are not a batch.
func FileEnd(fsys vfs.FS, path string, base int64) (next int64, err error) {
	f, err := fsys.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	w := newWalker(f, size)
	defer w.close()
	next = base
	for pos := int64(0); pos < size; {
		b, err := w.header(pos)
		if errors.Is(err, errNotBatch) {
			break
		}
		if err != nil {
			return 0, err
		}
		next = b.NextOffset()
		pos += int64(b.LengthBytes())
	}
	return next, nil
}

// Verified describes the intact batches with which a file begins.
type Verified struct {
	// Next is the offset after them, and LastEpoch the leader epoch of the last one.
	Next      int64
	LastEpoch int32
	// IsWhole is set if the file has nothing else.
	IsWhole bool
}

// VerifyFile is like FileEnd, and also stops at a batch that fails its CRC or is out of order.
func VerifyFile(fsys vfs.FS, path string, base int64) (v Verified, err error) {
	f, err := fsys.Open(path)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return v, err
	}
	v = Verified{Next: base, LastEpoch: record.NoLeaderEpoch}
	c := &scanner{r: f, limit: size}
	for pos := int64(0); pos < size; {
		b, err := c.batch(pos)
		if err != nil && !errors.Is(err, errNotBatch) {
			return v, err
		}
		if err != nil || b.Verify() != nil || b.BaseOffset() < v.Next {
			return v, nil
		}
		v.Next, v.LastEpoch = b.NextOffset(), b.PartitionLeaderEpoch()
		pos += int64(len(b))
	}
	v.IsWhole = true
	return v, nil
}

// scanner reads one whole batch after the other.
type scanner struct {
	r     io.ReaderAt
	limit int64
	// readBytes is the size of a read, if it is to be less than scanBytes.
	readBytes int
	buf       []byte
	at        int64
	have      int
}

// batch returns the whole batch at pos. It is valid until the next call. The header has
// been checked, the CRC has not.
func (c *scanner) batch(pos int64) (record.Batch, error) {
	head, err := c.bytes(pos, record.HeaderSize)
	if err != nil {
		return nil, err
	}
	if err := saneHeader(record.Batch(head), c.limit-pos); err != nil {
		return nil, err
	}
	b, err := c.bytes(pos, record.Batch(head).LengthBytes())
	return record.Batch(b), err
}

func (c *scanner) bytes(pos int64, n int) ([]byte, error) {
	if pos+int64(n) > c.limit {
		return nil, fmt.Errorf("%w: %d bytes are left", errNotBatch, max(0, c.limit-pos))
	}
	if pos < c.at || pos+int64(n) > c.at+int64(c.have) {
		want := int(min(int64(max(n, cmp.Or(c.readBytes, scanBytes))), c.limit-pos))
		if cap(c.buf) < want {
			c.buf = make([]byte, want)
		}
		c.buf = c.buf[:want]
		c.have = 0
		if err := readFull(c.r, c.buf, pos); err != nil {
			return nil, err
		}
		c.at, c.have = pos, want
	}
	return c.buf[pos-c.at : pos-c.at+int64(n)], nil
}
