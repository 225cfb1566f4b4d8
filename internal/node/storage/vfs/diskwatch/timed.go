package diskwatch

import (
	"io"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// timedFS times every call in a watched directory. Any call can be the one that hangs: on a frozen file system the first
// write does, and no fsync ever begins. Neither timedFS nor timedFile embeds what it wraps, so the compiler finds a
// method that was forgotten.
type timedFS struct {
	inner  vfs.FS
	diskOf func(path string) *Disk
}

// ticket is a call that has begun.
type ticket struct {
	lane  *lane
	index int
}

func (t ticket) end() { t.lane.end(t.index) }

func (f timedFS) begin(c call) ticket {
	l := f.diskOf(c.path).nextLane()
	return ticket{l, l.begin(c)}
}

func (f timedFS) open(c call, open func(name string) (vfs.File, error)) (vfs.File, error) {
	t := f.begin(c)
	defer t.end()
	file, err := open(c.path)
	if err != nil || t.lane == nil {
		return file, err
	}
	return &timedFile{inner: file, lane: t.lane, writes: &f.diskOf(c.path).writes, path: c.path}, nil
}

func (f timedFS) Create(name string) (vfs.File, error) {
	return f.open(call{what: "the creation", path: name}, f.inner.Create)
}

func (f timedFS) OpenReadWrite(name string, create bool) (vfs.File, error) {
	return f.open(call{what: "an open", path: name}, func(name string) (vfs.File, error) { return f.inner.OpenReadWrite(name, create) })
}

func (f timedFS) Open(name string) (vfs.File, error) {
	return f.open(call{what: "an open", path: name}, f.inner.Open)
}

func (f timedFS) Remove(name string) error {
	defer f.begin(call{what: "the removal", path: name, frees: true}).end()
	return f.inner.Remove(name)
}

func (f timedFS) RemoveAll(name string) error {
	defer f.begin(call{what: "the removal", path: name, frees: true}).end()
	return f.inner.RemoveAll(name)
}

func (f timedFS) Rename(oldname, newname string) error {
	defer f.begin(call{what: "the renaming", path: oldname}).end()
	return f.inner.Rename(oldname, newname)
}

func (f timedFS) MkdirAll(dir string) error {
	defer f.begin(call{what: "the creation", path: dir}).end()
	return f.inner.MkdirAll(dir)
}

func (f timedFS) List(dir string) ([]string, error) {
	defer f.begin(call{what: "a listing", path: dir}).end()
	return f.inner.List(dir)
}

func (f timedFS) Stat(name string) (fs.FileInfo, error) {
	defer f.begin(call{what: "a stat", path: name}).end()
	return f.inner.Stat(name)
}

func (f timedFS) SyncDir(dir string) error {
	defer f.begin(call{what: "an fsync", path: dir}).end()
	return f.inner.SyncDir(dir)
}

func (f timedFS) Lock(name string) (io.Closer, error) {
	defer f.begin(call{what: "the locking", path: name}).end()
	return f.inner.Lock(name)
}

func (f timedFS) Usage(dir string) (totalBytes, usableBytes int64, err error) {
	defer f.begin(call{what: "a statfs", path: dir}).end()
	return f.inner.Usage(dir)
}

// timedFile is an open file in a watched directory.
type timedFile struct {
	inner vfs.File
	lane  *lane
	path  string

	writes *writes
	// lastWrite is the time that the last write took, or 0 if an fsync has begun since. An fsync without a write says
	// nothing about the disk, and one after a direct write only a part.
	lastWrite atomic.Int64
}

// BeginCall implements vfs.Timed.
func (f *timedFile) BeginCall(what string) int { return f.lane.begin(call{what: what, path: f.path}) }

// EndCall implements vfs.Timed.
func (f *timedFile) EndCall(index int) { f.lane.end(index) }

func (f *timedFile) beginFreeing(what string) int {
	return f.lane.begin(call{what: what, path: f.path, frees: true})
}

func (f *timedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.EndCall(f.BeginCall("a read"))
	return f.inner.ReadAt(p, off)
}

func (f *timedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.EndCall(f.BeginCall("a write"))
	began := time.Now()
	n, err := f.inner.WriteAt(p, off)
	f.lastWrite.Store(max(1, int64(time.Since(began))))
	return n, err
}

func (f *timedFile) WriteOut() {
	defer f.EndCall(f.BeginCall("a writeback"))
	f.inner.WriteOut()
}

func (f *timedFile) WriteRange(from, to int64) error {
	defer f.EndCall(f.BeginCall("a writeback"))
	defer f.writes.noteStep()
	return f.inner.WriteRange(from, to)
}

func (f *timedFile) Sync() error {
	defer f.EndCall(f.BeginCall("an fsync"))
	if lastWrite := time.Duration(f.lastWrite.Swap(0)); lastWrite > 0 {
		defer f.writes.noteFsync(time.Now().Add(-lastWrite))
	}
	return f.inner.Sync()
}

func (f *timedFile) Reserve(from, to int64) error {
	defer f.EndCall(f.BeginCall("an fallocate"))
	return f.inner.Reserve(from, to)
}

func (f *timedFile) Size() (int64, error) {
	defer f.EndCall(f.BeginCall("a stat"))
	return f.inner.Size()
}

func (f *timedFile) Truncate(sizeBytes int64) error {
	defer f.EndCall(f.beginFreeing("a truncation"))
	return f.inner.Truncate(sizeBytes)
}

// Unreserve frees only a few MiB.
func (f *timedFile) Unreserve() error {
	defer f.EndCall(f.BeginCall("a truncation"))
	return f.inner.Unreserve()
}

// Close frees the space of a file that was removed.
func (f *timedFile) Close() error {
	defer f.EndCall(f.beginFreeing("the closing"))
	return f.inner.Close()
}

func (f *timedFile) Fd() (uintptr, bool) { return f.inner.Fd() }
func (f *timedFile) Name() string        { return f.inner.Name() }
