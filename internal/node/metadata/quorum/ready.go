package quorum

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// processReady handles one Ready of raft after another until raft has nothing more to do.
func (n *Node) processReady() error {
	for {
		var (
			rd        raft.Ready
			st        raft.BasicStatus
			installed *SnapshotReader
			ok        bool
			err       error
		)
		n.withRaft(func(r *raft.RawNode) {
			if err = n.failed; err != nil {
				return
			}
			installed, n.installed = n.installed, nil
			if r.HasReady() {
				rd, st, ok = r.Ready(), r.BasicStatus(), true
			}
		})
		if installed != nil {
			err = n.giveSnapshot(installed) // before the batches that follow it
		}
		if err != nil || !ok {
			return err
		}
		if err := n.handleReady(rd, st); err != nil {
			return err
		}
	}
}

// withRaft runs f with mu held. It releases mu even when raft panics.
func (n *Node) withRaft(f func(*raft.RawNode)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n.raft)
}

// handleReady does what one Ready asks for. It never waits for the disk, so heartbeats go
// on during a slow fsync, and a leader's fsync runs beside those of its followers. Raft
// (with AsyncStorageWrites) gives us three kinds of messages:
//
//   - What must be stored goes to the writer, together with the answers that are true only
//     afterwards: "I have everything up to index i" and "you have my vote".
//   - Committed entries go to the listeners. Raft passes only those that are on this disk.
//   - The others are sent at once, unless the term is not on disk yet. A node that lost
//     power could otherwise win the same term twice, and write different entries each time.
//
// If this node has lost its leadership, the listeners learn that first. The controller
// must stop before it sees batches of another leader at offsets it had used itself.
func (n *Node) handleReady(rd raft.Ready, st raft.BasicStatus) error {
	n.noteLeadershipLoss(st)
	entries, err := n.materialize(rd.Entries)
	if err != nil {
		return err
	}
	if err := n.followVoters(rd.Snapshot, entries); err != nil {
		return err
	}
	w := &write{status: st, snapshot: rd.Snapshot, entries: entries}
	n.mu.Lock()
	w.catchUp = n.catchUp
	n.mu.Unlock()
	w.committed = n.meta.changedEnd(rd.CommittedEntries)
	termSaved := st.GetTerm() <= n.meta.savedTerm()
	var applied []*raftpb.Message
	for _, m := range rd.Messages {
		switch {
		case m.GetTo() == raft.LocalAppendThread:
			w.then = append(w.then, m.GetResponses()...)
		case m.GetTo() == raft.LocalApplyThread:
			applied = m.GetResponses()
		case w.catchUp != nil && m.GetType() == raftpb.MsgPreVote: // it does not stand for election
		case n.isWithheld(m, st.GetCommit()):
		case termSaved:
			n.send(n.fillEntries(m))
		default:
			w.then = append(w.then, n.fillEntries(m))
		}
	}
	if len(w.then) > 0 || rd.SoftState != nil || !termSaved || w.committed > 0 { // entries and votes always have an answer
		if err := n.enqueue(w); err != nil {
			return err
		}
	}
	started, err := n.commit(rd.CommittedEntries, st)
	if err != nil {
		return err
	}
	n.send(applied...)
	n.noteLeader(st, started)
	return nil
}

// followVoters puts the voters in force that a Ready brings, before anything of it is sent or stored.
func (n *Node) followVoters(snapshot *raftpb.Snapshot, entries []*raftpb.Entry) error {
	if !raft.IsEmptySnap(snapshot) {
		n.restartVoters(snapshot.GetMetadata().GetIndex(), n.offered)
	}
	if err := n.learnVoters(entries); err != nil {
		return err
	}
	if n.shared || len(n.voters.voters) == 1 { // only the loop changes the voters
		return nil
	}
	n.shared = true
	return n.enqueue(&write{mark: n.createDurableEnd})
}

// materialize replaces the empty entry with which raft starts a term by the LeaderChange
// batch. Only a leader sees such an entry: followers receive the finished batch (see
// fillEntries). All earlier entries are in the log by now, because the writer stored them
// before this node's vote for itself.
func (n *Node) materialize(ents []*raftpb.Entry) ([]*raftpb.Entry, error) {
	if len(ents) == 0 || len(ents[0].GetData()) > 0 {
		return ents, nil
	}
	e := ents[0]
	b, err := n.leaderChange(n.meta.endOf(e.GetIndex()-1), int32(e.GetTerm()))
	if err != nil {
		return nil, err
	}
	n.epochStart = &raftpb.Entry{Index: e.Index, Term: e.Term, Data: b}
	return append([]*raftpb.Entry{n.epochStart}, ents[1:]...), nil
}

