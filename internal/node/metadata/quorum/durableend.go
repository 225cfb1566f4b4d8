package quorum

import (
	"encoding/binary"
	"hash/crc32"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// durableEndFile holds an offset up to which a voter's log was fsynced.
const durableEndFile = "durable-end"

const durableEndBytes = 12 // the offset and its CRC

// durableMark tells a torn tail from lost data. Both look the same in the log. But a voter
// that has lost what it had acknowledged must not vote again: it could help to elect a leader
// that lacks a committed batch.
//
// The file is overwritten after each fsync of the log and is not fsynced itself, so it costs
// almost nothing. After a power cut it may be some seconds old. It is never too high, because
// it is lowered durably before the log is truncated.
//
// A controller keeps one from the moment when it is not the only voter, and for ever: with the end of its log,
// it could lose the batch that says so. The methods do nothing on nil.
type durableMark struct {
	file   vfs.File
	offset int64
}

func encodeDurableEnd(offset int64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, durableEndBytes), uint64(offset))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func writeDurableEnd(fsys vfs.FS, dir string, offset int64) error {
	return checkpoint.WriteFile(fsys, filepath.Join(dir, durableEndFile), encodeDurableEnd(offset))
}

// decodeDurableEnd returns 0 for a torn file, which proves nothing.
func decodeDurableEnd(b []byte) int64 {
	if len(b) != durableEndBytes || crc32.Checksum(b[:8], castagnoli) != binary.BigEndian.Uint32(b[8:]) {
		return 0
	}
	return int64(binary.BigEndian.Uint64(b))
}

// raise notes that the log is durable up to offset.
func (m *durableMark) raise(offset int64) {
	if m != nil && offset > m.offset {
		m.offset = offset
		_, _ = m.file.WriteAt(encodeDurableEnd(offset), 0) // an older offset is still true
	}
}

// lower must succeed before the log is truncated to offset.
func (m *durableMark) lower(offset int64) error {
	if m == nil || offset >= m.offset {
		return nil
	}
	if _, err := m.file.WriteAt(encodeDurableEnd(offset), 0); err != nil {
		return err
	}
	m.offset = offset
	return final(m.file.Sync())
}

func (m *durableMark) close() {
	if m != nil {
		_ = m.file.Close() // see raise
	}
}

// openDurableEnd gives the store its mark.
func (n *Node) openDurableEnd(s *store, found offsetFile) error {
	path := filepath.Join(n.dir, durableEndFile)
	if !found.exists {
		if err := writeDurableEnd(n.fs, n.dir, 0); err != nil {
			return errorf("%w", err)
		}
	}
	f, err := n.fs.OpenReadWrite(path, false)
	if err != nil {
		return errorf("%w", err)
	}
	s.mark = &durableMark{f, found.offset}
	s.mark.raise(s.EndOffset())
	return f.Sync() // the last process may have been killed in the middle of lower
}

// createDurableEnd creates durableEndFile for a voter that has been alone so far. The writer calls
// it before it appends the batch that adds a second voter.
func (n *Node) createDurableEnd() error {
	end := n.durableEnd.Load()
	if err := writeDurableEnd(n.fs, n.dir, end); err != nil {
		return err
	}
	f, err := n.fs.OpenReadWrite(filepath.Join(n.dir, durableEndFile), false)
	if err != nil {
		return err
	}
	s := n.meta.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mark = &durableMark{f, end}
	return nil
}
