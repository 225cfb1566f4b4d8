package quorum

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The voters of Apache Kafka cannot simply go on as ours. Their logs have no raft indexes, and each has
// been trimmed at another offset, so counting batches would give different ones. So they begin again from
// one snapshot:
//
//  1. Each saves what its log amounts to, as a snapshot in a directory of the operator's.
//  2. Each gets the files of all voters, and replaces its log with the newest. By raft's own rule for
//     elections, that one has all that was ever committed.
//
// Afterwards all have the same log. The voters stay who they were, and any majority can start.

// savedPrefix begins the name of a saved snapshot: controller.NODE.CLUSTER.OFFSET-EPOCH.checkpoint.
const savedPrefix = "controller."

// Adoption is one controller's part in taking over a quorum of Apache Kafka. The caller has locked Dir.
type Adoption struct {
	FS        vfs.FS
	Dir       string // metadata.log.dir
	NodeID    int32
	ClusterID string
	// StaticVoters is controller.quorum.voters, which counts if the log records none.
	StaticVoters []int32
	// Exchange is the directory of the saved snapshots.
	Exchange string
	NowMs    int64
}

// Done reports whether the log is that of a voter of ours.
func (a Adoption) Done() (bool, error) {
	return exists(a.FS, filepath.Join(a.Dir, logDirName, durableEndFile))
}

// Voters returns the ids of the voters according to l.
func (a Adoption) Voters(l *KafkaLog) []int32 {
	if ids := l.VoterIDs(); len(ids) > 0 {
		return ids
	}
	return slices.Sorted(slices.Values(a.StaticVoters))
}

func (a Adoption) savedPath(node int32, id SnapshotID) string {
	return filepath.Join(a.Exchange, fmt.Sprintf("%s%d.%s.%s%s", savedPrefix, node, a.ClusterID, id.name(), snapshotSuffix))
}

// Save writes this controller's log into Exchange, and returns the path of the file.
func (a Adoption) Save(own *KafkaLog) (string, error) {
	path := a.savedPath(a.NodeID, own.End)
	return path, a.write(own, path)
}

func (a Adoption) write(l *KafkaLog, path string) error {
	part := path + ".part"
	err := writeSnapshotFile(a.FS, part, l.End.Epoch, a.NowMs, snapshotContent{
		lastTimestampMs: l.lastTimestampMs, voters: &l.voters,
		records: func(yield func(recordschema.MetadataRecord) bool) { image.WriteRecords(l.Image, yield) },
	})
	if err != nil {
		return err
	}
	return installSnapshot(a.FS, part, path)
}

// saved returns where the log of each controller ends, by its newest file in Exchange.
func (a Adoption) saved() (map[int32]SnapshotID, error) {
	names, err := a.FS.List(a.Exchange)
	if err != nil {
		return nil, err
	}
	ends := map[int32]SnapshotID{}
	for _, name := range names {
		number, rest, _ := strings.Cut(strings.TrimPrefix(name, savedPrefix), ".")
		node, err := strconv.ParseInt(number, 10, 32)
		id, ok := parseSnapshotName(strings.TrimPrefix(rest, a.ClusterID+"."))
		if err == nil && ok && id.compare(ends[int32(node)]) >= 0 {
			ends[int32(node)] = id
		}
	}
	return ends, nil
}

// Newest returns the newest log in Exchange, and the controller that it is from. It refuses unless every
// voter has saved its log there: only then do all of them choose the same.
func (a Adoption) Newest(own *KafkaLog) (newest *KafkaLog, from int32, err error) {
	ends, err := a.saved()
	if err != nil {
		return nil, 0, err
	}
	if end, ok := ends[a.NodeID]; ok && end != own.End {
		return nil, 0, fmt.Errorf("the log of node %d ended at offset %d when it was saved, and ends at offset %d now, so Apache Kafka has run since. Save again on every controller",
			a.NodeID, end.Offset, own.End.Offset)
	}
	if err := a.allSaved(ends, []int32{a.NodeID}); err != nil {
		return nil, 0, err
	}
	from = slices.MaxFunc(slices.Sorted(maps.Keys(ends)), func(x, y int32) int { return ends[x].compare(ends[y]) })
	if newest, err = readKafkaSnapshot(a.FS, a.savedPath(from, ends[from]), ends[from]); err != nil {
		return nil, 0, err
	}
	return newest, from, a.allSaved(ends, a.Voters(newest))
}

func (a Adoption) allSaved(ends map[int32]SnapshotID, nodes []int32) error {
	missing := slices.DeleteFunc(nodes, func(id int32) bool { _, ok := ends[id]; return ok })
	if len(missing) > 0 {
		return fmt.Errorf("%s lacks the files of the controllers %v of cluster %s; one of them may have the newest metadata", a.Exchange, missing, a.ClusterID)
	}
	return nil
}

// Install replaces own with newest, and returns the directory that own has been moved to. If it is
// interrupted, Resume and then Install complete it.
func (a Adoption) Install(own, newest *KafkaLog) (aside string, err error) {
	logDir, aside := filepath.Join(a.Dir, logDirName), a.strayPath(own.End)
	if err := a.stage(a.stagePath(), newest); err != nil {
		return "", err
	}
	if err := a.move(logDir, aside); err != nil {
		return "", err
	}
	return aside, a.move(a.stagePath(), logDir)
}

// strayPath returns a name for a log that ends at id, which both Kafka and Tidemark pass over.
func (a Adoption) strayPath(id SnapshotID) string {
	return filepath.Join(a.Dir, fmt.Sprintf("%s.%016x%016x%s", logDirName, id.Epoch, id.Offset, segments.StraySuffix))
}

// stagePath is where the new log is prepared. No log of Kafka's ends in that epoch.
func (a Adoption) stagePath() string { return a.strayPath(SnapshotID{Epoch: math.MaxInt32}) }

// stage makes the log of a voter that has l as its only snapshot. The snapshot's offset serves as its raft index.
func (a Adoption) stage(dir string, l *KafkaLog) error {
	if err := errors.Join(a.FS.RemoveAll(dir), a.FS.MkdirAll(dir), a.FS.SyncDir(a.Dir)); err != nil {
		return err
	}
	voters := l.voters
	if voters.version == 0 {
		for _, id := range a.Voters(l) {
			voters.voters = append(voters.voters, Voter{NodeID: id})
		}
	}
	return errors.Join(
		a.write(l, filepath.Join(dir, l.End.name()+snapshotSuffix)),
		writeRaftIndexes(a.FS, dir, map[SnapshotID]uint64{l.End: uint64(l.End.Offset)}),
		saveHardState(a.FS, dir, &raftpb.HardState{Term: new(uint64(l.End.Epoch))}, -1, &voters),
		checkpoint.WriteFile(a.FS, filepath.Join(dir, durableEndFile), encodeDurableEnd(l.End.Offset)),
	)
}

func (a Adoption) move(from, to string) error {
	if err := a.FS.Rename(from, to); err != nil {
		return err
	}
	return a.FS.SyncDir(a.Dir)
}

// Resume completes an Install that was interrupted between its two renames, or before the fsync of the second.
func (a Adoption) Resume() error {
	logDir := filepath.Join(a.Dir, logDirName)
	there, err := exists(a.FS, logDir)
	staged, stagedErr := exists(a.FS, a.stagePath())
	if err = errors.Join(err, stagedErr); err == nil && staged && !there {
		return a.move(a.stagePath(), logDir)
	}
	return errors.Join(err, a.FS.SyncDir(a.Dir))
}
