package quorum

import (
	"context"
	"errors"
	"io"
	"math"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// maxSnapshotBytes bounds the size of a snapshot that another voter offers.
const maxSnapshotBytes = 16 << 30

// Step accepts a raft message that the Transport received from another voter. It blocks
// while the inbox is full. It refuses a message that no voter of this quorum would send.
func (n *Node) Step(ctx context.Context, m *raftpb.Message) error {
	if err := n.checkMessage(m); err != nil {
		return err
	}
	return n.deliver(ctx, inMessage{m: m})
}

// checkMessage looks at a message before raft does. Once raft has accepted a damaged batch,
// the node can only stop.
func (n *Node) checkMessage(m *raftpb.Message) error {
	n.mu.Lock()
	voters := n.voters
	n.mu.Unlock()
	// A sender that this log does not name may be a learner, or may have been added by a batch that is still to come.
	from, self := m.GetFrom(), nodeOf(n.id)
	_, known := voters.byRaftID(voters.localID(from))
	_, isVoter := voters.byRaftID(n.id)
	fromPeer := nodeOf(from) >= 0 && nodeOf(from) != self && (known || !isStatic(from) && senderOf(m) != nil)
	if !fromPeer || m.GetTo() != n.id && (!isVoter || m.GetTo() != staticID(self)) {
		return kerrors.New(kerrors.InconsistentVoterSet, "sender and receiver disagree about the voters: this is node %d, and its voters are %v", n.opts.NodeID, voterNames(voters.voters))
	}
	if !slices.Contains(peerMessages, m.GetType()) || m.GetTerm() == 0 || m.GetTerm() > math.MaxInt32 {
		return kerrors.New(kerrors.InvalidRequest, "raft message %v in term %d", m.GetType(), m.GetTerm())
	}
	ents := m.GetEntries()
	for i, e := range ents {
		if e.GetIndex() != m.GetIndex()+uint64(i)+1 || e.GetTerm() > m.GetTerm() || e.GetType() != raftpb.EntryNormal || len(e.GetData()) < record.HeaderSize {
			return kerrors.New(kerrors.CorruptMessage, "entry %d does not fit its raft message", e.GetIndex())
		}
	}
	if len(ents) > 0 {
		if _, _, err := joinEntries(ents, point{end: record.Batch(ents[0].GetData()).BaseOffset()}); err != nil {
			return kerrors.New(kerrors.CorruptMessage, "%v", err)
		}
	}
	return nil
}

// peerMessages are the types of messages that voters send each other.
var peerMessages = []raftpb.MessageType{
	raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgSnap,
	raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgTimeoutNow,
}

func (n *Node) deliver(ctx context.Context, in inMessage) error {
	select {
	case n.inbox <- in:
		return nil
	case <-n.ctx.Done():
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// receive passes one message to raft. Only the loop calls it.
func (n *Node) receive(in inMessage) error {
	m := in.m
	switch {
	case in.learnerIn > 0:
		return n.catchUpAsLearner(in.learnerIn)
	case m == nil:
		n.withRaft(func(*raft.RawNode) { n.voterGoneLocked(in.gone) })
		return nil
	case in.snapshot == nil: // otherwise it has been here before
		if n.withRaft(func(*raft.RawNode) { m = n.incomingLocked(m) }); m == nil {
			return nil
		}
	}
	if admit, err := n.screen(m); !admit {
		return err
	}
	var err error
	if n.withRaft(func(*raft.RawNode) { err = n.checkHistoryLocked(m) }); err != nil {
		return err
	}
	if m.GetType() == raftpb.MsgSnap {
		if in.snapshot == nil {
			n.fetchSnapshot(m)
			return nil
		}
		// Raft ignores a snapshot whose voters lack the receiver, and this one may be from before the node
		// was added. followVoters gives raft the real ones.
		n.offered = in.snapshot
		meta := m.GetSnapshot().GetMetadata()
		m.Snapshot = &raftpb.Snapshot{Data: m.GetSnapshot().GetData(), Metadata: &raftpb.SnapshotMetadata{
			Index: meta.Index, Term: meta.Term, ConfState: &raftpb.ConfState{Voters: []uint64{m.GetFrom()}, Learners: []uint64{n.id}},
		}}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.raft.Step(n.trustedCommit(m)); err != nil {
		n.log.Debug("raft message refused", "type", m.GetType(), "err", err)
	}
	if m.GetType() == raftpb.MsgVoteResp && !m.GetReject() {
		n.granted[m.GetFrom()] = m.GetTerm()
	}
	if st := n.raft.BasicStatus(); st.Lead == m.GetFrom() && (m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgHeartbeat) {
		n.announceAt, n.predecessor = n.ticks+announceTicks, st.Lead
	}
	n.noteVoterLocked(m.GetFrom())
	return nil
}

// send passes raft's messages to the Transport, or back to raft if they are for this node.
func (n *Node) send(msgs ...*raftpb.Message) {
	for _, m := range msgs {
		if m.GetTo() == n.id {
			n.withRaft(func(r *raft.RawNode) { _ = r.Step(m) }) // raft never refuses its own answers
			continue
		}
		n.mu.Lock()
		to, ok := n.findLocked(m.GetTo())
		out := n.outgoingLocked(m)
		n.mu.Unlock()
		if !ok || n.opts.Transport == nil {
			continue
		}
		n.opts.Transport.Send(to, out)
		if m.GetType() == raftpb.MsgSnap {
			// The receiver downloads the file itself and asks again if that fails, so
			// raft need not pause sending.
			n.withRaft(func(r *raft.RawNode) { r.ReportSnapshot(m.GetTo(), raft.SnapshotFinish) })
		}
	}
}

// fillEntries replaces raft's empty entry with the batch made for it, so that every voter
// stores the same bytes.
func (n *Node) fillEntries(m *raftpb.Message) *raftpb.Message {
	i := slices.IndexFunc(m.GetEntries(), func(e *raftpb.Entry) bool { return len(e.GetData()) == 0 })
	if i < 0 {
		return m
	}
	m = cloneMessage(m)
	if m.Entries[i].GetTerm() == n.epochStart.GetTerm() {
		m.Entries[i] = n.epochStart
	} else { // the leadership ended before its first batch was made
		m.Entries = m.Entries[:i]
	}
	return m
}

// cloneMessage copies a message so that its entries or other fields can be replaced.
func cloneMessage(m *raftpb.Message) *raftpb.Message {
	return &raftpb.Message{
		Type: m.Type, To: m.To, From: m.From, Term: m.Term, LogTerm: m.LogTerm, Index: m.Index,
		Entries: slices.Clone(m.GetEntries()), Commit: m.Commit, Vote: m.Vote, Snapshot: m.Snapshot,
		Reject: m.Reject, RejectHint: m.RejectHint, Context: m.Context, Responses: m.Responses,
	}
}

// fetchSnapshot downloads the file that a MsgSnap names and then passes the message to
// raft. Only one download runs at a time. Other MsgSnaps are dropped, because raft sends
// them again.
func (n *Node) fetchSnapshot(m *raftpb.Message) {
	id, err := parseSnapshotID(m.GetSnapshot().GetData())
	n.mu.Lock()
	from, ok := n.findLocked(m.GetFrom())
	n.mu.Unlock()
	if err != nil || !ok || n.opts.Transport == nil || !n.snaps.writeMu.TryLock() {
		return
	}
	n.helpers.Go(func() {
		err := n.download(n.ctx, from, point{m.GetSnapshot().GetMetadata().GetIndex(), id.Offset, id.Epoch})
		var r *SnapshotReader
		if err == nil {
			r, err = n.snaps.open(id)
		}
		n.snaps.writeMu.Unlock()
		if err == nil {
			err = errors.Join(r.close(), n.deliver(n.ctx, inMessage{m: m, snapshot: r.control}))
		}
		if err != nil && n.ctx.Err() == nil {
			n.log.Warn("fetching a metadata snapshot failed", "snapshot", id.name(), "from", from.NodeID, "err", err)
		}
	})
}

// download copies another node's snapshot to this disk. The caller holds snaps.writeMu.
func (n *Node) download(ctx context.Context, from Voter, p point) (err error) {
	id := SnapshotID{p.end, p.epoch}
	if n.snaps.has(id) {
		return nil
	}
	part := filepath.Join(n.dir, id.name()+partSuffix)
	f, err := n.fs.Create(part)
	if err != nil {
		return errorf("create snapshot: %w", err)
	}
	err = n.copySnapshot(ctx, n.opts.Transport, from, id, io.NewOffsetWriter(f, 0), maxSnapshotBytes)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = n.verifyPart(part, id)
	}
	if err == nil {
		err = n.snaps.add(p, part)
	}
	if err != nil {
		return errors.Join(err, n.dropPart(part))
	}
	return nil
}

// copySnapshot fetches a snapshot of at most limitBytes into w.
func (n *Node) copySnapshot(ctx context.Context, t snapshotFetcher, from Voter, id SnapshotID, w io.Writer, limitBytes int64) error {
	for pos := int64(0); ; {
		data, total, err := t.FetchSnapshot(ctx, from, id, pos, n.opts.Config.FetchSnapshotMaxBytes)
		if err != nil {
			return err
		}
		if len(data) == 0 || total > limitBytes || pos+int64(len(data)) > total {
			return errorf("answer of %d bytes at position %d of %d, with a limit of %d", len(data), pos, total, limitBytes)
		}
		pos += int64(len(data))
		if _, err := w.Write(data); err != nil || pos == total {
			return err
		}
	}
}

type snapshotFetcher interface {
	FetchSnapshot(ctx context.Context, from Voter, id SnapshotID, position int64, maxBytes int) (data []byte, totalBytes int64, err error)
}

func (n *Node) verifyPart(part string, id SnapshotID) error {
	r, err := openSnapshot(n.fs, part, id)
	if err != nil {
		return err
	}
	return errors.Join(r.verify(), r.close())
}

// batchBounds returns the end offset, epoch and size of the first batch in b. It returns
// false if the batch is incomplete.
func batchBounds(b []byte) (entryMeta, bool) {
	batch, err := record.Parse(b)
	if err != nil {
		return entryMeta{}, false
	}
	return metaOf(batch), true
}
