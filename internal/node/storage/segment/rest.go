package segment

import (
	"fmt"
	"io"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Rest is the end of a .log that recovery cannot keep, because it begins with damage or
// follows some.
type Rest struct {
	seg      *Segment
	r        io.ReaderAt
	from, to int64
	next     int64 // offset at which the part before it ends
}

// WithRest calls use with the whole .log as a Rest.
func (s *Segment) WithRest(use func(Rest) error) error {
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	return use(Rest{seg: s, r: h, to: s.Size(), next: s.base})
}

// BaseOffset returns the base offset of the segment.
func (r Rest) BaseOffset() int64 { return r.seg.base }

// searchFactor limits Search: it checks at most so many times the size of the rest.
const searchFactor = 8

// Search calls fn with each batch in the rest whose checksum is right, and with its position.
// Behind damage nothing says where a batch begins, so it tries every position. Records may
// look like headers; if too many do, Search gives up and returns false.
func (r Rest) Search(fn func(b record.Batch, pos int64)) (complete bool, err error) {
	c := &scanner{r: r.r, limit: r.to}
	budget := searchFactor * (r.to - r.from)
	for pos := r.from; pos+record.HeaderSize <= r.to; pos++ {
		head, err := c.bytes(pos, record.HeaderSize)
		if err != nil {
			return false, err
		}
		if !r.mayBegin(head, pos) {
			continue
		}
		if budget -= int64(record.Batch(head).LengthBytes()); budget < 0 {
			return false, nil
		}
		b, err := c.batch(pos)
		if err != nil {
			return false, err
		}
		if b.Verify() == nil {
			fn(b, pos)
			pos += int64(len(b)) - 1
		}
	}
	return true, nil
}

// mayBegin reports whether head can be the header of a batch of this segment. The checksum
// does not cover the base offset, so in the first batch that may be what is damaged.
func (r Rest) mayBegin(head record.Batch, pos int64) bool {
	if head.Magic() != 2 || pos > r.from && (head.BaseOffset() < r.next || !r.seg.Fits(head.BaseOffset())) {
		return false
	}
	n := int64(head.LengthBytes())
	return n >= record.HeaderSize && n <= r.to-pos && saneHeader(head, n) == nil
}

// Save copies the rest into two fsynced files: the bytes before position whole to damagedPath,
// and the others to path. A file that would be empty is left out.
func (r Rest) Save(fsys vfs.FS, whole int64, damagedPath, path string) error {
	whole = min(max(whole, r.from), r.to)
	if err := SaveFile(fsys, damagedPath, io.NewSectionReader(r.r, r.from, whole-r.from)); err != nil {
		return err
	}
	return SaveFile(fsys, path, io.NewSectionReader(r.r, whole, r.to-whole))
}

// SaveFile writes data to a new file and fsyncs it, unless data is empty.
func SaveFile(fsys vfs.FS, path string, data *io.SectionReader) error {
	if data.Size() == 0 {
		return nil
	}
	f, err := fsys.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(io.NewOffsetWriter(f, 0), data); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return f.Sync()
}
