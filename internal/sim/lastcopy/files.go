package lastcopy

import (
	"encoding/binary"
	"path/filepath"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// role is a row of the table in the package's comment.
type role int

const (
	noCopy role = iota
	spareCopy
	keptCopy
)

// roleOf is for a file in the directory of a partition.
func roleOf(path string) role {
	_, ofDirectory, err := inventory.ParseDirectoryName(filepath.Base(filepath.Dir(path)))
	switch {
	case err != nil, !strings.Contains(filepath.Base(path), segment.LogSuffix):
		return noCopy
	case ofDirectory == inventory.DeleteSuffix, strings.HasSuffix(path, segment.LogSuffix+segment.DeletedSuffix):
		return noCopy
	case ofDirectory == inventory.FutureSuffix, !strings.HasSuffix(path, segment.LogSuffix):
		return spareCopy
	}
	return keptCopy
}

// pathsIn returns nothing for a file, and for a directory that is not there.
func pathsIn(disk vfs.FS, dir string) []string {
	paths, _ := disk.List(dir)
	for i, name := range paths {
		paths[i] = filepath.Join(dir, name)
	}
	return paths
}

// copiesOf returns the files that may have records of a partition. The data directories lie in the root of the disk.
func copiesOf(disk vfs.FS, tp types.TopicPartition) []string {
	var segments, journals []string
	for _, dataDir := range pathsIn(disk, "/") {
		for _, path := range pathsIn(disk, dataDir) {
			name := filepath.Base(path)
			if strings.HasPrefix(name, "journal.") {
				journals = append(journals, path)
			}
			if name != tp.String() && !strings.HasPrefix(name, tp.String()+".") {
				continue
			}
			for _, file := range pathsIn(disk, path) {
				if roleOf(file) != noCopy {
					segments = append(segments, file)
				}
			}
		}
	}
	return append(segments, journals...)
}

// contentsOf returns what can be read of a file.
func contentsOf(disk vfs.FS, path string) []byte {
	file, err := disk.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	sizeBytes, _ := file.Size()
	data := make([]byte, sizeBytes)
	readBytes, _ := file.ReadAt(data, 0)
	return data[:readBytes]
}

// A batch has the byte magic at magicAt.
const (
	magicAt = 16
	magic   = 2
)

// recordsIn returns the readable records of the batches that have offsets in [from, end). It searches behind damage.
func recordsIn(data []byte, from, end int64) (records []Record) {
	for len(data) >= record.HeaderSize {
		batch := soundBatch(data)
		data = data[max(1, len(batch)):]
		if batch == nil || batch.LastOffset() < from || batch.BaseOffset() >= end {
			continue
		}
		for r, err := range batch.Records(record.DefaultDecompressLimitBytes) {
			if err == nil && len(r.Headers) > 0 && len(r.Headers[0].Value) == 4 {
				records = append(records, Record{Offset: r.Offset, ID: binary.BigEndian.Uint32(r.Headers[0].Value)})
			}
		}
	}
	return records
}

// soundBatch returns the batch with which data begins, or nil.
func soundBatch(data []byte) record.Batch {
	if data[magicAt] != magic {
		return nil
	}
	batch, err := record.Parse(data)
	if err != nil || batch.Verify() != nil {
		return nil
	}
	return batch
}
