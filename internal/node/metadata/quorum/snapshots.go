package quorum

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// snapshots tracks the snapshot files of the partition directory. mu guards the fields.
// writeMu allows only one writer of files at a time and is locked before mu.
type snapshots struct {
	fs  vfs.FS
	dir string

	writeMu sync.Mutex
	mu      sync.Mutex
	ids     []SnapshotID // oldest first, including the bootstrap snapshot
	indexes map[SnapshotID]uint64
	// damaged are the snapshots that the start has found, that are newer than ids and cannot be read. The newest is first.
	damaged []SnapshotID
}

// readSnapshots finds the newest whole snapshot among the files of dir. It changes nothing.
func readSnapshots(fsys vfs.FS, dir string, names []string, log *slog.Logger) (s *snapshots, err error) {
	s = &snapshots{fs: fsys, dir: dir}
	for _, name := range names {
		if id, ok := parseSnapshotName(name); ok {
			s.ids = append(s.ids, id)
		}
	}
	slices.SortFunc(s.ids, SnapshotID.compare)
	if s.indexes, err = readRaftIndexes(fsys, dir); err != nil {
		log.Warn("the raft index checkpoint cannot be read", "file", filepath.Join(dir, raftIndexFile), "err", err)
		s.indexes = map[SnapshotID]uint64{}
	}
	for len(s.ids) > 0 {
		id := s.ids[len(s.ids)-1]
		err := s.check(id)
		if err == nil {
			break
		}
		if !isDamage(err) {
			return nil, err
		}
		log.Error("a metadata snapshot is damaged", "snapshot", id.name(), "err", err)
		s.ids, s.damaged = s.ids[:len(s.ids)-1], append(s.damaged, id)
	}
	return s, nil
}

// isDamage reports whether an error is about the bytes of a file, and not about reading them.
func isDamage(err error) bool {
	return errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrShort) || errors.Is(err, record.ErrMagic)
}

// tidy sets the damaged snapshots aside, and removes the files of interrupted writes and deletions.
func (s *snapshots) tidy(log *slog.Logger) error {
	for _, id := range s.damaged {
		log.Warn("setting a damaged metadata snapshot aside", "snapshot", id.name())
		if err := s.fs.Rename(s.path(id), filepath.Join(s.dir, id.name()+corruptSuffix)); err != nil {
			return errorf("set a damaged snapshot aside: %w", err)
		}
	}
	s.damaged = nil
	return removeLeftovers(s.fs, s.dir)
}

func (s *snapshots) check(id SnapshotID) error {
	r, err := s.open(id)
	if err != nil {
		return err
	}
	return errors.Join(r.verify(), r.close())
}

func (s *snapshots) path(id SnapshotID) string {
	return filepath.Join(s.dir, id.name()+snapshotSuffix)
}

func (s *snapshots) open(id SnapshotID) (*SnapshotReader, error) {
	return openSnapshot(s.fs, s.path(id), id)
}

// newest returns the newest snapshot. The result is zero if there is none, or only the
// bootstrap snapshot.
func (s *snapshots) newest() SnapshotID {
	id, _ := s.newestAny()
	return id
}

func (s *snapshots) newestAny() (SnapshotID, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ids) == 0 {
		return SnapshotID{}, false
	}
	return s.ids[len(s.ids)-1], true
}

func (s *snapshots) has(id SnapshotID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.ids, id)
}

func (s *snapshots) list() []SnapshotID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.ids)
}

// add installs a snapshot file. It first makes the snapshot's raft index durable, because
// a start needs the index of every snapshot it finds.
func (s *snapshots) add(p point, part string) error {
	id := SnapshotID{p.end, p.epoch}
	s.mu.Lock()
	indexes := map[SnapshotID]uint64{id: p.index}
	for _, known := range s.ids {
		if i, ok := s.indexes[known]; ok {
			indexes[known] = i
		}
	}
	s.mu.Unlock()
	if err := writeRaftIndexes(s.fs, s.dir, indexes); err != nil {
		return errorf("%w", err)
	}
	if err := installSnapshot(s.fs, part, s.path(id)); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.indexes = indexes
	if !slices.Contains(s.ids, id) {
		s.ids = append(s.ids, id)
		slices.SortFunc(s.ids, SnapshotID.compare)
	}
	return nil
}

