package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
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

// checkDurableEnd refuses a log that has lost something, and gives the store its mark.
func (n *Node) checkDurableEnd(s *store) error {
	path := filepath.Join(n.dir, durableEndFile)
	data, err := checkpoint.ReadFile(n.fs, path, maxSmallFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		if s.EndOffset() > 0 {
			return n.damaged("has no file %s. If Apache Kafka wrote it, run \"tidemark cluster adopt\" and nothing else (docs/moving.md). Otherwise files are missing", durableEndFile)
		}
		err = writeDurableEnd(n.fs, n.dir, 0)
	}
	if err != nil {
		return errorf("%w", err)
	}
	had := decodeDurableEnd(data)
	if s.EndOffset() < had {
		return n.damaged("is whole up to offset %d only, and it was fsynced up to offset %d", s.EndOffset(), had)
	}
	f, err := n.fs.OpenReadWrite(path, false)
	if err != nil {
		return errorf("%w", err)
	}
	s.mark = &durableMark{f, had}
	s.mark.raise(s.EndOffset())
	return f.Sync() // the last process may have been killed in the middle of lower
}

// openMarks creates durableEndFile and committedEndFile for a voter that has been alone so far. The writer calls
// it before it appends the batch that adds a second voter.
func (n *Node) openMarks() error {
	path, s := filepath.Join(n.dir, durableEndFile), n.meta.store
	if s.mark == nil { // this may be a second attempt
		end := n.durableEnd.Load()
		if err := writeDurableEnd(n.fs, n.dir, end); err != nil {
			return err
		}
		f, err := n.fs.OpenReadWrite(path, false)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.mark = &durableMark{f, end}
		s.mu.Unlock()
	}
	return n.keepCommittedEnd(0)
}

// ErrDamaged means that a voter has lost data that the others rely on.
var ErrDamaged = errors.New("this controller must not vote, or metadata that was confirmed could be lost")

func (n *Node) damaged(format string, args ...any) error {
	return errorf("the metadata log in %s %s: %w. Move that directory away, run \"tidemark cluster join --replace\" and start the node; "+
		"it then copies the metadata from the others (docs/voters.md)",
		n.dir, fmt.Sprintf(format, args...), ErrDamaged)
}
