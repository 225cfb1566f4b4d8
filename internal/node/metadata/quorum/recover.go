package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// recover opens the partition directory and sets meta, snaps and voters.
func (n *Node) recover() (*store, error) {
	if _, err := n.fs.Stat(n.dir); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, errorf("%s is missing: the directory %s is not formatted", n.dir, n.opts.Dir)
		}
		return nil, errorf("%w", err)
	}
	snaps, err := openSnapshots(n.fs, n.dir, n.log)
	if err != nil {
		return nil, err
	}
	n.snaps = snaps
	if err := n.readSnapshotVoters(); err != nil {
		return nil, err
	}
	newest := snaps.newest()
	store, err := openStore(n.opts, n.dir, newest.Offset)
	if err != nil {
		return nil, err
	}
	if err := n.recoverLog(store, newest); err != nil {
		return nil, errors.Join(err, store.Close(true))
	}
	return store, nil
}

// readSnapshotVoters reads the voters from the newest undamaged snapshot, which can be
// the bootstrap snapshot. A log of kraft.version 0 has none; they are in the settings.
func (n *Node) readSnapshotVoters() error {
	if id, ok := n.snaps.newestAny(); ok {
		r, err := n.snaps.open(id)
		if err != nil {
			return err
		}
		n.voters.apply(r.control, !id.isBootstrap())
		if err := r.close(); err != nil {
			return err
		}
	}
	if n.voters.version > 0 {
		return nil
	}
	n.voters.voters = slices.Clone(n.opts.StaticVoters)
	for i, v := range n.voters.voters {
		if v.NodeID == n.opts.NodeID {
			n.voters.voters[i].DirectoryID = n.opts.DirectoryID // see staticID
		}
	}
	return nil
}

func (n *Node) recoverLog(store *store, newest SnapshotID) error {
	marked, err := exists(n.fs, filepath.Join(n.dir, durableEndFile))
	if err != nil {
		return err
	}
	if n.shared = !n.isObserver() && (marked || len(n.voters.voters) > 1); n.shared {
		if err := n.checkDurableEnd(store); err != nil {
			return err
		}
	}
	base, err := n.basePoint(store, newest)
	if err != nil {
		return err
	}
	reaches, err := reachesSnapshot(store, base)
	if err != nil {
		return err
	}
	if !reaches {
		// The node stopped after it had downloaded a snapshot and before it had reset the
		// log to start there (KafkaRaftLog.truncateToLatestSnapshot).
		if err := store.ResetTo(base.end); err != nil {
			return err
		}
	}
	n.history = voterHistory{{base.index, n.voters}}
	n.meta, err = openMetaLog(store, base, func(index uint64, b record.Batch) error {
		records, err := controlRecords(b)
		if err == nil {
			n.history.apply(index, records)
		}
		return err
	})
	if err != nil {
		return err
	}
	n.voters = n.history.latest()
	n.durableEnd.Store(store.EndOffset())
	n.hw.Store(base.end)
	if n.isObserver() {
		if n.epoch = n.meta.last().epoch; n.stopped {
			return nil
		}
		return n.openCommittedEnd()
	}
	restored, err := exists(n.fs, filepath.Join(n.dir, lostFile)) // perhaps from before the quorum has grown
	if err != nil {
		return err
	}
	n.shared = n.shared || !n.isOnlyVoterLocked() || restored && len(n.othersLocked()) > 0
	if err := n.restoreRaftState(); err != nil || !n.shared {
		return err
	}
	if store.mark == nil {
		if err := n.checkDurableEnd(store); err != nil {
			return err
		}
	}
	return errors.Join(n.openCatchUp(), n.openCommittedEnd())
}

// checkVoters refuses settings that name other voters than the log has had so far. Two
// majorities of different sets need not overlap, so each could elect a leader.
func (n *Node) checkVoters(st recordschema.QuorumState) error {
	had, set := slices.Sorted(slices.Values(st.CurrentVoters)), nodeIDs(n.opts.StaticVoters)
	static := n.voters.version == 0
	switch {
	case static && len(set) == 0 && len(had) > 0 && len(n.opts.BootstrapServers) > 0:
		return errorf("%s has the static voters %v: keep controller.quorum.voters until \"tidemark cluster voters upgrade\" has been run", n.dir, had)
	case len(n.voters.voters) == 0 && (static || len(n.othersLocked()) == 0),
		static && len(set) == 1 && len(had) == 0 && n.meta.last().end > 0: // the log of a broker
		return errorf("%s belongs to a node of a larger cluster: start it with the process.roles and the controllers that it was formatted with", n.dir)
	case static && len(had) > 0 && !slices.Equal(had, set):
		return errorf("controller.quorum.voters names the nodes %v, but the voters of %s are %v: change the setting back; docs/voters.md says how voters are added and removed", set, n.dir, had)
	case !n.isVoterLocked() && (n.opts.Transport == nil || len(n.othersLocked()) == 0):
		return errorf("node %d with directory id %s is not among the voters %v of %s", n.opts.NodeID, n.opts.DirectoryID, voterNames(n.voters.voters), n.dir)
	case n.shared && len(n.meta.entries) > 0 && st.LeaderEpoch < n.meta.last().epoch:
		return n.damaged("is newer than its file %s, so this node has forgotten whom it voted for", quorumStateFile)
	}
	return nil
}

