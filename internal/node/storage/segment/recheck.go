package segment

import (
	"errors"
	"io"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// This file looks for damage in bytes that reads trust. To find some changes only what Damaged and Verify say.
// Reads go on as before until RefuseDamage.

// checkPlace is the boundary of a batch, which holds until the segment is truncated.
type checkPlace struct {
	verifiedSpan
	truncations int64
}

func (s *Segment) firstPlace() checkPlace {
	return checkPlace{verifiedSpan{next: s.base}, s.unverified.truncations.Load()}
}

// extent returns the size of the segment, and an offset at or below which its batches end.
func (s *Segment) extent() (sizeBytes, end int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	sizeBytes = s.Size()
	if sizeBytes <= s.unverified.bytes.Load() {
		return sizeBytes, s.unverified.end.Load()
	}
	return sizeBytes, s.next
}

// check moves at over the intact batches that begin before position to.
func (s *Segment) check(r io.ReaderAt, at *checkPlace, to int64) error {
	sizeBytes, end := s.extent()
	buf := verifyBuffers.Get().(*[scanBytes]byte)
	defer verifyBuffers.Put(buf)
	c := &scanner{r: r, limit: sizeBytes, buf: buf[:], readBytes: walkBytes}
	for at.to < min(to, sizeBytes) {
		if err := s.verifyNext(c, &at.verifiedSpan, end); err != nil {
			return err
		}
	}
	return nil
}

// confirm is check through the segment's own file. Only a batch that is wrong in two reads counts as damaged.
func (s *Segment) confirm(at *checkPlace, to int64) error {
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	if s.check(h, at, to) == nil {
		return nil
	}
	err = s.check(h, at, to)
	if s.isTruncatedSince(at) {
		return nil
	}
	if errors.Is(err, errNotBatch) {
		s.unverified.found.Store(new(*at))
	}
	return s.corrupt(at.to, err)
}

func (s *Segment) isTruncatedSince(at *checkPlace) bool {
	return at.truncations != s.unverified.truncations.Load()
}

// confirmFound returns ErrCorrupt if the damage that a check has found is still there.
func (s *Segment) confirmFound() error {
	found := s.unverified.found.Load()
	if found == nil {
		return nil
	}
	return s.confirm(new(*found), found.to+1)
}

// Recheck verifies what a read of sizeBytes at offset returns. The error is ErrCorrupt if the segment is damaged.
func (s *Segment) Recheck(offset, sizeBytes int64) error {
	if err := s.confirmFound(); err != nil {
		return err
	}
	at := s.firstPlace()
	p, ok, err := s.find(offset)
	switch {
	case errors.Is(err, ErrCorrupt): // a header on the way
		return s.confirm(&at, s.Size())
	case err != nil:
		return err
	case p.hasPassed: // see verifyPassed
		at.verifiedSpan = verifiedSpan{from: p.passed.pos, to: p.passed.pos, next: p.passed.offset}
	case ok:
		at.verifiedSpan = verifiedSpan{from: p.pos, to: p.pos, next: offset}
	}
	return s.confirm(&at, max(p.pos, at.to)+max(sizeBytes, 1))
}

// RefuseDamage has reads verify all batches anew, as after a start. It reports whether that is news.
func (s *Segment) RefuseDamage() bool {
	v := &s.unverified
	if v.refuses.Swap(true) {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.Size() > v.bytes.Load() {
		s.VerifyReads(s.next)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.done = nil
	return true
}

// Scrub reads a sealed segment in steps. It loads no index, and keeps no file open between two steps.
type Scrub struct {
	s    *Segment
	at   checkPlace
	disk blockReader
}

// NewScrub begins at the first batch.
func NewScrub(s *Segment) *Scrub { return &Scrub{s: s, at: s.firstPlace()} }

// IsDone reports whether nothing is left to read.
func (c *Scrub) IsDone() bool {
	return c.at.to >= c.s.Size() || c.s.deleted.Load() || c.s.isTruncatedSince(&c.at)
}

// Step verifies about sizeBytes, and returns how many were intact. The error is ErrCorrupt if a batch is damaged.
func (c *Scrub) Step(sizeBytes int64) (intactBytes int64, err error) {
	from := c.at.to
	if c.readDisk(from+sizeBytes) != nil { // the name may be that of another file by now
		c.disk.block = nil
		err = c.s.confirm(&c.at, from+sizeBytes)
	}
	return c.at.to - from, err
}

func (c *Scrub) readDisk(to int64) error {
	f, err := c.s.cache.FS().Open(c.s.LogPath())
	if err != nil {
		return err
	}
	defer f.Close()
	_ = vfs.SetDirect(f, true) // a file system that cannot do it reads through the page cache
	c.disk.file = f
	return c.s.check(&c.disk, &c.at, to)
}

// blockReader reads a file in aligned blocks, as reads that bypass the page cache must.
type blockReader struct {
	file io.ReaderAt
	// block has the bytes from position pos on.
	block []byte
	pos   int64
}

// ReadAt implements io.ReaderAt.
func (r *blockReader) ReadAt(p []byte, pos int64) (n int, err error) {
	for n < len(p) {
		if err := r.load(pos); err != nil {
			return n, err
		}
		copied := copy(p[n:], r.block[pos-r.pos:])
		n += copied
		pos += int64(copied)
	}
	return n, nil
}

// load makes sure that the block has the byte at pos.
func (r *blockReader) load(pos int64) error {
	const alignment = 4096
	if r.pos <= pos && pos < r.pos+int64(len(r.block)) {
		return nil
	}
	if r.block == nil {
		r.block = vfs.Aligned(scanBytes, alignment)
	}
	r.pos = pos - pos%alignment
	n, err := r.file.ReadAt(r.block[:scanBytes], r.pos)
	r.block = r.block[:max(n, 0)]
	if pos < r.pos+int64(n) {
		return nil
	}
	return err
}
