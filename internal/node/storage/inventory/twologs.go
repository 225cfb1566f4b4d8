package inventory

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// While a data directory is offline or left out, nothing can delete a log in it. If its partition is reassigned away and
// back, is copied again, or its topic is made anew, the broker creates a second log in another data directory, and the
// next start finds both. So a log that is created while data directories are away names them in a file, each with the
// generation of its copy of the node's record. If that generation belongs to the last run there, the log there
// has not been in service since, and is set aside, unless the new log is only a part of it.

// supersedesFile is an offset checkpoint with a noderecord.Stamp for each of those data directories.
const supersedesFile = "supersedes"

// Reach says which log in a data directory a new log supersedes. It is the offset of that directory's row.
type Reach int64

const (
	// LogOfOtherTopic is for a log whose data directory the broker has chosen. The metadata may still mean the other one.
	LogOfOtherTopic Reach = 0
	// AnyLog is for a log whose data directory the metadata has named, or that is copied from a complete replica.
	AnyLog Reach = 1
)

// Superseded has the data directories that are away while a log is created.
type Superseded map[noderecord.Directory]Reach

// Write puts the file into the directory of the new log.
func (s Superseded) Write(fsys vfs.FS, partitionDir string) error {
	rows := map[types.TopicPartition]int64{}
	for d, reach := range s {
		rows[noderecord.Stamp(d.ID, d.Generation)] = int64(reach)
	}
	return checkpoint.WriteOffsets(fsys, filepath.Join(partitionDir, supersedesFile), rows)
}

// asideLog is a log that is to become a stray.
type asideLog struct {
	*Log
	why string
	// isLoss is set if no other directory has the log of its partition.
	isLoss bool
}

// chooseAmongTwoLogs takes the logs out of the inventories that have given way to one in another data directory.
func chooseAmongTwoLogs(all []*Inventory, alone bool) {
	for _, winner := range all {
		for _, loser := range all {
			for tp, l := range winner.Logs {
				if loser == winner || !loser.knows(tp) {
					continue
				}
				if winner.isUnfinishedCopy(l, loser) {
					loser.Logs[tp].LogStart = max(loser.Logs[tp].LogStart, l.LogStart)
					winner.leaveOut(tp, "a data directory is back with a log that this copy had not caught up with")
				} else if why := whyItGivesWay(loser, winner, l, alone); why != "" {
					loser.leaveOut(tp, why)
				}
			}
		}
	}
}

// isUnfinishedCopy reports whether l, a log of this data directory, was to supersede the one in back, which has all
// that l has and more. Two logs with the same leader epoch at an offset are equal up to there. Only a clean stop tells
// where l ends.
func (inv *Inventory) isUnfinishedCopy(l *Log, back *Inventory) bool {
	old := back.Logs[l.Partition]
	if old == nil || old.TopicID != l.TopicID || !l.Clean || !inv.supersedes(l, back) {
		return false
	}
	end := l.RecoveryPoint
	isLonger := old.RecoveryPoint > end && back.reaches(filepath.Base(old.Path), old.RecoveryPoint)
	if !isLonger || inv.reaches(filepath.Base(l.Path), end+1) {
		return false
	}
	last, known := inv.epochAt(l, end)
	if !known {
		return end == l.LogStart
	}
	theirs, known := back.epochAt(old, max(end-1, last.StartOffset))
	return known && theirs.Epoch == last.Epoch
}

// epochAt returns the last leader epoch of a log that begins at or below offset.
func (inv *Inventory) epochAt(l *Log, offset int64) (found checkpoint.EpochEntry, known bool) {
	entries, err := checkpoint.ReadLeaderEpochs(inv.fs, filepath.Join(l.Path, checkpoint.LeaderEpochFile))
	for _, e := range entries {
		if e.StartOffset <= offset {
			found, known = e, err == nil
		}
	}
	return found, known
}

// whyItGivesWay says why what loser has of a partition gives way to l, a log of winner. It returns "" if nothing proves that.
func whyItGivesWay(loser, winner *Inventory, l *Log, alone bool) string {
	twin := loser.Logs[l.Partition]
	switch {
	case winner.supersedes(l, loser):
		return "a partition has got a new log in another data directory while this one was away"
	case twin == nil || !winner.hasServed(l):
		return ""
	case loser.Dir.Older && !winner.Dir.Older:
		return "a newer data directory has a log of the same partition"
	case !alone && loser.hasNeverServed(twin, l): // alone, it may have the only copy of a segment
		return "the log of a partition is in another data directory, and this directory of it was never in service"
	}
	return ""
}

// knows is also true if only the row or the journal is left of a log. A start may have ended after it set the log aside.
func (inv *Inventory) knows(tp types.TopicPartition) bool {
	return inv.Logs[tp] != nil || inv.hasTraceOf(tp)
}

func (inv *Inventory) hasTraceOf(tp types.TopicPartition) bool {
	return inv.journaled[tp] != nil || inv.Known.Partitions.Get(tp) != noderecord.Partition{}
}

// hasServed reports whether a log is known to have been in service in this data directory.
func (inv *Inventory) hasServed(l *Log) bool {
	return inv.hasTraceOf(l.Partition) && l.TopicID.MayBe(inv.Known.Partitions.Get(l.Partition).TopicID)
}

// hasNeverServed reports whether l is known to be a mere copy of the log served, or of some of its files. A log that
// goes further than that, or has a supersedesFile, may only be too new for the record.
func (inv *Inventory) hasNeverServed(l, served *Log) bool {
	if !inv.Known.PointsKnown || inv.hasTraceOf(l.Partition) {
		return false
	}
	if !l.TopicID.IsZero() && inv.reaches(filepath.Base(l.Path), served.RecoveryPoint+1) {
		return false
	}
	_, err := inv.fs.Stat(filepath.Join(l.Path, supersedesFile))
	return errors.Is(err, fs.ErrNotExist)
}

func (inv *Inventory) leaveOut(tp types.TopicPartition, why string) {
	if l := inv.Logs[tp]; l != nil {
		inv.aside = append(inv.aside, asideLog{Log: l, why: why})
	}
	delete(inv.Logs, tp)
	delete(inv.journaled, tp)
	inv.Known.Partitions.Delete(tp)
	inv.Dropped = append(inv.Dropped, tp)
}

// supersedes reports whether l, a log of this data directory, has taken the place of the one in older.
func (inv *Inventory) supersedes(l *Log, older *Inventory) bool {
	oldID := older.Known.Partitions.Get(l.Partition).TopicID
	if old := older.Logs[l.Partition]; old != nil {
		oldID = old.TopicID
	}
	rows, err := checkpoint.ReadOffsets(inv.fs, filepath.Join(l.Path, supersedesFile))
	if err != nil {
		inv.logger.Warn("a file that tells two logs of a partition apart cannot be read", "error", err)
	}
	reach, listed := older.Known.RowOfLastRun(older.Dir.ID, rows)
	return listed && (Reach(reach) == AnyLog || !l.TopicID.MayBe(oldID))
}