// dropBefore removes the files of snapshots older than id.
func (s *snapshots) dropBefore(id SnapshotID) error {
	s.mu.Lock()
	var old []SnapshotID
	s.ids = slices.DeleteFunc(s.ids, func(x SnapshotID) bool {
		if x.compare(id) < 0 {
			old = append(old, x)
			return true
		}
		return false
	})
	s.mu.Unlock()
	for _, x := range old {
		if err := s.fs.Remove(s.path(x)); err != nil {
			return errorf("remove snapshot: %w", err)
		}
	}
	return nil
}

// TakeSnapshot writes the image as a snapshot of the log up to and including im.Offset,
// which must be committed and the end of a batch. Then it deletes older snapshots and
// segments as retention allows. It does nothing if this snapshot or a newer one exists.
func (n *Node) TakeSnapshot(im *image.Image) (SnapshotID, error) {
	n.snaps.writeMu.Lock()
	defer n.snaps.writeMu.Unlock()
	id := SnapshotID{im.Offset + 1, im.Epoch}
	if st := n.Status(); st.Failed != nil {
		return id, st.Failed
	}
	if n.snaps.newest().Offset > id.Offset { // downloaded; retention must not count on it before raft has installed it
		return id, nil
	}
	p, err := n.snapshotPoint(id)
	if err != nil || n.snaps.has(id) {
		return id, err
	}
	lastTimestampMs, err := n.timestampAt(p)
	if err != nil {
		return id, err
	}
	n.mu.Lock()
	voters := n.history.at(p.index)
	n.mu.Unlock()
	part := filepath.Join(n.dir, id.name()+partSuffix)
	err = writeSnapshotFile(n.fs, part, id.Epoch, n.opts.NowMs(), snapshotContent{
		lastTimestampMs: lastTimestampMs, voters: &voters,
		records: func(yield func(recordschema.MetadataRecord) bool) { image.WriteRecords(im, yield) },
	})
	older := n.snaps.newest()
	if err == nil {
		err = n.snaps.add(p, part)
	}
	if err != nil {
		return id, errors.Join(err, n.dropPart(part))
	}
	n.compact(p, older)
	return id, n.clean()
}

// dropPart removes the part file of a failed write. The log may need its disk space.
func (n *Node) dropPart(part string) error {
	if err := n.fs.Remove(part); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errorf("remove a partial snapshot: %w", err)
	}
	return nil
}

// snapshotPoint checks that a snapshot may be taken at id, as
// KafkaRaftLog.createNewSnapshot does.
func (n *Node) snapshotPoint(id SnapshotID) (point, error) {
	if hw := n.hw.Load(); id.Offset <= 0 || id.Offset > hw {
		return point{}, errorf("no snapshot at offset %d, the high watermark is %d", id.Offset, hw)
	}
	p, ok := n.meta.boundary(id.Offset)
	if !ok {
		return point{}, errorf("no snapshot at offset %d: no batch ends there, or the log does not reach back to it", id.Offset)
	}
	if p.epoch != id.Epoch {
		return point{}, errorf("no snapshot at offset %d: its epoch is %d, not %d", id.Offset, p.epoch, id.Epoch)
	}
	return p, nil
}

// timestampAt returns the append time of the last batch before p.
func (n *Node) timestampAt(p point) (int64, error) {
	data, err := n.meta.store.Read(p.end-1, 1)
	if err != nil || len(data) == 0 {
		return 0, errorf("read the batch before offset %d: %w", p.end, err)
	}
	b, err := record.Parse(data)
	if err != nil {
		return 0, errorf("read the batch before offset %d: %w", p.end, err)
	}
	return b.MaxTimestamp(), nil
}

// compact removes from memory the batches that the snapshot covers. With several voters
// it keeps those after the previous snapshot, so that a voter slightly behind can still
// catch up from the log.
func (n *Node) compact(p point, older SnapshotID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.history.compact(p.index)
	keep := p
	if len(n.voters.voters)+len(n.learners) > 1 {
		if q, ok := n.meta.boundary(older.Offset); ok {
			keep = q
		}
	}
	n.meta.compact(p, keep)
}

