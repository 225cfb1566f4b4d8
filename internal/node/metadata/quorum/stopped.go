package quorum

import (
	"errors"
	"path/filepath"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The lost voters may have gone further than the survivor, and brokers may have followed them. Refound
// skips this many epochs and offsets, so that nothing is numbered twice and every other node needs its snapshot.
const (
	skippedEpochs  = 100_000
	skippedOffsets = 1_000_000_000
)

// Stopped is the metadata log of a node that does not run. The caller holds the lock of its directory.
type Stopped struct {
	// Voters are the last ones in the log.
	Voters []Voter
	// Epoch, EndOffset and TimestampMs are those of the last batch.
	Epoch       int32
	EndOffset   int64
	TimestampMs int64
	// Incomplete means that the node is known to have had more, or had not caught up.
	Incomplete bool

	n *Node
}

// OpenStopped opens a log whatever its voters are, and also if a start would refuse it as damaged.
func OpenStopped(o Options) (*Stopped, error) {
	n, err := newNode(o)
	if err != nil {
		return nil, err
	}
	n.stopped = true
	if _, err := n.recover(); err != nil {
		return nil, err
	}
	last := n.meta.last()
	s := &Stopped{n: n, Voters: n.voters.voters, Epoch: last.epoch, EndOffset: last.end}
	mark, _ := checkpoint.ReadFile(n.fs, filepath.Join(n.dir, durableEndFile), maxSmallFileBytes) // without it, nothing is known
	if s.Incomplete, err = exists(n.fs, filepath.Join(n.dir, lostFile)); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	s.Incomplete = s.Incomplete || last.end < decodeDurableEnd(mark)
	return s, nil
}

// Close closes the files.
func (s *Stopped) Close() error { return s.n.Close() }

// Replay gives a listener the whole log as committed, and sets TimestampMs. What was not committed was
// proposed by a leader all the same, and may have been committed without this node knowing it.
func (s *Stopped) Replay(l Listener) error {
	s.n.listeners = []Listener{l, (*lastTime)(&s.TimestampMs)}
	if err := s.n.loadSnapshot(); err != nil {
		return err
	}
	o := observer{Node: s.n, delivered: s.n.meta.nearest(0), leaderHW: s.EndOffset}
	if err := o.publishCommitted(); err != nil {
		return err
	}
	l.OnCommitted(Committed{HighWatermark: s.EndOffset}) // nothing may follow the snapshot
	return nil
}

// lastTime is a listener that keeps the time of the last batch.
type lastTime int64

func (t *lastTime) OnCommitted(c Committed)      { *t = lastTime(c.Batches[len(c.Batches)-1].TimestampMs) }
func (t *lastTime) OnSnapshot(r *SnapshotReader) { *t = lastTime(r.LastContainedLogTimestampMs) }
func (*lastTime) OnLeadership(Leadership)        {}

// Refound replaces the log by a snapshot with the records, in which this node is the only voter. The rename of
// that file decides, so an interrupted Refound can be repeated. Call Close afterwards.
func (s *Stopped) Refound(records func(yield func(recordschema.MetadataRecord) bool)) error {
	n := s.n
	st, _ := loadQuorumState(n.fs, n.dir) // if it is damaged, the log has nearly the same epoch
	end := s.EndOffset + skippedOffsets
	p := point{index: uint64(end), end: end, epoch: max(s.Epoch, st.LeaderEpoch) + skippedEpochs} // no index is above its offset
	id, voters := SnapshotID{p.end, p.epoch}, voterSet{voters: []Voter{n.self()}, version: kraftVersion}
	part := filepath.Join(n.dir, id.name()+partSuffix)
	nowMs := n.opts.NowMs()
	err := writeSnapshotFile(n.fs, part, p.epoch, nowMs, snapshotContent{lastTimestampMs: nowMs, voters: &voters, records: records})
	if err == nil {
		err = saveHardState(n.fs, n.dir, &raftpb.HardState{Term: new(uint64(p.epoch))}, -1, &voters)
	}
	if err == nil {
		err = n.snaps.add(p, part)
	}
	if err != nil {
		return errors.Join(err, n.dropPart(part))
	}
	if err := n.meta.reset(p); err != nil {
		return errorf("start the log at the snapshot: %w", err)
	}
	return errors.Join(n.snaps.dropBefore(id), n.removeMark(lostFile))
}

func (n *Node) removeMark(name string) error { return removeDurably(n.fs, n.dir, name) }
