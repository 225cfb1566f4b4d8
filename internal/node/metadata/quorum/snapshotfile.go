package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// File names. Apache Kafka 4.3 uses the same ones, except for the two marked as ours.
const (
	logDirName     = "__cluster_metadata-0"
	bootstrapFile  = "bootstrap.checkpoint"
	snapshotSuffix = ".checkpoint"
	partSuffix     = ".checkpoint.part"
	deletedSuffix  = ".checkpoint.deleted"
	corruptSuffix  = ".checkpoint.corrupt" // ours: a snapshot that failed its check
	// raftIndexFile maps snapshots to raft indexes. Each line is "offset epoch index", in
	// the format of Kafka's other text checkpoints. Ours.
	raftIndexFile = "raft-index-checkpoint"
)

// joinFile is empty. It is there from "cluster join", or a start with auto-join, until the node has become a voter.
const joinFile = "join-voters"

// name returns the file name without its suffix: 20 digits, a dash and 10 digits.
func (id SnapshotID) name() string { return fmt.Sprintf("%020d-%010d", id.Offset, id.Epoch) }

func (id SnapshotID) compare(o SnapshotID) int {
	if id.Epoch != o.Epoch {
		return int(id.Epoch) - int(o.Epoch)
	}
	switch {
	case id.Offset < o.Offset:
		return -1
	case id.Offset > o.Offset:
		return 1
	}
	return 0
}

// isBootstrap reports whether id names the snapshot that Format writes.
func (id SnapshotID) isBootstrap() bool { return id == SnapshotID{} }

func parseSnapshotName(name string) (SnapshotID, bool) {
	base, ok := strings.CutSuffix(name, snapshotSuffix)
	if !ok || len(base) != 31 || base[20] != '-' {
		return SnapshotID{}, false
	}
	offset, err := strconv.ParseInt(base[:20], 10, 64)
	epoch, err2 := strconv.ParseInt(base[21:], 10, 32)
	if err != nil || err2 != nil || offset < 0 || epoch < 0 {
		return SnapshotID{}, false
	}
	return SnapshotID{offset, int32(epoch)}, true
}

func appendSnapshotID(dst []byte, id SnapshotID) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(dst, uint64(id.Offset)), uint32(id.Epoch))
}

func parseSnapshotID(b []byte) (SnapshotID, error) {
	if len(b) != 12 || binary.BigEndian.Uint64(b) > math.MaxInt64 || binary.BigEndian.Uint32(b[8:]) > math.MaxInt32 {
		return SnapshotID{}, fmt.Errorf("quorum: %d bytes are not a snapshot id", len(b))
	}
	return SnapshotID{int64(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[8:]))}, nil
}

// removeLeftovers removes the files of interrupted writes and deletions.
func removeLeftovers(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if err != nil {
		return fmt.Errorf("quorum: list %s: %w", dir, err)
	}
	for _, n := range names {
		if strings.HasSuffix(n, partSuffix) || strings.HasSuffix(n, deletedSuffix) || strings.HasSuffix(n, checkpoint.TempSuffix) {
			if err := fsys.Remove(filepath.Join(dir, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("quorum: remove leftover: %w", err)
			}
		}
	}
	return nil
}

// readRaftIndexes reads raft-index-checkpoint. A missing file means no indexes.
func readRaftIndexes(fsys vfs.FS, dir string) (map[SnapshotID]uint64, error) {
	out := map[SnapshotID]uint64{}
	data, err := checkpoint.ReadFile(fsys, filepath.Join(dir, raftIndexFile), maxSmallFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return out, nil
	}
	if err != nil {
		return out, err
	}
	lines := strings.Split(strings.TrimRight(string(data), "\n"), "\n")
	bad := fmt.Errorf("quorum: %s: %w", raftIndexFile, checkpoint.ErrCorrupt)
	if len(lines) < 2 || lines[0] != "0" || lines[1] != strconv.Itoa(len(lines)-2) {
		return out, bad
	}
	for _, line := range lines[2:] {
		var id SnapshotID
		var index uint64
		if n, err := fmt.Sscanf(line, "%d %d %d", &id.Offset, &id.Epoch, &index); err != nil || n != 3 || id.Offset < 0 || id.Epoch < 0 {
			return map[SnapshotID]uint64{}, bad
		}
		if line != raftIndexLine(id, index) {
			return map[SnapshotID]uint64{}, bad
		}
		out[id] = index
	}
	checksum, checked := out[checksumID]
	delete(out, checksumID)
	if checked && checksum != checksumOf(lines[2:len(lines)-1]) {
		return map[SnapshotID]uint64{}, bad
	}
	return out, nil
}

func writeRaftIndexes(fsys vfs.FS, dir string, indexes map[SnapshotID]uint64) error {
	ids := make([]SnapshotID, 0, len(indexes))
	for id := range indexes {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, SnapshotID.compare)
	var lines []string
	for _, id := range ids {
		lines = append(lines, raftIndexLine(id, indexes[id]))
	}
	lines = append(lines, raftIndexLine(checksumID, checksumOf(lines)))
	text := fmt.Sprintf("0\n%d\n%s\n", len(lines), strings.Join(lines, "\n"))
	return checkpoint.WriteFile(fsys, filepath.Join(dir, raftIndexFile), []byte(text))
}

func raftIndexLine(id SnapshotID, index uint64) string {
	return fmt.Sprintf("%d %d %d", id.Offset, id.Epoch, index)
}

// checksumID begins the last line of raftIndexFile, which has a checksum in the place of an index. With a wrong index, a
// voter would take its batches for other batches of its peers. Older releases write no such line, and pass over it.
var checksumID = SnapshotID{Offset: math.MaxInt64}

func checksumOf(lines []string) uint64 {
	return uint64(crc32.Checksum([]byte(strings.Join(lines, "\n")), castagnoli))
}
