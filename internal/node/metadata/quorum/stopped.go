package quorum

import (
	"errors"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The lost voters may have gone further than the survivor, and brokers may have followed them. Refound
// skips this many epochs and offsets, so that nothing is numbered twice and every other node needs its snapshot.
const (
	skippedEpochs  = 100_000
	skippedOffsets = 1_000_000_000
)

// Stopped is the metadata log of a node that does not run. The caller holds the lock of its directory. Only Refound
// changes files.
type Stopped struct {
	// Voters are the last ones in the log.
	Voters []Voter
	// Epoch, EndOffset and TimestampMs are those of the last batch before any damage.
	Epoch       int32
	EndOffset   int64
	TimestampMs int64
	// Incomplete means that the node is known to have had more, or had not caught up.
	Incomplete bool
	// Refusal is why a start with these options would refuse the log, or nil.
	Refusal error
	// Salvaged counts the whole batches behind damage that Image has used.
	Salvaged int

	n     *Node
	found *evidence
}

// OpenStopped reads a log whatever its voters are, and also if a start would refuse it as damaged.
func OpenStopped(o Options) (*Stopped, error) {
	n, err := newNode(o)
	if err != nil {
		return nil, err
	}
	e, err := n.collectEvidence()
	if err != nil {
		return nil, err
	}
	return &Stopped{
		n: n, found: e, Voters: n.voters.voters, Epoch: e.epoch(), EndOffset: e.end(),
		Incomplete: e.marked || n.loss(e) != "" || n.lossByRecord(e) != "",
		Refusal:    n.checkEvidence(e),
	}, nil
}

// isOnlyCopy reports whether nothing tells of another voter.
func (s *Stopped) isOnlyCopy() bool { return !s.found.durable.exists && len(s.n.othersLocked()) == 0 }

// Image returns the metadata at the end of the log, and sets TimestampMs and Salvaged. What was not committed was
// proposed by a leader all the same, and may have been committed without this node knowing it.
//
// Damage costs only the batches that it has hit. Those behind it count too, except for records that make no sense
// without the lost ones.
func (s *Stopped) Image() (*image.Image, error) {
	r := &kafkaReplay{fs: s.n.fs, state: image.NewState(image.Empty())}
	if id := s.found.snapshot; !id.isBootstrap() {
		if err := r.snapshot(s.n.snaps.path(id), id); err != nil {
			return nil, err
		}
	}
	err := s.eachBatch(func(b record.Batch, at filePosition) error {
		if !s.found.usable.contains(at) || b.NextOffset() <= s.found.snapshot.Offset {
			return nil
		}
		return r.batch(b)
	})
	if err != nil {
		return nil, err
	}
	s.TimestampMs = r.lastTimestampMs
	if s.Incomplete && (s.found.followed || s.isOnlyCopy()) {
		if err := s.salvage(r.state); err != nil {
			return nil, err
		}
	}
	return r.state.Image(s.EndOffset-1, s.Epoch), nil
}

// salvage applies the whole batches behind the usable stretch.
func (s *Stopped) salvage(state *image.State) error {
	if !state.Current().Features.Has(image.FeatureMetadataVersion) { // the damage has hit the cluster's first records
		first, err := ReadBootstrap(s.n.fs, s.n.opts.Dir)
		if err != nil {
			return err
		}
		replayWhatFits(state, first)
	}
	return s.eachBatch(func(b record.Batch, at filePosition) error {
		if !s.found.isBehindUsable(b, at) {
			return nil
		}
		decoded, err := decodeBatch(b)
		s.Salvaged++
		replayWhatFits(state, decoded.Records)
		return err
	})
}

func replayWhatFits(state *image.State, records []recordschema.MetadataRecord) {
	for _, r := range records {
		_ = state.Replay(r) // a record that does not fit changes nothing
	}
}

func (s *Stopped) eachBatch(visit func(record.Batch, filePosition) error) error {
	for _, base := range s.found.segments {
		if _, err := scanSegment(s.n.fs, s.n.dir, base, visit); err != nil {
			return err
		}
	}
	return nil
}

// Refound replaces the log by a snapshot with the records, in which this node is the only voter. The rename of
// that file decides, so an interrupted Refound can be repeated.
func (s *Stopped) Refound(records func(yield func(recordschema.MetadataRecord) bool)) error {
	n := s.n
	st, _ := loadQuorumState(n.fs, n.dir) // if it is damaged, the log has nearly the same epoch
	known := append([]int64{s.EndOffset, s.found.durable.offset, n.knownEnd(s.found), n.opts.RecordedEnd}, s.found.segments...)
	end := slices.Max(known) + skippedOffsets
	epoch := max(s.Epoch, st.LeaderEpoch)
	for _, id := range n.snaps.damaged {
		epoch = max(epoch, id.Epoch)
	}
	p := point{index: uint64(end), end: end, epoch: epoch + skippedEpochs} // no index is above its offset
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
	if err := n.snaps.tidy(n.log); err != nil {
		return err
	}
	store, err := openStore(n.opts, n.dir, p.end) // which empties a log that ends below the snapshot
	if err != nil {
		return err
	}
	if err := store.Close(false); err != nil {
		return errorf("start the log at the snapshot: %w", err)
	}
	return errors.Join(n.snaps.dropBefore(id), n.removeMark(lostFile))
}

func (n *Node) removeMark(name string) error { return removeDurably(n.fs, n.dir, name) }
