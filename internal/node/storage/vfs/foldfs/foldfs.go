package foldfs

import (
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Wrap returns a file system on which a path leads to the existing entry of inner, however that is spelled.
func Wrap(inner vfs.FS) vfs.FS { return folding{inner} }

type folding struct{ inner vfs.FS }

// stored returns a path with each existing element spelled as inner has it.
func (f folding) stored(path string) string {
	path = filepath.Clean(path)
	if _, err := f.inner.Stat(path); err == nil || filepath.Dir(path) == path {
		return path
	}
	dir, base := f.stored(filepath.Dir(path)), filepath.Base(path)
	names, _ := f.inner.List(dir) // the operation itself reports a missing directory
	for _, name := range names {
		if strings.EqualFold(name, base) {
			return filepath.Join(dir, name)
		}
	}
	return filepath.Join(dir, base)
}

func (f folding) Create(name string) (vfs.File, error)  { return f.inner.Create(f.stored(name)) }
func (f folding) Open(name string) (vfs.File, error)    { return f.inner.Open(f.stored(name)) }
func (f folding) Remove(name string) error              { return f.inner.Remove(f.stored(name)) }
func (f folding) RemoveAll(name string) error           { return f.inner.RemoveAll(f.stored(name)) }
func (f folding) MkdirAll(dir string) error             { return f.inner.MkdirAll(f.stored(dir)) }
func (f folding) List(dir string) ([]string, error)     { return f.inner.List(f.stored(dir)) }
func (f folding) Stat(name string) (fs.FileInfo, error) { return f.inner.Stat(f.stored(name)) }
func (f folding) SyncDir(dir string) error              { return f.inner.SyncDir(f.stored(dir)) }
func (f folding) Lock(name string) (io.Closer, error)   { return f.inner.Lock(f.stored(name)) }

func (f folding) OpenReadWrite(name string, create bool) (vfs.File, error) {
	return f.inner.OpenReadWrite(f.stored(name), create)
}

func (f folding) Rename(oldname, newname string) error {
	return f.inner.Rename(f.stored(oldname), f.stored(newname))
}

func (f folding) Usage(dir string) (totalBytes, usableBytes int64, err error) {
	return f.inner.Usage(f.stored(dir))
}
