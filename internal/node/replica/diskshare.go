package replica

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// appendAll appends the batches of a request in their order.
func (op *produceOp) appendAll(in *ProduceInput) {
	in.HoldBack = 0
	var requestBytes int64
	for i := range in.Partitions {
		requestBytes += int64(len(in.Partitions[i].Records))
	}
	for i := range in.Partitions {
		op.appendWithinShare(in, i, requestBytes)
	}
}

// appendWithinShare charges the whole request to the disk of one batch, because all of it stays in memory if that append
// hangs. It does so before any lock is taken: a change of the leader waits for an append that hangs, and all later
// appends wait for that change.
func (op *produceOp) appendWithinShare(in *ProduceInput, i int, requestBytes int64) {
	part := &in.Partitions[i]
	if p := op.awaitRoom(in, part); p != nil {
		defer p.admitsWaiter.Store(false)
	}
	if share := op.m.diskShareOf(part); share != nil {
		if err := share.Hold(requestBytes); err != nil {
			part.Err = kerrors.New(kerrors.KafkaStorageError, "%v", err)
		} else {
			defer share.Release(requestBytes)
		}
	}
	op.append(in, i)
}

// diskShareOf returns nil if the batch needs no share, or is refused for another reason.
func (m *Manager) diskShareOf(part *ProducePartition) log.DiskShare {
	if len(m.opts.Dirs) < 2 || part.Err != nil {
		return nil
	}
	p, code := m.lookup(part.TP, kerrors.UnknownTopicID)
	if code != kerrors.None {
		return nil
	}
	if v := p.view.Load(); v.log != nil && !v.isWithdrawn() {
		return v.log.Disk().Share()
	}
	return nil
}

// lookForRoom is how often an append looks whether its disk is still overrun.
const lookForRoom = 50 * time.Millisecond

// awaitRoom keeps the request, and so its connection, waiting while the disk is overrun. It holds neither a lock nor the
// share of the disk. It ends when the append would be refused anyway, or when the client is about to give up.
//
// Those who have waited append one at a time, or they would all find the same room. So the caller must clear admitsWaiter of
// the result, unless that is nil.
func (op *produceOp) awaitRoom(in *ProduceInput, part *ProducePartition) *Partition {
	p, code := op.m.lookup(part.TP, kerrors.UnknownTopicID)
	if code != kerrors.None || part.Err != nil {
		return nil
	}
	limit := max(time.Duration(in.TimeoutMs)*time.Millisecond, minDurableWait)
	for hasWaited := false; op.waitedForRoom < limit && !op.m.refusing.Load(); hasWaited = true {
		v := p.view.Load()
		switch {
		case v.log == nil:
			return nil
		case v.log.Disk().IsOverrun(false):
			if v.leading(-1) != kerrors.None {
				return nil
			}
		case !hasWaited:
			return nil
		case p.admitsWaiter.CompareAndSwap(false, true):
			return p
		}
		time.Sleep(lookForRoom)
		op.waitedForRoom += lookForRoom
	}
	return nil
}
