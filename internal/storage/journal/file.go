package journal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/vfs"
)

// ErrNoRoom means that the file has reached its limit, or that disk space or descriptors have
// run out. What the file held is safe, and the caller may try again. Any other error of a File is
// final, as a failed fsync always is.
var ErrNoRoom = errors.New("no room in the journal")

const (
	// growBytes is the step in which a file is filled with zeros ahead of the rounds.
	growBytes = 256 << 10
	// maxFileBytes bounds what a start reads. It is half the largest log.journal.bytes.
	maxFileBytes = 512 << 20
)

// File is one journal file. The first Append creates it. Make one call at a time.
type File struct {
	fs       vfs.FS
	path     string
	maxBytes int64

	f     vfs.File
	named bool // the name is durable
	stamp [stampBytes]byte
	end   int64 // where the next round goes; 0 until the stamp is durable
	size  int64
}

// NewFile returns a File that grows to maxBytes at most.
func NewFile(fs vfs.FS, path string, maxBytes int64) *File {
	return &File{fs: fs, path: path, maxBytes: min(maxBytes, maxFileBytes)}
}

// HalfFull reports whether it is time to empty the file.
func (f *File) HalfFull() bool { return f.end > f.maxBytes/2 }

// Append makes r durable. r must not be empty.
func (f *File) Append(r *Round) error {
	if err := f.prepare(); err != nil {
		return err
	}
	b, end := r.frame, f.end+int64(len(r.frame))
	if end > f.maxBytes {
		return ErrNoRoom
	}
	seal(b, f.stamp[:])
	if end > f.size {
		b = append(b, make([]byte, min(growBytes, f.maxBytes-end))...)
	}
	if err := f.store(b); err != nil {
		return err
	}
	f.end = end
	return nil
}

func (f *File) prepare() error {
	if f.f == nil {
		created, err := f.fs.Create(f.path)
		if err != nil {
			return noRoomIfShort(err)
		}
		f.f = created
	}
	if !f.named {
		if err := f.fs.SyncDir(filepath.Dir(f.path)); vfs.IsNotOpened(err) {
			return noRoomIfShort(err)
		} else if err != nil {
			return err
		}
		f.named = true
	}
	if f.end == 0 {
		return f.Reset()
	}
	return nil
}

// Reset drops all rounds for good. The first frame lies within one sector, so a power cut
// leaves the old stamp or the new one.
func (f *File) Reset() error {
	if f.f == nil {
		return nil
	}
	f.end = 0
	rand.Read(f.stamp[:]) // never fails (crypto/rand)
	first := append(make([]byte, frameHeader), signature...)
	seal(first, f.stamp[:])
	if err := f.store(first); err != nil {
		return err
	}
	f.end = int64(len(first))
	return nil
}

func (f *File) store(b []byte) error {
	if _, err := f.f.WriteAt(b, f.end); err != nil {
		return noRoomIfShort(err)
	}
	f.size = max(f.size, f.end+int64(len(b)))
	return f.f.Sync()
}

func noRoomIfShort(err error) error {
	if vfs.IsShortage(err) {
		return fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	return err
}

// Close closes the file and keeps it.
func (f *File) Close() {
	if f.f != nil {
		_ = f.f.Close() // all that counts is fsynced
	}
}

// Read returns the entries of the file at path, oldest first. With ErrDamaged it returns
// those before the damage.
func Read(fs vfs.FS, path string) ([]Entry, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, min(size, maxFileBytes))
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, size), b); err != nil {
		return nil, err
	}
	entries, err := parse(b)
	if err != nil {
		err = fmt.Errorf("read %s: %w", path, err)
	}
	return entries, err
}