func nodeIDs(voters []Voter) (ids []int32) {
	for _, v := range voters {
		ids = append(ids, v.NodeID)
	}
	slices.Sort(ids)
	return ids
}

// reachesSnapshot reports whether the log continues the snapshot: it either contains the
// snapshot's last batch or begins right after it.
func reachesSnapshot(store *store, base point) (bool, error) {
	if store.StartOffset() == base.end {
		return true, nil
	}
	data, err := store.Read(base.end-1, 1)
	if err != nil || len(data) == 0 {
		return false, err
	}
	b, err := record.Parse(data)
	if err != nil {
		return false, err
	}
	return b.NextOffset() == base.end && b.PartitionLeaderEpoch() == base.epoch, nil
}

// basePoint returns the position of the newest snapshot, with its raft index.
//
// If the index was not recorded, basePoint counts the batches. That is impossible once
// the log no longer starts at offset 0. In a quorum of one, the snapshot's offset then
// serves as its index, because no other voter compares indexes. With several voters, raft
// would take different batches for the same entry, so the node must not start.
func (n *Node) basePoint(store *store, newest SnapshotID) (point, error) {
	if newest == (SnapshotID{}) {
		if store.StartOffset() != 0 {
			return point{}, errorf("the log starts at offset %d and no snapshot covers what was before", store.StartOffset())
		}
		return point{}, nil
	}
	p := point{end: newest.Offset, epoch: newest.Epoch}
	if index, ok := n.snaps.indexes[newest]; ok {
		p.index = index
		return p, nil
	}
	p.index = uint64(newest.Offset)
	if store.StartOffset() == 0 && store.EndOffset() >= newest.Offset {
		count, err := countBatches(store, newest.Offset)
		if err != nil {
			return point{}, err
		}
		p.index = count
	} else if n.shared {
		return point{}, errorf("%s does not have the raft index of snapshot %s, and the log no longer begins at offset 0, so it cannot be counted. "+
			"Restore that file, or copy its line for this snapshot from another controller", filepath.Join(n.dir, raftIndexFile), newest.name())
	}
	if n.stopped { // a guess must not outlast a mere look
		return p, nil
	}
	n.log.Warn("raft index of the newest snapshot was not recorded, rebuilt it", "snapshot", newest.name(), "index", p.index)
	n.snaps.indexes[newest] = p.index
	return p, writeRaftIndexes(n.fs, n.dir, n.snaps.indexes)
}

// countBatches returns the number of batches below end. In a log that starts at offset 0,
// that is the raft index of the last of them.
func countBatches(store *store, end int64) (uint64, error) {
	var count uint64
	for offset := int64(0); offset < end; {
		data, err := store.Read(offset, scanBytes)
		if err != nil || len(data) == 0 {
			return 0, fmt.Errorf("quorum: count batches at offset %d: %w", offset, errors.Join(err, record.ErrShort))
		}
		for b, err := range record.Batches(data) {
			if err != nil {
				return 0, fmt.Errorf("quorum: count batches at offset %d: %w", offset, err)
			}
			if offset >= end {
				break
			}
			count++
			offset = b.NextOffset()
		}
	}
	return count, nil
}

func (n *Node) restoreRaftState() error {
	st, err := loadQuorumState(n.fs, n.dir)
	if err != nil {
		return err
	}
	if err := n.checkVoters(st); err != nil {
		return err
	}
	n.meta.mu.Lock()
	defer n.meta.mu.Unlock()
	n.meta.confState = n.voters.confState()
	last := n.meta.pointAt(n.meta.lastIndexLocked())
	hs := hardState(st, &n.voters, last.epoch, n.meta.base.index)
	n.meta.hardState = hs
	n.savedLeader = -1
	if hs.GetTerm() == uint64(max(st.LeaderEpoch, 0)) {
		n.savedLeader = st.LeaderID
	}
	if hs != nil {
		n.epoch = int32(hs.GetTerm())
	}
	return nil
}

func voterNames(voters []Voter) []string {
	out := make([]string, 0, len(voters))
	for _, v := range voters {
		out = append(out, fmt.Sprintf("%d-%s", v.NodeID, v.DirectoryID))
	}
	return out
}

// loadSnapshot gives the newest snapshot to the listeners, before any batch.
func (n *Node) loadSnapshot() error {
	id := n.snaps.newest()
	if id.isBootstrap() {
		return nil
	}
	r, err := n.snaps.open(id)
	if err != nil {
		return err
	}
	return n.giveSnapshot(r)
}

// giveSnapshot passes a snapshot to the listeners, and closes it. They share the open file,
// because a newer snapshot may delete its name at any time.
func (n *Node) giveSnapshot(r *SnapshotReader) error {
	for _, l := range n.listeners {
		l.OnSnapshot(r)
	}
	if err := r.close(); err != nil {
		return errorf("close snapshot: %w", err)
	}
	return nil
}
