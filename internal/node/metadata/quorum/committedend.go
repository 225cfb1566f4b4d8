package quorum

import (
	"errors"
	"io/fs"
	"path/filepath"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// committedEndFile holds an offset up to which a voter's or an observer's log is committed, in the format of
// durableEndFile. It is never fsynced, because an older offset is still true.
//
// A voter that starts from an old copy of its disk cannot know that. With another voter that is
// behind, it can elect a leader that lacks committed batches. This file lets the voter that
// still has them stop, instead of giving up the last copy.
const committedEndFile = "committed-end"

// ErrHistoryDiffers means that the leader lacks metadata that this node knows to be committed.
var ErrHistoryDiffers = errors.New("the active controller lacks metadata that was committed")

// openCommittedEnd sets committed, and gives the store the file.
func (n *Node) openCommittedEnd() error {
	path := filepath.Join(n.dir, committedEndFile)
	data, err := checkpoint.ReadFile(n.fs, path, maxSmallFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errorf("%w", err)
	}
	if p, ok := n.meta.boundary(decodeDurableEnd(data)); ok {
		n.committed = p
	} else {
		n.committed = n.meta.nearest(0)
	}
	return n.keepCommittedEnd(n.committed.end)
}

func (n *Node) keepCommittedEnd(offset int64) error {
	f, err := n.fs.OpenReadWrite(filepath.Join(n.dir, committedEndFile), true)
	if vfs.IsFull(err) {
		return nil // a full disk must not stop the start
	} else if err != nil {
		return errorf("%w", err)
	}
	n.meta.store.committed = &durableMark{f, offset}
	return nil
}

// checkHistoryLocked refuses a leader's message that contradicts a committed batch.
func (n *Node) checkHistoryLocked(m *raftpb.Message) error {
	if m.GetTerm() < n.raft.BasicStatus().GetTerm() {
		return nil
	}
	contradicts := func(index, term uint64) bool {
		if index > n.committed.index {
			return false
		}
		own, err := n.meta.Term(index)
		return term > uint64(n.committed.epoch) || err == nil && own != term
	}
	differs := false
	switch m.GetType() {
	case raftpb.MsgApp:
		differs = contradicts(m.GetIndex(), m.GetLogTerm())
		for _, e := range m.GetEntries() {
			differs = differs || contradicts(e.GetIndex(), e.GetTerm())
		}
	case raftpb.MsgSnap:
		differs = contradicts(m.GetSnapshot().GetMetadata().GetIndex(), m.GetSnapshot().GetMetadata().GetTerm())
	}
	if !differs {
		return nil
	}
	return errorf("%w: %s is committed up to offset %d, and node %d has other batches below that. Was a controller restored from a backup? "+
		"This node has changed nothing. docs/voters.md describes how to keep its metadata, or that of the others",
		ErrHistoryDiffers, n.dir, n.committed.end, nodeOf(m.GetFrom()))
}
