package quorum

import (
	"errors"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// shortageRetry is the time between two attempts to write while disk space, descriptors
// or memory are short.
const shortageRetry = 200 * time.Millisecond

// queuedWrites bounds the writes that wait for the disk. Beyond it the loop waits too, and
// the other voters take this node for dead. Raft bounds the bytes in them.
const queuedWrites = 4096

// write is what one Ready wants on disk.
type write struct {
	status   raft.BasicStatus
	snapshot *raftpb.Snapshot
	entries  []*raftpb.Entry
	// The field then holds the messages that may be sent once this write and all before it
	// are durable.
	then []*raftpb.Message
	// committed is the end of the last batch that the listeners get and that is not idle, or 0.
	committed int64
	// catchUp is what Node.catchUp was for this Ready.
	catchUp *catchUp
	// mark writes a small file. A write that has it asks for nothing else.
	mark func() error
}

func (n *Node) enqueue(w *write) error {
	select {
	case n.writes <- w:
		return nil
	case <-n.ctx.Done():
		return ErrClosed
	}
}

// writeLoop is the writer's goroutine. What was queued during one fsync shares the next.
func (n *Node) writeLoop() error {
	for n.ctx.Err() == nil {
		select {
		case <-n.ctx.Done():
		case w := <-n.writes:
			group := []*write{w}
			for range len(n.writes) {
				group = append(group, <-n.writes)
			}
			if err := n.persist(group); err != nil {
				return err
			}
			for _, w := range group {
				n.raiseCommittedEnd(w.committed)
				if n.meta.store.mark == nil { // what the only voter has fsynced is committed, and about to be acknowledged
					n.raiseCommittedEnd(n.meta.changedEnd(w.entries))
				}
				if err := n.finishCatchUp(w); err != nil {
					return err
				}
				n.send(w.then...)
			}
			n.wakeLoop()
		}
	}
	return ErrClosed
}

// persist makes writes durable. The order makes a crash at any point safe. quorum-state
// comes first, so the log never holds an epoch that this file does not know. A snapshot
// comes before the entries that follow it.
func (n *Node) persist(group []*write) error {
	appended := false
	for _, w := range group {
		if w.mark != nil {
			if err := n.outlast("quorum-state", w.mark); err != nil {
				return errorf("%w", err)
			}
			continue
		}
		if err := n.persistHardState(w.status); err != nil {
			return err
		}
		if !raft.IsEmptySnap(w.snapshot) {
			if err := n.applySnapshot(w.snapshot); err != nil {
				return err
			}
		}
		if len(w.entries) > 0 {
			if err := n.appendEntries(w.entries); err != nil {
				return err
			}
			appended = true
		}
	}
	if !appended {
		return nil
	}
	return n.makeDurable()
}

func (n *Node) appendEntries(ents []*raftpb.Entry) error {
	n.durableEnd.Store(min(n.durableEnd.Load(), n.meta.endOf(ents[0].GetIndex()-1))) // they may replace others
	if err := n.outlast("metadata log", func() error { return n.meta.append(ents) }); err != nil {
		return errorf("append to the metadata log: %w", err)
	}
	return nil
}

func (n *Node) makeDurable() error {
	if err := n.outlast("metadata log", n.sync); err != nil {
		return errorf("fsync the metadata log: %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.durableEnd.Store(n.meta.store.EndOffset())
	n.broadcastLocked()
	return nil
}

// persistHardState writes quorum-state if the term, the vote or the leader changed since
// the last write. The commit index is not stored.
//
// Raft does not need the leader in this file, but Kafka does: a Kafka node started on
// this directory would otherwise lead the same epoch a second time. The only voter of a
// quorum always wins its election, so it records itself as leader together with its vote.
// That saves a second write.
func (n *Node) persistHardState(st raft.BasicStatus) error {
	hs := st.HardState
	n.mu.Lock()
	voters := n.voters
	n.mu.Unlock()
	lead := st.Lead
	if len(voters.voters) == 1 && hs.GetVote() == n.id {
		lead = n.id
	}
	leader := nodeOf(lead) // -1 for none
	n.meta.mu.Lock()
	old := n.meta.hardState
	n.meta.mu.Unlock()
	sameTerm := old != nil && old.GetTerm() == hs.GetTerm()
	if sameTerm && leader < 0 {
		leader = n.savedLeader // an epoch has only one leader, even when we lost contact with it
	}
	if hs.GetTerm() == 0 || sameTerm && old.GetVote() == hs.GetVote() && leader == n.savedLeader {
		return nil
	}
	err := n.outlast("quorum-state", func() error { return saveHardState(n.fs, n.dir, hs, leader, &voters) })
	if err != nil {
		return errorf("persist quorum-state: %w", err)
	}
	n.savedLeader = leader
	n.meta.mu.Lock()
	n.meta.hardState = hs
	n.meta.mu.Unlock()
	return nil
}

// starvedAfter is how long a shortage must last, so that a short one moves no leaders.
const starvedAfter = 5 * time.Second

// Starved reports whether the node has for seconds lacked the space, descriptors or memory to
// write metadata. Until that ends, its listeners learn of no change, except through a ReadAhead.
func (n *Node) Starved() bool { return n.starved.Load() }

// outlast repeats a write for as long as it fails because disk space, descriptors or
// memory are short. Meanwhile the node acknowledges and commits nothing. The next
// attempt cuts off or skips whatever a failed one wrote. A failed fsync is repeated only
// if it never started: after a real fsync error the kernel may have dropped the dirty
// pages, and a second fsync would succeed without them.
func (n *Node) outlast(what string, f func() error) error {
	defer n.starved.Store(false)
	for tries := 0; ; tries++ {
		err := f()
		if !vfs.IsShortage(err) || errors.Is(err, errFinal) && !vfs.IsNotOpened(err) {
			if err == nil && tries > 0 {
				n.log.Info("metadata can be written again", "file", what)
			}
			return err
		}
		if tries == 0 {
			n.log.Error("out of disk space, descriptors or memory: metadata cannot be written until there is more", "file", what, "err", err)
		}
		n.starved.Store(tries >= int(starvedAfter/shortageRetry))
		if wait.Sleep(n.ctx, shortageRetry) != nil {
			return ErrClosed
		}
	}
}

// sync fsyncs the log and reports how long that took.
func (n *Node) sync() error {
	start := time.Now()
	err := n.meta.store.Sync()
	if n.opts.OnSync != nil && !vfs.IsNotOpened(err) {
		n.opts.OnSync(time.Since(start), err)
	}
	return err
}
