package dryrun

import (
	"errors"
	"io"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

const (
	// MaxChangedBytes limits the memory for all that a dry run writes.
	MaxChangedBytes = 1 << 30
	pageBytes       = 4096
)

var errOverflow = errors.New("the dry run has written more than it can keep in memory")

// content is what a file holds: the changed pages, elsewhere the first diskBytes of the original, and then zeros.
type content struct {
	sizeBytes int64
	diskBytes int64
	pages     map[int64]*[pageBytes]byte // by their number
}

// file implements vfs.File.
type file struct {
	fs       *FS
	entry    *entry
	name     string
	original vfs.File // nil for a file that the dry run has created
}

// Overflowed reports whether a write has failed at MaxChangedBytes. Errors after that say nothing about a real start.
func (f *FS) Overflowed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.overflowed
}

func (f *FS) truncate(c *content, sizeBytes int64) {
	c.sizeBytes = sizeBytes
	c.diskBytes = min(c.diskBytes, sizeBytes)
	for number, page := range c.pages {
		switch kept := sizeBytes - number*pageBytes; {
		case kept <= 0:
			delete(c.pages, number)
			f.changedBytes -= pageBytes
		case kept < pageBytes:
			clear(page[kept:])
		}
	}
}

// readOriginal fills p with what the file holds at off where no page has been changed.
func (h *file) readOriginal(p []byte, off int64) error {
	onDisk := max(0, min(int64(len(p)), h.entry.diskBytes-off))
	clear(p[onDisk:])
	if onDisk == 0 {
		return nil
	}
	_, err := h.original.ReadAt(p[:onDisk], off)
	return err
}

func (h *file) ReadAt(p []byte, off int64) (int, error) {
	h.fs.mu.Lock()
	defer h.fs.mu.Unlock()
	n := max(0, min(int64(len(p)), h.entry.sizeBytes-off))
	if err := h.readOriginal(p[:n], off); err != nil {
		return 0, err
	}
	for at := off; at < off+n; at += pageBytes - at%pageBytes {
		if page := h.entry.pages[at/pageBytes]; page != nil {
			copy(p[at-off:n], page[at%pageBytes:])
		}
	}
	if int(n) < len(p) {
		return int(n), io.EOF
	}
	return len(p), nil
}

func (h *file) WriteAt(p []byte, off int64) (written int, err error) {
	h.fs.mu.Lock()
	defer h.fs.mu.Unlock()
	for written < len(p) {
		at := off + int64(written)
		page, err := h.changedPage(at / pageBytes)
		if err != nil {
			return written, err
		}
		written += copy(page[at%pageBytes:], p[written:])
		h.entry.sizeBytes = max(h.entry.sizeBytes, off+int64(written))
	}
	return written, nil
}

// changedPage returns a page in memory, and copies it from the disk at its first change.
func (h *file) changedPage(number int64) (*[pageBytes]byte, error) {
	if page := h.entry.pages[number]; page != nil {
		return page, nil
	}
	if h.fs.changedBytes >= MaxChangedBytes {
		h.fs.overflowed = true
		return nil, errOverflow
	}
	page := new([pageBytes]byte)
	if err := h.readOriginal(page[:], number*pageBytes); err != nil {
		return nil, err
	}
	if h.entry.pages == nil {
		h.entry.pages = map[int64]*[pageBytes]byte{}
	}
	h.entry.pages[number] = page
	h.fs.changedBytes += pageBytes
	return page, nil
}

func (h *file) Truncate(sizeBytes int64) error {
	h.fs.mu.Lock()
	defer h.fs.mu.Unlock()
	h.fs.truncate(&h.entry.content, sizeBytes)
	return nil
}

func (h *file) Size() (int64, error) {
	h.fs.mu.Lock()
	defer h.fs.mu.Unlock()
	return h.entry.sizeBytes, nil
}

func (h *file) Close() error {
	if h.original == nil {
		return nil
	}
	return h.original.Close()
}

func (h *file) Sync() error              { return nil }
func (h *file) WriteOut()                {}
func (h *file) Reserve(_, _ int64) error { return errors.ErrUnsupported }
func (h *file) Unreserve() error         { return nil }
func (h *file) Fd() (uintptr, bool)      { return 0, false }
func (h *file) Name() string             { return h.name }

func (h *file) WriteRange(int64, int64) error { return nil }
