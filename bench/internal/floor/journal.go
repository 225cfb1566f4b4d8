package floor

import (
	"errors"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/testkit/platform"
)

const (
	// journalBytes are overwritten in a circle, so that no write allocates a block.
	journalBytes = 64 << 20
	blockBytes   = 4096
	// maxGroupBytes is far above what the benchmark's producers keep in flight.
	maxGroupBytes = 8 << 20
)

var errOverrun = errors.New("more than 8 MiB are waiting for the journal")

// Journal makes requests durable with group commits.
type Journal struct {
	writeDurably func(blocks []byte, pos int64) error

	mu   sync.Mutex
	next *group // collects requests until a writer takes it; nil if there are none
	// idleWriters may still start. Each has one write in flight.
	idleWriters int
	pos         int64
	buffers     [][]byte
}

// group is the requests that share one write.
type group struct {
	bytes []byte
	done  chan struct{}
	err   error // read it after done is closed
}

// OpenJournal creates a journal and fills it with zeros. The file stays open until the process ends.
func OpenJournal(path string, writesInFlight int) (*Journal, error) {
	f, err := platform.OpenDirect(path)
	if err != nil {
		return nil, err
	}
	j := &Journal{idleWriters: writesInFlight}
	j.writeDurably = func(blocks []byte, pos int64) error {
		if _, err := f.WriteAt(blocks, pos); err != nil {
			return err
		}
		return platform.Fdatasync(f)
	}
	zeros := vfs.Aligned(maxGroupBytes, blockBytes)
	for pos := int64(0); pos < journalBytes; pos += maxGroupBytes {
		if err := j.writeDurably(zeros, pos); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return j, nil
}

// add copies a request into the next group. Call commit afterwards.
func (j *Journal) add(request []byte) (*group, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.next == nil {
		j.next = &group{bytes: j.takeBuffer(), done: make(chan struct{})}
	}
	if len(j.next.bytes)+len(request) > maxGroupBytes {
		return nil, errOverrun
	}
	j.next.bytes = append(j.next.bytes, request...)
	return j.next, nil
}

func (j *Journal) takeBuffer() []byte {
	last := len(j.buffers) - 1
	if last < 0 {
		return vfs.Aligned(maxGroupBytes, blockBytes)[:0]
	}
	buffer := j.buffers[last]
	j.buffers = j.buffers[:last]
	return buffer
}

// commit starts writing the next group. If all writers are busy, the first to finish takes it.
func (j *Journal) commit() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.next != nil && j.idleWriters > 0 {
		j.idleWriters--
		go j.writeGroups()
	}
}

func (j *Journal) writeGroups() {
	var written []byte
	for {
		g, pos := j.takeGroup(written)
		if g == nil {
			return
		}
		g.err = j.writeDurably(g.bytes, pos)
		written = g.bytes
		close(g.done)
	}
}

// takeGroup recycles the buffer of the last write, and returns the next group, padded to whole blocks. Without one, the
// writer counts as idle.
func (j *Journal) takeGroup(written []byte) (g *group, pos int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if written != nil {
		j.buffers = append(j.buffers, written[:0])
	}
	if g, j.next = j.next, nil; g == nil {
		j.idleWriters++
		return nil, 0
	}
	g.bytes = g.bytes[:(len(g.bytes)+blockBytes-1)/blockBytes*blockBytes]
	if j.pos+int64(len(g.bytes)) > journalBytes {
		j.pos = 0
	}
	pos = j.pos
	j.pos += int64(len(g.bytes))
	return g, pos
}
