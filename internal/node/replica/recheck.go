package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// A follower or a consumer that gets a batch with a wrong CRC cannot say so. Most fetch the same offset again, and
// librdkafka goes on at an offset that it takes from the damaged batch. So a broker then verifies its last answer to that
// reader. If the reader had another reason, that has cost one read.
const (
	// The first check follows firstRecheckAt answers in a row, and the others come recheckEvery answers apart.
	firstRecheckAt, recheckEvery = 3, 64
	// maxRepeaters is how many readers a partition remembers.
	maxRepeaters = 32
	// maxSuspicions is how many checks may wait. They share recheckBytesPerSecond.
	maxSuspicions         = 64
	recheckBytesPerSecond = 8 << 20
	// minCheckBytes is what a smaller read counts as, because a volume also limits the number of operations.
	minCheckBytes = 256 << 10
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

// note reports whether it is time for a check.
func (r *repeats) note(reader uint64, offset, sizeBytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	fresh := repeater{reader: reader, offset: offset, sizeBytes: sizeBytes, answers: 1}
	i := r.indexOf(reader)
	switch {
	case i >= 0 && r.list[i].offset == offset:
		r.list[i].answers++
		return r.list[i].answers%recheckEvery == firstRecheckAt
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

func (p *Partition) suspect(offset, sizeBytes int64) {
	select {
	case p.m.menders.suspicions <- suspicion{p, offset, sizeBytes}:
	default:
	}
}

func (ms *menders) recheckSuspicions(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-ms.suspicions:
			s.p.recheck(s.offset, s.sizeBytes)
			_ = wait.Sleep(ctx, timeToRead(s.sizeBytes, recheckBytesPerSecond)) // the loop ends with ctx
		}
	}
}

func timeToRead(sizeBytes, bytesPerSecond int64) time.Duration {
	return time.Duration(max(sizeBytes, minCheckBytes)) * time.Second / time.Duration(bytesPerSecond)
}

// recheck verifies what a read at offset returns.
func (p *Partition) recheck(offset, sizeBytes int64) {
	v := p.view.Load()
	if v.check() != kerrors.None || offset < v.log.LocalStartOffset() || offset >= v.log.LogEndOffset() {
		return
	}
	seg, _ := log.SegmentAt(v.log, offset)
	wasKnown := seg.Damaged()
	err := seg.Recheck(offset, sizeBytes)
	if errors.Is(err, segment.ErrCorrupt) && !(wasKnown && v.Solo) {
		p.foundDamage(v.log, seg, err)
	}
}

// foundDamage has a segment mended. In an only replica it is just reported: a gap would stop consumers, uploads and
// moves, and bring no record back.
func (p *Partition) foundDamage(l *log.Log, seg *segment.Segment, found error) {
	if !p.view.Load().Solo {
		log.MendDamage(l, seg, found)
		return
	}
	p.logger().Error("the only replica of a partition has a damaged batch; stop the broker and put the file back, "+
		"or give the batch up with \"tidemark cluster accept-loss\"", "error", found)
}
