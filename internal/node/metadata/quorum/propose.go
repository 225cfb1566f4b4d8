package quorum

import (
	"context"
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// NextOffset returns the base offset and the epoch that the next proposal would get. It
// returns ErrNotLeader unless this node leads.
func (n *Node) NextOffset() (offset int64, epoch int32, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.leadingLocked(); err != nil {
		return 0, 0, err
	}
	return n.nextOffset, n.epoch, nil
}

func (n *Node) leadingLocked() error {
	if n.failed != nil {
		return n.failed
	}
	if !n.leading {
		return ErrNotLeader
	}
	return nil
}

// Propose appends records to the leader's log and returns the offset of the first one;
// record i gets base+i. It does not wait for the commit: the records are committed when a
// listener receives them, and lost if the leadership ends before that. If atomic is set,
// all records go into one batch, or Propose returns ErrTooLarge. Otherwise they are split
// into as many batches as needed. records must not be empty.
func (n *Node) Propose(records []recordschema.MetadataRecord, atomic bool) (baseOffset int64, err error) {
	return n.propose(-1, records, atomic)
}

// ProposeAt is like Propose, for records computed for one particular base offset (a
// broker epoch, for example, is an offset). It returns ErrOffsetMoved if offset is no
// longer the next one.
func (n *Node) ProposeAt(offset int64, records []recordschema.MetadataRecord) error {
	_, err := n.propose(offset, records, false)
	return err
}

// propose encodes the records without mu, which raft needs for its heartbeats meanwhile. So another
// proposal may take their offset. Unless the caller has named one, they are encoded again then.
func (n *Node) propose(offset int64, records []recordschema.MetadataRecord, atomic bool) (int64, error) {
	if len(records) == 0 {
		return 0, errorf("no records to propose")
	}
	for {
		base, epoch, err := n.NextOffset()
		if err != nil {
			return 0, err
		}
		if offset >= 0 && offset != base {
			return 0, ErrOffsetMoved
		}
		batches, err := encodeRecords(records, base, epoch, n.opts.NowMs(), atomic)
		if err != nil {
			return 0, err
		}
		switch err := n.proposeEncoded(base, epoch, batches, len(records)); {
		case err == nil:
			return base, nil
		case !errors.Is(err, ErrOffsetMoved):
			return 0, err
		}
	}
}

// proposeEncoded returns ErrOffsetMoved if the batches were made for another place in the log than the next.
func (n *Node) proposeEncoded(base int64, epoch int32, batches []encoded, records int) error {
	ents := make([]*raftpb.Entry, len(batches))
	for i, b := range batches {
		ents[i] = &raftpb.Entry{Data: b.batch}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch err := n.leadingLocked(); {
	case err != nil:
		return err
	case epoch != n.epoch:
		return ErrNotLeader
	case base != n.nextOffset:
		return ErrOffsetMoved
	}
	return n.proposeLocked(ents, records)
}

// proposeLocked gives raft the batches, which begin at nextOffset and have so many records.
func (n *Node) proposeLocked(ents []*raftpb.Entry, records int) error {
	from := n.id
	err := n.protect(func() error {
		return n.raft.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: &from, Entries: ents})
	})
	switch {
	case errors.Is(err, raft.ErrProposalDropped):
		if st := n.raft.BasicStatus(); st.RaftState != raft.StateLeader || st.LeadTransferee != raft.None {
			return ErrNotLeader
		}
		return ErrBusy
	case err != nil:
		n.failed = err // raft cannot continue after a panic
		n.wakeLoop()
		return err
	}
	n.nextOffset += int64(records)
	n.wakeLoop()
	return nil
}

// Probe proves that the quorum can commit. On the leader it commits a NoOpRecord.
// Elsewhere it waits for the high watermark to move; the leader writes at least every
// metadata.max.idle.interval.ms. It returns an error when ctx ends first.
func (n *Node) Probe(ctx context.Context) error {
	target := n.hw.Load() + 1
	for {
		base, err := n.Propose([]recordschema.MetadataRecord{&recordschema.NoOpRecord{}}, true)
		switch {
		case err == nil:
			target = base + 1
		case !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrBusy):
			return err
		}
		proposed := err == nil
		err = n.wait(ctx, func() bool {
			return n.hw.Load() >= target || errors.Is(err, ErrNotLeader) && n.isLeading()
		})
		if err != nil || proposed || n.hw.Load() >= target {
			return err
		}
	}
}

func (n *Node) isLeading() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leading
}

// wait blocks until cond holds, the node fails or ctx ends.
func (n *Node) wait(ctx context.Context, cond func() bool) error {
	for {
		n.mu.Lock()
		changed, failed := n.changed, n.failed
		n.mu.Unlock()
		if cond() {
			return nil
		}
		if failed != nil {
			return failed
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