// forgetBefore stops raft from asking for batches that are about to be deleted.
func (n *Node) forgetBefore(offset int64) {
	p, ok := n.meta.boundary(offset)
	if !ok {
		return // already removed from memory
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.meta.compact(p, p)
}

// clean deletes old snapshots and the log segments that only they needed
// (KafkaRaftLog.maybeClean). It deletes the oldest snapshot while log and snapshots
// together are too large or that snapshot is too old. The newest one always stays.
func (n *Node) clean() error {
	ids := n.snaps.list()
	total := n.meta.store.SizeBytes()
	sizes := make([]int64, len(ids))
	stamps := make([]int64, len(ids))
	for i, id := range ids {
		r, err := n.snaps.open(id)
		if isDamage(err) { // it counts as very old
			continue
		}
		if err != nil {
			return err
		}
		sizes[i], stamps[i] = r.SizeBytes, r.LastContainedLogTimestampMs
		total += r.SizeBytes
		if err := r.close(); err != nil {
			return errorf("close snapshot: %w", err)
		}
	}
	for i := 0; i+1 < len(ids); i++ {
		tooLarge := n.opts.Config.RetentionBytes >= 0 && total > n.opts.Config.RetentionBytes
		tooOld := n.opts.Config.RetentionMs >= 0 && n.opts.NowMs()-stamps[i] > n.opts.Config.RetentionMs
		if !tooLarge && !tooOld {
			return nil
		}
		logSize := n.meta.store.SizeBytes()
		n.forgetBefore(ids[i+1].Offset)
		if err := n.meta.store.DeleteBefore(ids[i+1].Offset); err != nil {
			return errorf("delete old metadata segments: %w", err)
		}
		if err := n.snaps.dropBefore(ids[i+1]); err != nil {
			return err
		}
		total -= sizes[i] + logSize - n.meta.store.SizeBytes()
	}
	return nil
}

// applySnapshot resets the log to start after a snapshot from the leader. The file is
// already on this disk (see receive).
func (n *Node) applySnapshot(s *raftpb.Snapshot) error {
	id, err := parseSnapshotID(s.GetData())
	if err != nil {
		return err
	}
	r, err := n.restartAt(point{s.GetMetadata().GetIndex(), id.Offset, id.Epoch})
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.setInstalledLocked(r)
	return nil
}

// setInstalledLocked replaces the snapshot that waits for the listeners.
func (n *Node) setInstalledLocked(r *SnapshotReader) {
	if n.installed != nil {
		_ = n.installed.close() // it was only read
	}
	n.installed = r
}

// restartAt empties the log and makes it start after the snapshot at p. It outlasts a shortage,
// and returns the open snapshot.
func (n *Node) restartAt(p point) (r *SnapshotReader, err error) {
	err = n.outlast("metadata log", func() (err error) {
		n.snaps.writeMu.Lock() // a snapshot of our own may be deleting old segments
		defer n.snaps.writeMu.Unlock()
		if r, err = n.snaps.open(SnapshotID{p.end, p.epoch}); err != nil {
			return err
		}
		if err = n.resetTo(p, r); err != nil {
			_ = r.close() // it was only read
		}
		return err
	})
	return r, err
}

func (n *Node) resetTo(p point, r *SnapshotReader) error {
	if err := n.meta.reset(p); err != nil {
		return errorf("start the log at the snapshot: %w", err)
	}
	n.mu.Lock()
	n.committed = p
	n.durableEnd.Store(p.end)
	n.hw.Store(max(n.hw.Load(), p.end))
	n.broadcastLocked()
	n.mu.Unlock()
	n.raiseCommittedEnd(p.end)
	// The log no longer continues older snapshots, so nobody could use them.
	return n.snaps.dropBefore(r.ID)
}

// ReadSnapshot serves FetchSnapshot. Its errors carry SNAPSHOT_NOT_FOUND,
// POSITION_OUT_OF_RANGE or KAFKA_STORAGE_ERROR.
func (n *Node) ReadSnapshot(id SnapshotID, position int64, maxBytes int) (SnapshotChunk, error) {
	if !n.snaps.has(id) || id.isBootstrap() {
		return SnapshotChunk{}, kerrors.New(kerrors.SnapshotNotFound, "no snapshot %s", id.name())
	}
	f, err := n.fs.Open(n.snaps.path(id))
	if err != nil {
		return SnapshotChunk{}, kerrors.Wrap(kerrors.SnapshotNotFound, err, "snapshot %s", id.name())
	}
	size, err := f.Size()
	if err == nil && (position < 0 || position >= size) {
		return SnapshotChunk{}, errors.Join(
			kerrors.New(kerrors.PositionOutOfRange, "position %d of a snapshot of %d bytes", position, size), f.Close())
	}
	var data []byte
	if err == nil {
		data = make([]byte, min(size-position, int64(max(maxBytes, 1)), maxFetchBytes))
		_, err = f.ReadAt(data, position)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return SnapshotChunk{}, kerrors.Wrap(kerrors.KafkaStorageError, err, "read snapshot %s", id.name())
	}
	return SnapshotChunk{Data: data, TotalBytes: size}, nil
}
