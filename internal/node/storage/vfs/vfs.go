package vfs

import (
	"io"
	"io/fs"
)

// File is an open file. Every read and write names its position; there is no cursor.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes all written bytes and the size durable (fdatasync). Never retry it after
	// an error: the kernel may have dropped the data, and the next fsync would succeed
	// anyway. Package scheduler explains this.
	Sync() error
	// WriteOut starts writing dirty pages to disk and does not wait for them. It is a hint:
	// files that are fsynced together then share commits of the file system's journal. It
	// blocks while the disk's queue is full.
	WriteOut()
	// WriteRange writes the dirty pages of the bytes from..to to the disk, and waits for them. They are durable only
	// after a Sync, which then has little to do. An error is one that Sync no longer reports, and is as final.
	WriteRange(from, to int64) error
	// Truncate sets the size in bytes.
	Truncate(sizeBytes int64) error
	// Reserve allocates disk space for the bytes from..to, which may lie after the end of
	// the file. Writing there is then cheaper to fsync. Size and content do not change.
	// If the file system cannot reserve, the error is errors.ErrUnsupported.
	Reserve(from, to int64) error
	// Unreserve frees all space reserved after the end of the file. It truncates the file
	// to the size that it reads first, so nobody may write to the file meanwhile.
	Unreserve() error
	// Size returns the size in bytes.
	Size() (int64, error)
	// Fd returns the descriptor for sendfile, or false if there is none. It is valid
	// until Close, so keep a reference to the file while you use it. See also Timed.
	Fd() (uintptr, bool)
	// Name returns the path the file was opened with.
	Name() string
}

// FS is a file system. Paths are absolute or relative to the process.
type FS interface {
	// Create creates or truncates a file and opens it for reading and writing.
	Create(name string) (File, error)
	// OpenReadWrite opens a file for reading and writing. With create it creates a
	// missing file.
	OpenReadWrite(name string, create bool) (File, error)
	// Open opens a file for reading.
	Open(name string) (File, error)
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes a directory with everything in it.
	RemoveAll(name string) error
	// Rename renames a file or directory. It replaces newname if that exists.
	Rename(oldname, newname string) error
	// MkdirAll creates a directory and its missing parents.
	MkdirAll(dir string) error
	// List returns the names in a directory, sorted.
	List(dir string) ([]string, error)
	// Stat returns information about a file or directory.
	Stat(name string) (fs.FileInfo, error)
	// SyncDir fsyncs a directory, which makes the names in it durable.
	SyncDir(dir string) error
	// Lock locks a file exclusively until the result is closed or the process ends. If it
	// is locked already, Lock fails at once.
	Lock(name string) (io.Closer, error)
	// Usage returns the total and usable bytes of the file system under dir.
	Usage(dir string) (totalBytes, usableBytes int64, err error)
}
