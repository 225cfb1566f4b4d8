package quorum

import (
	"context"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// maxFetchBytes bounds one answer of ReadLog.
const maxFetchBytes = 8 << 20

// Status lists at most maxObservers, each until observerSessionMs after its last Fetch
// (LeaderState.OBSERVER_SESSION_TIMEOUT_MS).
const (
	maxObservers      = 4096
	observerSessionMs = 300_000
)

// ReadLog serves a Fetch of the metadata log on the leader, with the checks of
// KafkaRaftClient.validateFetchOffsetAndEpoch. Its errors carry NOT_LEADER_OR_FOLLOWER,
// FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, INVALID_REQUEST or KAFKA_STORAGE_ERROR. With
// an error, the result still names the leader.
func (n *Node) ReadLog(in FetchInput) (FetchResult, error) {
	out := n.fetchState()
	if err := n.checkFetch(in, out); err != nil {
		return out, err
	}
	if !n.validate(in, &out) || in.FetchOffset >= out.LogEndOffset {
		return out, nil
	}
	data, err := n.meta.store.Read(in.FetchOffset, min(max(in.MaxBytes, 1), maxFetchBytes))
	if err != nil {
		return out, kerrors.Wrap(kerrors.KafkaStorageError, err, "read the metadata log at offset %d", in.FetchOffset)
	}
	out.Records = upTo(data, out.LogEndOffset)
	return out, nil
}

func (n *Node) fetchState() FetchResult {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := FetchResult{LeaderID: n.leaderID, LeaderEpoch: n.epoch, HighWatermark: n.hw.Load(), LogEndOffset: n.durableEnd.Load()}
	if v, ok := n.findLocked(n.leader); ok {
		out.LeaderEndpoints = v.Endpoints
	}
	out.LogStartOffset = n.meta.store.StartOffset()
	return out
}

func (n *Node) checkFetch(in FetchInput, st FetchResult) error {
	n.mu.Lock()
	err := n.leadingLocked()
	n.mu.Unlock()
	switch {
	case in.FetchOffset < 0 || in.LastFetchedEpoch < -1:
		return kerrors.New(kerrors.InvalidRequest, "fetch offset %d, last fetched epoch %d", in.FetchOffset, in.LastFetchedEpoch)
	case in.CurrentLeaderEpoch >= 0 && in.CurrentLeaderEpoch < st.LeaderEpoch:
		return kerrors.FencedLeaderEpoch
	case in.CurrentLeaderEpoch > st.LeaderEpoch:
		return kerrors.UnknownLeaderEpoch
	case err != nil:
		return kerrors.Wrap(kerrors.NotLeaderOrFollower, err, "metadata log")
	}
	return nil
}

// validate reports whether the fetcher's log is a prefix of this one. If not, it sets in
// out where the fetcher must truncate or which snapshot it must load
// (RaftLog.validateOffsetAndEpoch and KafkaRaftClient.tryCompleteFetchRequest). A fetcher
// that sends no epoch may read from any offset that exists.
func (n *Node) validate(in FetchInput, out *FetchResult) bool {
	snapshots := n.snaps.list()
	if len(snapshots) == 0 { // a log of kraft.version 0 that has no snapshot yet
		snapshots = []SnapshotID{{}}
	}
	earliest, latest := snapshots[0], snapshots[len(snapshots)-1]
	epoch := in.LastFetchedEpoch
	switch {
	case in.FetchOffset == 0 && !latest.isBootstrap(), in.FetchOffset < out.LogStartOffset:
		out.Snapshot = &latest
		return false
	case in.FetchOffset == 0 && out.LogStartOffset == 0, epoch < 0:
		return true
	}
	end := n.endOfEpoch(epoch, earliest)
	// Only the snapshot at the log start knows the epoch of the record before that. It need not be the earliest, because
	// clean raises the start first. The start is read last, since the epochs below it may be gone by now.
	isUnproven := in.FetchOffset <= n.meta.store.StartOffset() && !slices.Contains(snapshots, SnapshotID{in.FetchOffset, epoch})
	if isUnproven || epoch < earliest.Epoch {
		out.Snapshot = &latest
		return false
	}
	if end.Epoch != epoch || end.EndOffset < in.FetchOffset {
		out.Diverging = &end
		return false
	}
	return true
}

// endOfEpoch returns the largest epoch that is not above epoch, and its end offset
// (KafkaRaftLog.endOffsetForEpoch).
func (n *Node) endOfEpoch(epoch int32, earliest SnapshotID) EpochEnd {
	e, end := n.meta.store.EndOffsetForEpoch(epoch)
	switch {
	case e < 0:
		last := n.meta.last()
		return EpochEnd{Epoch: last.epoch, EndOffset: last.end}
	case end == earliest.Offset && e == epoch:
		return EpochEnd{Epoch: earliest.Epoch, EndOffset: earliest.Offset}
	}
	return EpochEnd{Epoch: e, EndOffset: end}
}

// upTo cuts off the batches that end beyond the durable end of the log.
func upTo(data []byte, end int64) []byte {
	pos := 0
	for pos < len(data) {
		m, ok := batchBounds(data[pos:])
		if !ok || m.end > end {
			break
		}
		pos += int(m.size)
	}
	return data[:pos]
}

// AwaitChange blocks until a waiting Fetch of the log may have something new to return:
// durable data after offset, a high watermark above highWatermark, or another leader or
// epoch. It also returns when the node stops or ctx ends.
func (n *Node) AwaitChange(ctx context.Context, offset, highWatermark int64) {
	n.mu.Lock()
	leader, epoch := n.leader, n.epoch
	n.mu.Unlock()
	_ = n.wait(ctx, func() bool { // the caller looks again, whatever ended the wait
		if n.durableEnd.Load() > offset || n.hw.Load() > highWatermark {
			return true
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.leader != leader || n.epoch != epoch
	})
}

// Status returns the state of the quorum for DescribeQuorum and metrics.
func (n *Node) Status() Status {
	f := n.fetchState()
	st := Status{
		LeaderID: f.LeaderID, LeaderEpoch: f.LeaderEpoch, HighWatermark: f.HighWatermark,
		LogStartOffset: f.LogStartOffset, LogEndOffset: f.LogEndOffset, Snapshot: n.snaps.newest(),
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	st.IsLeader, st.Failed, st.Doubt = n.leading, n.failed, n.doubt
	st.CatchingUp, st.WaitingFor = n.catchUp != nil, n.silentLocked()
	st.IsVoter = n.isVoterLocked()
	for _, v := range n.voters.voters {
		if n.voters.version == 0 {
			v.DirectoryID = types.UUID{} // this node knows its own
		}
		st.Voters = append(st.Voters, v)
	}
	if !n.leading {
		return st
	}
	nowMs := n.opts.NowMs()
	for _, v := range st.Voters {
		row := stateOf(n.voterSeen, v.NodeID)
		if v.NodeID == n.opts.NodeID {
			row.note(f.LogEndOffset, f.HighWatermark, nowMs)
		}
		row.DirectoryID = v.DirectoryID
		st.VoterStates = append(st.VoterStates, row)
	}
	n.forgetObserversLocked(nowMs)
	for _, id := range slices.Sorted(maps.Keys(n.observerSeen)) {
		st.ObserverStates = append(st.ObserverStates, n.observerSeen[id])
	}
	return st
}

func stateOf(seen map[int32]ReplicaState, nodeID int32) ReplicaState {
	if s, ok := seen[nodeID]; ok {
		return s
	}
	return ReplicaState{NodeID: nodeID, LogEndOffset: -1, LastFetchTimeMs: -1, LastCaughtUpTimeMs: -1}
}

// note records that a node was heard. It has caught up if it has all that is committed.
func (s *ReplicaState) note(endOffset, highWatermark, nowMs int64) {
	s.LogEndOffset, s.LastFetchTimeMs = endOffset, nowMs
	if endOffset >= highWatermark {
		s.LastCaughtUpTimeMs = nowMs
	}
}

// noteVoterLocked records for Status that a controller was heard, with or without a vote.
func (n *Node) noteVoterLocked(id uint64) {
	if n.raft.BasicStatus().RaftState != raft.StateLeader {
		clear(n.voterSeen)
		return
	}
	match, end := n.matchLocked(id), int64(-1)
	if p := n.meta.nearest(match); p.index <= match { // else it is behind our oldest entry
		end = p.end
	}
	if v, ok := n.voters.byRaftID(id); ok {
		s := stateOf(n.voterSeen, v.NodeID)
		s.note(end, n.hw.Load(), n.opts.NowMs())
		n.voterSeen[v.NodeID] = s
	} else if c := n.contacts[id]; c != nil && slices.Contains(n.learners, id) {
		n.noteObserverLocked(c.NodeID, c.DirectoryID, end)
	}
}

// NoteObserver records for Status that a node without a vote has the log up to endOffset.
func (n *Node) NoteObserver(nodeID int32, dir types.UUID, endOffset int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.noteObserverLocked(nodeID, dir, endOffset)
}

func (n *Node) noteObserverLocked(nodeID int32, dir types.UUID, endOffset int64) {
	nowMs := n.opts.NowMs()
	if _, known := n.observerSeen[nodeID]; !known {
		if n.forgetObserversLocked(nowMs); len(n.observerSeen) >= maxObservers {
			return
		}
	}
	s := stateOf(n.observerSeen, nodeID)
	s.DirectoryID = dir
	s.note(endOffset, n.hw.Load(), nowMs)
	n.observerSeen[nodeID] = s
}

func (n *Node) forgetObserversLocked(nowMs int64) {
	maps.DeleteFunc(n.observerSeen, func(_ int32, s ReplicaState) bool { return nowMs-s.LastFetchTimeMs > observerSessionMs })
}
