package log

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// This file lets the owner of a log find out whether the records that it has set aside are needed any longer.

// maxAsideBatchBytes keeps a damaged length from taking much memory. A directory with a larger batch stays.
const maxAsideBatchBytes = 16 << 20

// Strays returns the stray directories that lie beside the log, and have the name of its partition.
func (l *Log) Strays() (paths []string) {
	m := l.home.m
	m.mu.RLock()
	defer m.mu.RUnlock()
	if len(m.strays) == 0 {
		return nil
	}
	prefix := l.home.dir.Join(l.tp.String()) + "."
	for _, path := range m.strays {
		if id, ok := strings.CutPrefix(path, prefix); ok && !strings.Contains(id, ".") {
			paths = append(paths, path)
		}
	}
	return paths
}

// RemoveStrayIfCopied removes a stray directory if isCopied is true of each of its batches, and reports whether it has.
// It keeps a whole log that was taken out of service, and one whose .log files have anything but batches.
func (l *Log) RemoveStrayIfCopied(path string, isCopied func(record.Batch) (bool, error)) (bool, error) {
	d := l.home
	names, err := d.m.o.FS.List(path)
	if err != nil || slices.Contains(names, logdir.PartitionMetadataFile) {
		return false, nil // somebody may have removed it; nothing else here can be helped by another try
	}
	if copied, err := d.areFilesCopied(path, names, isCopied); !copied {
		return false, err
	}
	err = d.removeStray(path)
	return err == nil, err
}

func (d *dataDir) areFilesCopied(path string, names []string, isCopied func(record.Batch) (bool, error)) (bool, error) {
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, segment.LogSuffix) })
	for _, name := range names {
		if copied, err := d.isFileCopied(filepath.Join(path, name), isCopied); !copied {
			return false, err
		}
	}
	return len(names) > 0, nil
}

func (d *dataDir) removeStray(path string) error {
	if err := d.removePartitionDirectory(path); err != nil {
		return err
	}
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	d.m.strays = slices.DeleteFunc(slices.Clone(d.m.strays), func(other string) bool { return other == path })
	return nil
}

func (d *dataDir) isFileCopied(path string, isCopied func(record.Batch) (bool, error)) (bool, error) {
	f, err := d.m.o.FS.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	const prefixBytes = 12 // the base offset, and the length of the rest
	r := io.NewSectionReader(f, 0, size)
	var b bytes.Buffer
	for left := size; left > 0; left -= int64(b.Len()) {
		b.Reset()
		if _, err := io.CopyN(&b, r, prefixBytes); err != nil {
			return false, unlessEOF(err)
		}
		rest := int64(binary.BigEndian.Uint32(b.Bytes()[prefixBytes-4:]))
		if rest < record.HeaderSize-prefixBytes || rest > maxAsideBatchBytes {
			return false, nil
		}
		if _, err := io.CopyN(&b, r, rest); err != nil {
			return false, unlessEOF(err)
		}
		if copied, err := isCopied(b.Bytes()); !copied {
			return false, err
		}
	}
	return true, nil
}

func unlessEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
