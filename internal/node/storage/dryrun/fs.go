package dryrun

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// FS implements vfs.FS.
type FS struct {
	mu           sync.Mutex
	root         *entry
	changedBytes int64
	overflowed   bool
	inUse        []string
}

// entry is a file or a directory. It is read from the disk when it is first looked up.
type entry struct {
	// diskPath is where the original is, also after a rename. It is empty for an entry that the dry run has created.
	diskPath string
	mode     fs.FileMode
	modTime  time.Time
	// children are the names in a directory that have been looked up or changed. A removed name has nil.
	children map[string]*entry
	locked   bool
	content
}

// New returns a view of the disks without changes.
func New() *FS {
	return &FS{root: &entry{diskPath: "/", mode: fs.ModeDir | 0o755, children: map[string]*entry{}}}
}

func newDirectory() *entry {
	return &entry{mode: fs.ModeDir | 0o755, modTime: time.Now(), children: map[string]*entry{}}
}

// child returns the entry with a name in the directory e.
func (e *entry) child(name string) (*entry, error) {
	if !e.mode.IsDir() {
		return nil, syscall.ENOTDIR
	}
	known, isKnown := e.children[name]
	if known != nil {
		return known, nil
	}
	if isKnown || e.diskPath == "" {
		return nil, syscall.ENOENT
	}
	path := filepath.Join(e.diskPath, name)
	info, err := os.Stat(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	found := &entry{diskPath: path, mode: info.Mode(), modTime: info.ModTime()}
	found.sizeBytes = info.Size()
	found.diskBytes = info.Size()
	if info.IsDir() {
		found.children = map[string]*entry{}
	}
	e.children[name] = found
	return found, nil
}

// names lists the directory e.
func (e *entry) names() (names []string, err error) {
	if !e.mode.IsDir() {
		return nil, syscall.ENOTDIR
	}
	if e.diskPath != "" {
		if names, err = vfs.OS().List(e.diskPath); err != nil {
			return nil, errors.Unwrap(err)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		_, isKnown := e.children[name]
		return isKnown
	})
	for name, child := range e.children {
		if child != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// checkWritable returns the error with which the disk would refuse to change e.
func (e *entry) checkWritable() error {
	if e.diskPath == "" {
		return nil
	}
	return unix.Access(e.diskPath, unix.W_OK)
}

func split(path string) ([]string, error) {
	abs, err := filepath.Abs(path)
	return strings.FieldsFunc(abs, func(r rune) bool { return r == filepath.Separator }), err
}

func (f *FS) find(path string) (*entry, error) {
	names, err := split(path)
	e := f.root
	for i := 0; i < len(names) && err == nil; i++ {
		e, err = e.child(names[i])
	}
	return e, err
}

// writableParent returns the directory in which the last name of path may be created or removed, and that name.
func (f *FS) writableParent(path string) (dir *entry, name string, err error) {
	if path, err = filepath.Abs(path); err != nil {
		return nil, "", err
	}
	if dir, err = f.find(filepath.Dir(path)); err != nil {
		return nil, "", err
	}
	if !dir.mode.IsDir() {
		return nil, "", syscall.ENOTDIR
	}
	return dir, filepath.Base(path), dir.checkWritable()
}

// do runs an operation under the lock, and gives its error the form that package os would.
func (f *FS) do(op, path string, run func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := run(); err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}

// findForWriting returns a file that may be changed. With create, it adds a missing one.
func (f *FS) findForWriting(path string, create bool) (*entry, error) {
	e, err := f.find(path)
	switch {
	case err == nil && e.mode.IsDir():
		return nil, syscall.EISDIR
	case err == nil:
		return e, e.checkWritable()
	case !create || !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	dir, name, err := f.writableParent(path)
	if err != nil {
		return nil, err
	}
	dir.children[name] = &entry{mode: 0o644, modTime: time.Now()}
	return dir.children[name], nil
}

func (f *FS) open(name string, find func() (*entry, error)) (opened vfs.File, err error) {
	err = f.do("open", name, func() error {
		e, err := find()
		if err != nil {
			return err
		}
		h := &file{fs: f, entry: e, name: name}
		if e.diskPath != "" {
			if h.original, err = vfs.OS().Open(e.diskPath); err != nil {
				return errors.Unwrap(err)
			}
		}
		opened = h
		return nil
	})
	return opened, err
}

// Create implements vfs.FS.
func (f *FS) Create(name string) (vfs.File, error) {
	return f.open(name, func() (*entry, error) {
		e, err := f.findForWriting(name, true)
		if err == nil {
			f.truncate(&e.content, 0)
		}
		return e, err
	})
}

// OpenReadWrite implements vfs.FS.
func (f *FS) OpenReadWrite(name string, create bool) (vfs.File, error) {
	return f.open(name, func() (*entry, error) { return f.findForWriting(name, create) })
}

// Open implements vfs.FS.
func (f *FS) Open(name string) (vfs.File, error) {
	return f.open(name, func() (*entry, error) { return f.find(name) })
}

// Remove implements vfs.FS.
func (f *FS) Remove(name string) error {
	return f.do("remove", name, func() error {
		e, err := f.find(name)
		if err != nil {
			return err
		}
		if names, _ := e.names(); len(names) > 0 { // a file has none
			return syscall.ENOTEMPTY
		}
		return f.unlink(name)
	})
}

// RemoveAll implements vfs.FS.
func (f *FS) RemoveAll(name string) error {
	return f.do("remove", name, func() error {
		if _, err := f.find(name); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return f.unlink(name)
	})
}

func (f *FS) unlink(path string) error {
	dir, name, err := f.writableParent(path)
	if err == nil {
		dir.children[name] = nil
	}
	return err
}

// Rename implements vfs.FS.
func (f *FS) Rename(oldname, newname string) error {
	return f.do("rename", oldname, func() error {
		moved, err := f.find(oldname)
		if err != nil {
			return err
		}
		dir, name, err := f.writableParent(newname)
		if err != nil {
			return err
		}
		if replaced, err := dir.child(name); err == nil && replaced.mode.IsDir() {
			return syscall.EEXIST // as os.Rename answers
		}
		if err := f.unlink(oldname); err != nil {
			return err
		}
		dir.children[name] = moved
		return nil
	})
}

// MkdirAll implements vfs.FS.
func (f *FS) MkdirAll(dir string) error {
	return f.do("mkdir", dir, func() error {
		names, err := split(dir)
		if err != nil {
			return err
		}
		e := f.root
		for _, name := range names {
			next, err := e.child(name)
			if errors.Is(err, fs.ErrNotExist) {
				if err = e.checkWritable(); err == nil {
					next = newDirectory()
					e.children[name] = next
				}
			}
			if err != nil {
				return err
			}
			e = next
		}
		if !e.mode.IsDir() {
			return syscall.ENOTDIR
		}
		return nil
	})
}

// List implements vfs.FS.
func (f *FS) List(dir string) (names []string, err error) {
	err = f.do("open", dir, func() error {
		e, err := f.find(dir)
		if err == nil {
			names, err = e.names()
		}
		return err
	})
	return names, err
}

// Stat implements vfs.FS.
func (f *FS) Stat(name string) (info fs.FileInfo, err error) {
	err = f.do("stat", name, func() error {
		e, err := f.find(name)
		if err == nil {
			info = fileInfo{name: filepath.Base(name), sizeBytes: e.sizeBytes, mode: e.mode, modTime: e.modTime}
		}
		return err
	})
	return info, err
}

// SyncDir implements vfs.FS.
func (f *FS) SyncDir(dir string) error {
	_, err := f.Stat(dir)
	return err
}

// Lock implements vfs.FS. It succeeds although another process has the lock on the disk; InUse tells of that.
func (f *FS) Lock(name string) (lock io.Closer, err error) {
	err = f.do("lock", name, func() error {
		e, err := f.findForWriting(name, true)
		if err != nil {
			return err
		}
		if e.locked {
			return vfs.ErrLocked
		}
		if e.diskPath != "" && lockedByAnother(e.diskPath) && !slices.Contains(f.inUse, filepath.Dir(name)) {
			f.inUse = append(f.inUse, filepath.Dir(name))
		}
		e.locked = true
		lock = heldLock{f, e}
		return nil
	})
	return lock, err
}

type heldLock struct {
	fs    *FS
	entry *entry
}

func (l heldLock) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	l.entry.locked = false
	return nil
}

// lockedByAnother only asks. Taking the lock, however briefly, could make a real start fail.
func lockedByAnother(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	return unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// InUse returns the directories in which Lock has found the lock of a running process. Their files may change at any
// moment.
func (f *FS) InUse() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.inUse)
}

// Usage implements vfs.FS. A directory that exists only in the dry run is on the disk of its parent.
func (f *FS) Usage(dir string) (totalBytes, usableBytes int64, err error) {
	for {
		totalBytes, usableBytes, err = vfs.OS().Usage(dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return totalBytes, usableBytes, err
		}
		dir = filepath.Dir(dir)
	}
}

type fileInfo struct {
	name      string
	sizeBytes int64
	mode      fs.FileMode
	modTime   time.Time
}

func (i fileInfo) Name() string       { return i.name }
func (i fileInfo) Size() int64        { return i.sizeBytes }
func (i fileInfo) Mode() fs.FileMode  { return i.mode }
func (i fileInfo) ModTime() time.Time { return i.modTime }
func (i fileInfo) IsDir() bool        { return i.mode.IsDir() }
func (i fileInfo) Sys() any           { return nil }
