package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Files is one directory. It may have other files too. Calls may come from several goroutines.
type Files interface {
	List() ([]string, error)
	Size(name string) (int64, error)
	Open(name string) (io.ReadCloser, error)
	// Append creates a missing file, and never a directory. With durable, it fsyncs.
	Append(name string, data []byte, durable bool) error
	Remove(name string) error
}

// Dir is a directory of the operating system.
type Dir string

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// List implements Files.
func (d Dir) List() (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, err
}

// Size implements Files.
func (d Dir) Size(name string) (int64, error) {
	info, err := os.Stat(d.path(name))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Open implements Files.
func (d Dir) Open(name string) (io.ReadCloser, error) { return os.Open(d.path(name)) }

// Append implements Files.
func (d Dir) Append(name string, data []byte, durable bool) error {
	f, err := os.OpenFile(d.path(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil && durable {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// Remove implements Files.
func (d Dir) Remove(name string) error { return os.Remove(d.path(name)) }
