package inventory

import (
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Log is what is known of a partition's directory before its log is opened.
type Log struct {
	Partition types.TopicPartition
	// TopicID is zero if the directory has none.
	TopicID types.UUID
	Path    string
	// Clean is set if the last process closed the log properly.
	Clean bool
	// RecoveryPoint, LogStart and Cleaned are the recorded offsets, or 0.
	RecoveryPoint, LogStart, Cleaned int64
	// HolesFrom is the offset from which on a hole between two segments means lost records.
	HolesFrom int64
	Journaled []journal.Entry
}

// Inventory is what a start finds in one data directory. Compare changes it to what the start goes on with.
type Inventory struct {
	Dir   *logdir.Dir
	Known noderecord.Known
	// Names are all names in the directory.
	Names []string
	// Logs are the partition directories in service.
	Logs map[types.TopicPartition]*Log
	// Futures are the copies of moves between data directories, and Deleted the directories that wait for their removal.
	Futures, Deleted []*Log
	// Strays are the paths of the directories that were set aside. Prepare adds to them.
	Strays []string
	// HasStaleJournal is set if the journal must be removed at once. A start after this one would restore its records.
	HasStaleJournal bool

	// Refusal is why the directory must stay offline and as it is, or nil.
	Refusal error
	// Kept has the rows that must stay in the record although their logs are not here. They are the only proof of a
	// missing log, or belong to one whose new data directory has saved no row yet.
	Kept map[types.TopicPartition]noderecord.Partition
	// Dropped are the partitions whose rows no longer count. Those must leave the disk before anything is appended.
	Dropped []types.TopicPartition
	// MovedHere has the partitions whose directories came from another data directory, with that one's inventory.
	MovedHere map[types.TopicPartition]*Inventory

	fs        vfs.FS
	logger    *slog.Logger
	loss      *LossMarker
	journaled map[types.TopicPartition][]journal.Entry
	// journalState is JournalWhole after a clean stop.
	journalState noderecord.JournalState
	// aside are the logs that Prepare makes strays. They are no longer in Logs.
	aside []asideLog
}

// readsAtOnce is how many topic ids of a data directory are read in parallel.
const readsAtOnce = 64

// Take reads the names, the topic ids and the journal of a data directory. It changes no file.
func Take(fsys vfs.FS, dir *logdir.Dir, loss *LossMarker, logger *slog.Logger) (inv *Inventory, err error) {
	inv = &Inventory{
		Dir: dir, Known: dir.TakeKnown(), fs: fsys, logger: logger, loss: loss,
		Logs:      map[types.TopicPartition]*Log{},
		Kept:      map[types.TopicPartition]noderecord.Partition{},
		MovedHere: map[types.TopicPartition]*Inventory{},
	}
	if inv.Names, err = fsys.List(dir.Path); err != nil {
		return nil, err
	}
	if slices.Contains(inv.Names, LostFile) {
		if err := loss.read(); err != nil {
			return nil, err
		}
	}
	if err := inv.readJournal(); err != nil {
		return nil, err
	}
	for _, name := range inv.Names {
		if err := inv.add(name); err != nil {
			return nil, err
		}
	}
	if err := inv.readTopicIDs(); err != nil {
		return nil, err
	}
	return inv, nil
}

// add puts one name of the data directory into its list. A name that is not ours is not even looked at: it may be a
// link to a disk that hangs.
func (inv *Inventory) add(name string) error {
	tp, suffix, notOurs := ParseDirectoryName(name)
	if notOurs != nil || tp.Topic == types.ClusterMetadataTopic { // that one belongs to the quorum
		return nil
	}
	l := &Log{Partition: tp, Path: inv.Dir.Join(name), Clean: inv.Dir.CleanStart}
	if ok, err := inv.isDirectory(l.Path); !ok {
		return err
	}
	inv.describe(l)
	switch suffix {
	case DeleteSuffix:
		inv.Deleted = append(inv.Deleted, l)
	case StraySuffix:
		inv.logger.Warn("a partition directory is out of service and takes space until it is removed by hand", "directory", l.Path)
		inv.Strays = append(inv.Strays, l.Path)
	case FutureSuffix:
		inv.Futures = append(inv.Futures, l)
	default:
		inv.Logs[tp] = l
	}
	return nil
}

// isDirectory is for a name that the data directory has just listed. If that leads nowhere, it is a link, and the disk
// is sound.
func (inv *Inventory) isDirectory(path string) (bool, error) {
	info, err := inv.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ELOOP) || errors.Is(err, syscall.ENOTDIR) {
		return false, nil
	}
	return err == nil && info.IsDir(), err
}

// describe gives a log what this data directory has recorded and journaled for its partition.
func (inv *Inventory) describe(l *Log) {
	recorded := inv.Known.Partitions.Get(l.Partition)
	l.RecoveryPoint = recorded.RecoveryPoint
	l.LogStart = recorded.LogStart
	l.Cleaned = recorded.Cleaned
	l.HolesFrom = holesFrom(recorded, inv.Known.PointsKnown)
	l.Journaled = inv.journaled[l.Partition]
}

// holesFrom returns the offset from which on a hole between two segments means that
// records were lost. Below the recovery point everything was fsynced. Below the cleaner's
// offset, compaction may have removed whole segments, also in a data directory taken over
// from Apache Kafka. If neither offset is known, no hole counts as a loss.
func holesFrom(recorded noderecord.Partition, known bool) int64 {
	if !known {
		return math.MaxInt64
	}
	return max(recorded.RecoveryPoint, recorded.Cleaned)
}

func (inv *Inventory) readTopicIDs() error {
	var reads errgroup.Group
	reads.SetLimit(readsAtOnce)
	for _, l := range slices.Concat(inv.SortedLogs(), inv.Futures) {
		reads.Go(func() error { return inv.readTopicID(l) })
	}
	return reads.Wait()
}

func (inv *Inventory) readTopicID(l *Log) (err error) {
	l.TopicID, _, err = logdir.ReadPartitionMetadata(inv.fs, l.Path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		inv.logger.Warn("the topic id of a partition cannot be read", "partition", l.Partition.String(), "error", err)
		return nil
	}
	return err
}
