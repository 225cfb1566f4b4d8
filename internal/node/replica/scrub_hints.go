package replica

import (
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// A follower or a consumer that gets a batch with a wrong CRC cannot report it. Most fetch the same offset again, and
// librdkafka continues at an offset that it takes from the damaged batch. Either pattern is a hint that tells the scrub
// where to read next. If the reader had another reason, the hint costs one read.
const (
	// The first hint follows firstHintAt identical responses in a row, and later ones come hintEvery responses apart.
	firstHintAt, hintEvery = 3, 64
	// maxRepeaters is how many readers a partition remembers.
	maxRepeaters = 32
	// maxSuspicions is how many hints may wait for the scrubber of one data directory.
	maxSuspicions = 64
)

// repeats counts how often each reader of a partition has got the same records.
type repeats struct {
	mu      sync.Mutex // a leaf
	list    []repeater
	evictAt int
}

type repeater struct {
	// reader is the number of a consumer's connection, or the complement of a follower's id.
	reader            uint64
	offset, sizeBytes int64
	answers           int
}

// note reports whether it is time for a hint.
func (r *repeats) note(reader uint64, offset, sizeBytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	fresh := repeater{reader: reader, offset: offset, sizeBytes: sizeBytes, answers: 1}
	i := r.indexOf(reader)
	switch {
	case i >= 0 && r.list[i].offset == offset:
		r.list[i].answers++
		return r.list[i].answers%hintEvery == firstHintAt
	case i >= 0:
		r.list[i] = fresh
	case len(r.list) < maxRepeaters:
		r.list = append(r.list, fresh)
	default:
		r.list[r.evictAt] = fresh
		r.evictAt = (r.evictAt + 1) % maxRepeaters
	}
	return false
}

func (r *repeats) indexOf(reader uint64) int {
	return slices.IndexFunc(r.list, func(known repeater) bool { return known.reader == reader })
}

// take forgets a reader, and returns its last answer.
func (r *repeats) take(reader uint64) (last repeater, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.indexOf(reader)
	if i < 0 {
		return last, false
	}
	last = r.list[i]
	r.list = slices.Delete(r.list, i, i+1)
	return last, true
}

func (in *FetchInput) reader() uint64 {
	if in.fromFollower() {
		return ^uint64(in.ReplicaID)
	}
	return in.Client.Conn
}

// suspicion is an answer that a reader does not get past.
type suspicion struct {
	p                 *Partition
	offset, sizeBytes int64
}

// noteRead takes the outcome of a read for a fetch.
func (p *Partition) noteRead(in *FetchInput, offset int64, sizeBytes int, err error) {
	if in.waited || sizeBytes == 0 && kerrors.CodeOf(err) != kerrors.CorruptMessage {
		return
	}
	if p.repeats.note(in.reader(), offset, int64(sizeBytes)) {
		p.suspect(offset, int64(sizeBytes))
	}
}

// noteWrongPosition is for a fetch at a position that the log does not have.
func (p *Partition) noteWrongPosition(in *FetchInput) {
	if last, ok := p.repeats.take(in.reader()); ok {
		p.suspect(last.offset, last.sizeBytes)
	}
}

// suspect passes a hint to the scrubber of the partition's data directory. A full queue drops it, because a reader that
// is stuck repeats its fetch.
func (p *Partition) suspect(offset, sizeBytes int64) {
	v := p.view.Load()
	if v.check() != kerrors.None {
		return
	}
	select {
	case p.m.scrubHints[v.log.Dir()] <- suspicion{p, offset, sizeBytes}:
	default:
	}
}