// leaderChange builds the first batch of an epoch, as
// LeaderState.appendStartOfEpochControlRecords does.
func (n *Node) leaderChange(base int64, epoch int32) (record.Batch, error) {
	n.mu.Lock()
	set := n.voters
	granted := make([]Voter, 0, len(set.voters))
	for _, v := range set.voters {
		if v.raftID() == n.id || n.granted[v.raftID()] == uint64(epoch) {
			granted = append(granted, v)
		}
	}
	n.mu.Unlock()
	msg := &recordschema.LeaderChangeMessage{
		LeaderID: n.opts.NodeID,
		Voters:   leaderChangeVoters(set.voters), GrantingVoters: leaderChangeVoters(granted),
	}
	records := []recordschema.ControlRecord{msg}
	if set.version > 0 {
		voters, changed := withEndpoints(set.voters, n.id, n.opts.Endpoints)
		if changed || !set.inLog {
			records = append(records, &recordschema.KRaftVersionRecord{KRaftVersion: set.version}, votersRecord(voters))
		}
	}
	return encodeControl(base, epoch, n.opts.NowMs(), records...)
}

// commit gives raft's committed entries to the listeners. It reports whether the
// LeaderChange batch of this node's own epoch is among them.
func (n *Node) commit(ents []*raftpb.Entry, st raft.BasicStatus) (started bool, err error) {
	if len(ents) == 0 {
		return false, nil
	}
	// Raft's commit index may be beyond the entries that it has passed. But the writer may
	// be about to replace the entry at that index. An entry of the current term is never
	// replaced.
	var hw int64
	if p := n.meta.nearest(st.GetCommit()); uint64(p.epoch) == st.GetTerm() {
		hw = min(p.end, n.durableEnd.Load())
	}
	started = st.RaftState == raft.StateLeader && slices.ContainsFunc(ents, func(e *raftpb.Entry) bool {
		return e.GetTerm() == st.GetTerm() && e.GetIndex() == n.epochStart.GetIndex()
	})
	return started, n.publish(ents, hw)
}

// publish raises the high watermark to hw, or at least to the end of the committed entries,
// and gives them to the listeners.
func (n *Node) publish(ents []*raftpb.Entry, hw int64) error {
	var c Committed
	for _, e := range ents {
		b, err := decodeBatch(e.GetData())
		if err != nil {
			return err
		}
		c.Batches, c.HighWatermark = append(c.Batches, b), max(hw, b.LastOffset+1)
	}
	n.mu.Lock()
	n.hw.Store(max(n.hw.Load(), c.HighWatermark))
	last := ents[len(ents)-1].GetIndex()
	if last > n.committed.index {
		n.committed = n.meta.nearest(last)
	}
	n.broadcastLocked()
	n.mu.Unlock()
	for _, l := range n.listeners {
		l.OnCommitted(c)
	}
	return nil
}

// noteLeadershipLoss tells the listeners that this node no longer leads. They must know
// before they see a batch of the new leader, because it may use offsets that NextOffset
// had promised here.
func (n *Node) noteLeadershipLoss(st raft.BasicStatus) {
	n.mu.Lock()
	lost := n.leading && (st.RaftState != raft.StateLeader || int32(st.GetTerm()) != n.epoch)
	if lost {
		n.leading = false
	}
	n.mu.Unlock()
	if lost {
		n.noteLeader(st, false)
	}
}

// noteLeader tells the listeners about a new leader or epoch. started is true when this
// node's own LeaderChange batch was just delivered. Only then may it propose: every batch
// of earlier epochs is committed and delivered by then. Until then the node reports that
// there is no leader.
func (n *Node) noteLeader(st raft.BasicStatus, started bool) {
	n.mu.Lock()
	epoch, lead := int32(st.GetTerm()), st.Lead
	if lead == n.id && !started && !n.leading {
		lead = 0 // our epoch has not begun yet
	}
	if epoch == n.epoch && lead == n.leader && !started {
		n.mu.Unlock()
		return
	}
	n.epoch, n.leader = epoch, lead
	out := Leadership{Epoch: epoch, LeaderID: -1}
	if v, ok := n.findLocked(lead); ok {
		out.LeaderID, out.Address = v.NodeID, v.Address()
	}
	n.leaderID = out.LeaderID
	if started {
		n.leading = true
		n.nextOffset, n.votersEnd = n.meta.last().end, 0
		out.IsSelf, out.StartOffset = true, n.nextOffset
	}
	n.broadcastLocked()
	n.mu.Unlock()
	for _, l := range n.listeners {
		l.OnLeadership(out)
	}
}
