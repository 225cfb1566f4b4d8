package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// TempSuffix is the suffix of the temporary file that WriteFile renames at the end. Such
// a file found at the start is left over and may be removed.
const TempSuffix = ".tmp"

// ErrCorrupt means that the content of a file does not follow its format. The error text
// has the file and the reason.
var ErrCorrupt = errors.New("corrupt file")

// MaxFileBytes is the largest checkpoint that we read: about a million entries.
const MaxFileBytes = 64 << 20

// WriteFile replaces the content of path atomically: a power cut leaves either the old or
// the new content. It writes a temporary file, fsyncs it, renames it, and fsyncs the
// directory. On error the old content is still there.
func WriteFile(fs vfs.FS, path string, data []byte) error {
	return writeFile(fs, path, data, true)
}

// WriteFileNoSync replaces the content of path without an fsync. A power cut may leave
// the old content, the new, or a damaged file. So the format needs a checksum, and the
// caller must be able to do without the file.
func WriteFileNoSync(fs vfs.FS, path string, data []byte) error {
	return writeFile(fs, path, data, false)
}

func writeFile(fs vfs.FS, path string, data []byte, sync bool) error {
	tmp := path + TempSuffix
	if err := fill(fs, tmp, data, sync); err != nil {
		dropTemp(fs, tmp)
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := fs.Rename(tmp, path); err != nil {
		dropTemp(fs, tmp)
		return fmt.Errorf("write %s: %w", path, err)
	}
	if !sync {
		return nil
	}
	if err := fs.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("write %s: sync its directory: %w", path, err)
	}
	return nil
}

func fill(fs vfs.FS, name string, data []byte, sync bool) error {
	f, err := fs.Create(name)
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(data, 0); err != nil {
		return errors.Join(err, f.Close())
	}
	if sync {
		if err := f.Sync(); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return f.Close()
}

// dropTemp removes a temporary file after an error. If that fails too, the next write
// overwrites the file.
func dropTemp(fs vfs.FS, tmp string) { _ = fs.Remove(tmp) }

// ReadFile returns the content of path, or ErrCorrupt if it is larger than limitBytes. A
// missing file is fs.ErrNotExist.
func ReadFile(fsys vfs.FS, path string, limitBytes int64) (_ []byte, err error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limitBytes {
		return nil, fmt.Errorf("%s: %d bytes, more than the %d that such a file can have: %w", path, size, limitBytes, ErrCorrupt)
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return b[:n], nil
}
