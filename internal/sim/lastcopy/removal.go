package lastcopy

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Record is a write at an offset.
type Record struct {
	Offset int64
	ID     uint32
}

// Removal is what one operation is about to take from the segments of a partition.
type Removal struct {
	Partition types.TopicPartition

	disk vfs.FS
	// Each file in paths keeps only its first keptBytes.
	paths     []string
	keptBytes int64
}

// RemovalBy returns false for an operation that takes nothing from a segment.
func RemovalBy(op errfs.Op, disk vfs.FS) (Removal, bool) {
	r := Removal{disk: disk}
	switch op.Kind {
	case errfs.Create, errfs.Remove:
		r.paths = []string{op.Path}
	case errfs.Truncate:
		r.paths = []string{op.Path}
		r.keptBytes = op.Offset
	case errfs.RemoveAll:
		r.paths = append(pathsIn(disk, op.Path), op.Path)
	case errfs.Rename:
		r.paths = []string{op.NewPath}
		for _, path := range append(pathsIn(disk, op.Path), op.Path) {
			if roleOf(op.NewPath+strings.TrimPrefix(path, op.Path)) == noCopy {
				r.paths = append(r.paths, path)
			}
		}
	}
	r.paths = slices.DeleteFunc(r.paths, func(path string) bool { return !r.shortens(path) })
	if len(r.paths) == 0 {
		return Removal{}, false
	}
	r.Partition, _, _ = inventory.ParseDirectoryName(filepath.Base(filepath.Dir(r.paths[0]))) // roleOf has parsed it
	return r, true
}

func (r Removal) shortens(path string) bool {
	if roleOf(path) != keptCopy {
		return false
	}
	info, err := r.disk.Stat(path)
	return err == nil && info.Size() > r.keptBytes
}

// LastCopies returns the records that must stay, and that no disk has after the removal, in the order of their offsets.
func (r Removal) LastCopies(p Partition, otherDisks []vfs.FS) []Record {
	var gone []Record
	for _, path := range r.paths {
		gone = append(gone, recordsIn(contentsOf(r.disk, path), p.Start, p.End)...)
	}
	owed := p.owed()
	gone = slices.DeleteFunc(gone, func(record Record) bool { return !owed[record] })
	slices.SortFunc(gone, func(a, b Record) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, disk := range append([]vfs.FS{r.disk}, otherDisks...) {
		gone = r.lackedBy(disk, gone)
	}
	return gone
}

// lackedBy returns those of the sorted records that a disk lacks after the removal.
func (r Removal) lackedBy(disk vfs.FS, records []Record) []Record {
	if len(records) == 0 {
		return nil
	}
	for _, path := range copiesOf(disk, r.Partition) {
		data := contentsOf(disk, path)
		if disk == r.disk && slices.Contains(r.paths, path) {
			data = data[:r.keptBytes]
		}
		found := recordsIn(data, records[0].Offset, records[len(records)-1].Offset+1)
		records = slices.DeleteFunc(records, func(record Record) bool { return slices.Contains(found, record) })
		if len(records) == 0 {
			return nil
		}
	}
	return records
}
