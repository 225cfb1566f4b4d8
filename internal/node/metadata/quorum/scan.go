package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// filePosition is a byte in the segment that has the base offset segment.
type filePosition struct {
	segment int64
	byte    int64
}

func (p filePosition) before(other filePosition) bool {
	return p.segment < other.segment || p.segment == other.segment && p.byte < other.byte
}

func segmentPath(dir string, base int64) string {
	return filepath.Join(dir, segment.FileName(base, segment.LogSuffix))
}

// scanSegment calls visit with each batch of a segment whose checksum is right, also behind damage. It only reads
// the file, and returns its size. The batch is valid until visit returns.
func scanSegment(fsys vfs.FS, dir string, base int64, visit func(record.Batch, filePosition) error) (size int64, err error) {
	f, err := fsys.Open(segmentPath(dir, base))
	if err != nil {
		return 0, errorf("%w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if size, err = f.Size(); err != nil {
		return 0, errorf("%w", err)
	}
	reader := batchReader{file: f, size: size}
	for pos := int64(0); pos+record.HeaderSize <= size; {
		b, err := reader.batchAt(pos)
		if err != nil {
			return 0, errorf("read %s: %w", f.Name(), err)
		}
		if b == nil { // nothing says where the next batch begins, so every byte is tried
			pos++
			continue
		}
		if err := visit(b, filePosition{base, pos}); err != nil {
			return 0, err
		}
		pos += int64(len(b))
	}
	return size, nil
}

// batchReader reads a file from front to back, in pieces of scanBytes.
type batchReader struct {
	file     vfs.File
	size     int64
	buffer   []byte
	bufferAt int64
}

// batchAt returns nil if no whole batch begins at pos.
func (r *batchReader) batchAt(pos int64) (record.Batch, error) {
	head, err := r.read(pos, record.HeaderSize)
	if err != nil {
		return nil, err
	}
	header := record.Batch(head)
	length := int64(binary.BigEndian.Uint32(head[8:])) + record.LogOverhead
	// The metadata log is never compacted, so each offset of a batch has its record.
	plausible := header.Magic() == 2 && header.Count() > 0 && header.Count()-1 == header.LastOffsetDelta()
	if !plausible || length < record.HeaderSize || length > min(maxSnapshotBatchBytes, r.size-pos) {
		return nil, nil
	}
	data, err := r.read(pos, length)
	if err != nil {
		return nil, err
	}
	if whole := record.Batch(data).Verify() == nil; !whole {
		return nil, nil
	}
	return data, nil
}

func (r *batchReader) read(pos, length int64) ([]byte, error) {
	if pos+length > r.bufferAt+int64(len(r.buffer)) {
		want := min(max(length, scanBytes), r.size-pos)
		if int64(cap(r.buffer)) < want {
			r.buffer = make([]byte, want)
		}
		r.buffer, r.bufferAt = r.buffer[:want], pos
		if _, err := r.file.ReadAt(r.buffer, pos); err != nil {
			return nil, err
		}
	}
	return r.buffer[pos-r.bufferAt:][:length], nil
}

// startsEpoch reports whether a batch has a LeaderChange record, which only the first batch of an epoch has.
func startsEpoch(control []recordschema.ControlRecord) bool {
	if len(control) == 0 {
		return false
	}
	_, ok := control[0].(*recordschema.LeaderChangeMessage)
	return ok
}

var noOpFrame = recordschema.AppendFrame(nil, &recordschema.NoOpRecord{})

// isIdle reports whether a batch changes no metadata: it only begins an epoch, or is a NoOpRecord without fields.
// A cluster writes such batches all the time, and nothing is lost with them.
func isIdle(b record.Batch) bool {
	if b.Count() != 1 {
		return false
	}
	if b.IsControl() {
		control, err := controlRecords(b)
		return err == nil && startsEpoch(control)
	}
	if len(b) > record.HeaderSize+recordOverheadBytes+len(noOpFrame) {
		return false
	}
	for rec, err := range b.Records(MaxBatchBytes) {
		return err == nil && bytes.Equal(rec.Value, noOpFrame)
	}
	return false
}
