package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// file is a sink that rotates: PATH is the newest, PATH.1 the one before, and so on. It does not
// go through vfs, whose files everybody may read and cannot be a pipe.
type file struct {
	path     string
	maxBytes int64
	maxFiles int

	f    *os.File    // nil until it could be opened
	info fs.FileInfo // of f, when it was opened
	torn bool        // the last line has no end
	// rotates is false for a pipe, a terminal or a link such as /dev/stdout, which are somebody else's.
	rotates bool
}

func openFile(o Options) (*file, error) {
	f := &file{path: o.Path, maxBytes: o.MaxBytes, maxFiles: o.MaxFiles}
	if err := f.open(); err != nil && !vfs.IsShortage(err) {
		return nil, err
	}
	return f, nil
}

// CheckPath returns the reason why Open could not write to path. It creates nothing, and does not open a pipe, whose
// reader would take the close for the end.
func CheckPath(path string) error {
	existing := path
	info, err := os.Stat(existing)
	for errors.Is(err, fs.ErrNotExist) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
		info, err = os.Stat(existing)
	}
	if err != nil {
		return err
	}
	if existing == path && info.IsDir() {
		err = syscall.EISDIR
	} else {
		err = unix.Access(existing, unix.W_OK)
	}
	if err != nil {
		return &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return nil
}

func (f *file) open() error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o750); err != nil {
		return err
	}
	// Without O_NONBLOCK, a pipe that nobody reads would hold up the start.
	opened, err := os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	if f.info, err = opened.Stat(); err != nil {
		return errors.Join(err, opened.Close())
	}
	f.f, f.torn = opened, f.info.Mode().IsRegular() && endsWithinLine(f.path, f.info.Size())
	named, err := os.Lstat(f.path)
	f.rotates = err == nil && named.Mode().IsRegular()
	return nil
}

// endsWithinLine reports whether a crash has cut the last line.
func endsWithinLine(path string, sizeBytes int64) bool {
	if sizeBytes == 0 {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return true
	}
	defer f.Close()
	var last [1]byte
	_, err = f.ReadAt(last[:], sizeBytes-1)
	return err != nil || last[0] != '\n'
}

func (f *file) close() error {
	if f.f == nil {
		return nil
	}
	opened := f.f
	f.f = nil
	return opened.Close()
}

func (f *file) append(lines []byte) (taken int, err error) {
	for taken < len(lines) && err == nil {
		var n int
		n, err = f.appendSome(lines[taken:])
		taken += n
	}
	return taken, err
}

// appendSome writes the lines that fit into the file, or rotates it if none does.
func (f *file) appendSome(lines []byte) (int, error) {
	sizeBytes, err := f.follow()
	if err != nil {
		return 0, err
	}
	if f.torn {
		if _, err := f.f.WriteString("\n"); err != nil {
			return 0, err
		}
		f.torn, sizeBytes = false, sizeBytes+1
	}
	if !f.rotates {
		n, err := f.f.Write(lines)
		f.torn = wholeLines(lines[:n]) < n
		return wholeLines(lines[:n]), err
	}
	fit := wholeLines(lines[:min(int64(len(lines)), max(0, f.maxBytes-sizeBytes))])
	switch {
	case fit == 0 && sizeBytes > 0:
		return 0, f.rotate()
	case fit == 0:
		fit = bytes.IndexByte(lines, '\n') + 1
	}
	n, err := f.f.Write(lines[:fit])
	if whole := wholeLines(lines[:n]); whole < n {
		f.torn, n = f.f.Truncate(sizeBytes+int64(whole)) != nil, whole
	}
	return n, errors.Join(err, f.f.Sync())
}

// wholeLines returns the length of text up to the end of its last line.
func wholeLines(text []byte) int { return bytes.LastIndexByte(text, '\n') + 1 }

// follow returns the size of the file. It opens a new one if somebody has moved or removed it.
func (f *file) follow() (sizeBytes int64, err error) {
	if f.f != nil {
		if info, err := os.Stat(f.path); err == nil && os.SameFile(info, f.info) {
			return info.Size(), nil
		}
		_ = f.close() // all its lines are fsynced
	}
	if err := f.open(); err != nil {
		return 0, err
	}
	return f.info.Size(), nil
}

// rotate makes room for a new file. It moves old ones only up to the first free number, so a
// rotation that failed halfway loses nothing when it is repeated.
func (f *file) rotate() error {
	name := func(n int) string {
		if n == 0 {
			return f.path
		}
		return fmt.Sprintf("%s.%d", f.path, n)
	}
	free := 1
	for ; free < f.maxFiles; free++ {
		if _, err := os.Lstat(name(free)); err != nil {
			break
		}
	}
	for n := free; n > 0; n-- {
		if err := os.Rename(name(n-1), name(n)); err != nil {
			return err
		}
	}
	return errors.Join(f.close(), f.open(), vfs.OS().SyncDir(filepath.Dir(f.path)))
}
