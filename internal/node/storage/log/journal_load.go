package log

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// readJournal reads the entries that the last process has left, and compares the files with the node's record.
func (inv *inventory) readJournal() error {
	d := inv.d
	inv.journaled = map[types.TopicPartition][]journal.Entry{}
	var stamps [len(journal.Files)]uint64
	for i, name := range journal.Files {
		entries, err := journal.Read(d.m.o.FS, d.dir.Join(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if errors.Is(err, journal.ErrDamaged) {
			d.logger.Error("the disk has spoilt fsynced data; after a power cut, the last records of any partition here may be lost", "error", err)
			d.noteLossAnywhere()
		} else if err != nil {
			return err
		}
		for _, e := range entries {
			inv.journaled[e.TP] = append(inv.journaled[e.TP], e)
		}
		if stamps[i], err = journal.ReadStamp(d.m.o.FS, d.dir.Join(name)); err != nil {
			return err
		}
	}
	if !d.dir.CleanStart {
		inv.journalState = noderecord.CompareJournal(inv.known.Journal, stamps)
	} else if len(inv.journaled) > 0 {
		d.logger.Warn("dropping a journal that Apache Kafka or an older build has ignored; the last records from before the crash or kill may be lost", "partitions", len(inv.journaled))
		clear(inv.journaled)
		return d.removeJournal()
	}
	return nil
}

// restoreDirectories makes the directories of new partitions again that a power cut has taken, and adds
// them to inv.logs. ext4 without a journal of its own can lose a directory whose name was fsynced.
func (inv *inventory) restoreDirectories() error {
	for tp := range inv.journaled {
		if inv.logs[tp] != nil || !inv.restorable(tp) {
			continue
		}
		src := &source{tp: tp, path: inv.d.dir.Join(tp.String())}
		if err := inv.d.m.o.FS.MkdirAll(src.path); err != nil {
			return err
		}
		inv.describe(src)
		inv.logs[tp] = src
	}
	return nil
}

// restorable reports whether the journal has a log from its first batch on, and no directory has its partition's name.
//
// Another directory of the partition shows that it was deleted or moved. So a log that is created beside
// such a directory stays out of the journal until it is fsynced, and so does the copy of a move.
func (inv *inventory) restorable(tp types.TopicPartition) bool {
	if _, _, err := ParseDirectoryName(tp.String()); err != nil || !slices.ContainsFunc(inv.journaled[tp], journal.Entry.IsFirst) {
		return false
	}
	return !slices.ContainsFunc(inv.names, func(name string) bool {
		named, _, err := ParseDirectoryName(name)
		return err == nil && named == tp
	})
}

// restoreID writes the topic id of a new partition again, if only the journal has it.
func (d *dataDir) restoreID(src *source) error {
	first := slices.IndexFunc(src.journaled, journal.Entry.IsFirst)
	if !src.topicID.IsZero() || first < 0 || src.journaled[first].TopicID.IsZero() {
		return nil
	}
	src.topicID = src.journaled[first].TopicID
	return logdir.WritePartitionMetadata(d.m.o.FS, src.path, src.topicID)
}

// removeJournal removes the files, when all logs are fsynced and nobody appends.
//
// Without disk space or descriptors, the node's record keeps the stamps. A crash between two removals would then leave
// one file as it was recorded and the other missing, and the next start would take that for a loss. So the first file
// replaces the second in one rename, after which neither is as it was recorded.
func (d *dataDir) removeJournal() error {
	if err := d.dir.ForgetJournal(); err != nil && !vfs.IsShortage(err) {
		return err
	}
	disk := d.m.o.FS
	first, second := d.dir.Join(journal.Files[0]), d.dir.Join(journal.Files[1])
	err := disk.Rename(first, second)
	if vfs.IsFull(err) { // some file systems need room even for this
		err = removeAfterRestamp(disk, first, second)
	}
	if errors.Is(err, fs.ErrNotExist) {
		if _, err = disk.Stat(second); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	if err != nil {
		return err
	}
	if err := d.syncNames(); err != nil {
		return err
	}
	if err := disk.Remove(second); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.syncNames()
}

// removeAfterRestamp removes the first file, when the second has a stamp that no record knows. If there is no room for
// that either, it removes the file all the same, because nothing else can make room.
func removeAfterRestamp(disk vfs.FS, first, second string) error {
	err := journal.Restamp(disk, second)
	if err != nil && !vfs.IsShortage(err) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return disk.Remove(first)
}
