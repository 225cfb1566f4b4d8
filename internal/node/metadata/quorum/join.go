package quorum

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
)

// WantsVote reports whether this node is to add itself to the voters, and has not been one yet.
func (n *Node) WantsVote() (bool, error) { return exists(n.fs, filepath.Join(n.dir, joinFile)) }

// WantVote durably makes WantsVote true.
func (n *Node) WantVote() error {
	return checkpoint.WriteFile(n.fs, filepath.Join(n.dir, joinFile), nil)
}

// WasNeverVoter reports whether the log proves that this node has not been a voter. A snapshot hides the voters before
// it, and an old copy those after it. The proof needs no file of ours, so it also holds for what an older release or
// Apache Kafka has done.
func (n *Node) WasNeverVoter() bool {
	hasSnapshot := !n.snaps.newest().isBootstrap()
	n.mu.Lock()
	defer n.mu.Unlock()
	if hasSnapshot || n.behindRecord.Load() {
		return false
	}
	return !slices.ContainsFunc(n.history, func(at votersAt) bool {
		_, voted := at.set.byRaftID(n.id)
		return voted
	})
}

// AwaitSuccessor waits until a voter has this node's id and another directory, and returns that voter.
func (n *Node) AwaitSuccessor(ctx context.Context) (successor Voter, err error) {
	err = n.wait(ctx, func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, v := range n.voters.voters {
			if v.NodeID == n.opts.NodeID && !v.DirectoryID.IsZero() && v.DirectoryID != n.opts.DirectoryID {
				successor = v
				return true
			}
		}
		return false
	})
	return successor, err
}

// AwaitVote waits until this node is a voter and that is committed. Then it durably ends WantsVote, so that a node
// that is removed later stays so.
func (n *Node) AwaitVote(ctx context.Context) error {
	err := n.wait(ctx, func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		committed := n.history.at(n.committed.index)
		_, ok := committed.byRaftID(n.id)
		return ok && n.catchUp == nil && n.isVoterLocked()
	})
	if err != nil {
		return err
	}
	return n.removeMark(joinFile)
}
