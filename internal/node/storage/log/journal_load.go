package log

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// readJournal returns the entries that the last process has left, by partition.
func (d *dataDir) readJournal() (map[types.TopicPartition][]journal.Entry, error) {
	found := map[types.TopicPartition][]journal.Entry{}
	for _, name := range journalFiles {
		entries, err := journal.Read(d.m.o.FS, d.dir.Join(name))
		if errors.Is(err, journal.ErrDamaged) {
			d.logger.Error("the disk has spoilt fsynced data; after a power cut, the last records of any partition here may be lost", "error", err)
			d.noteLossAnywhere()
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			found[e.TP] = append(found[e.TP], e)
		}
	}
	if d.dir.CleanStart && len(found) > 0 {
		d.logger.Warn("dropping a journal that Apache Kafka or an older build has ignored; the last records from before the crash or kill may be lost", "partitions", len(found))
		return nil, d.removeJournal()
	}
	return found, nil
}

// restoreDirectories makes the directories of new partitions again that a power cut has taken, and adds
// them to names. ext4 without a journal of its own can lose a directory whose name was fsynced.
//
// Another directory of the partition shows that it was deleted or moved. So a log that is created beside
// such a directory stays out of the journal until it is fsynced, and so does the copy of a move.
func (d *dataDir) restoreDirectories(names []string, journaled map[types.TopicPartition][]journal.Entry) ([]string, error) {
	missing := maps.Clone(journaled)
	for i := 0; i < len(names) && len(missing) > 0; i++ {
		if tp, _, err := ParseDirectoryName(names[i]); err == nil {
			delete(missing, tp)
		}
	}
	for tp, entries := range missing {
		if !slices.ContainsFunc(entries, journal.Entry.IsFirst) {
			continue
		}
		if _, _, err := ParseDirectoryName(tp.String()); err != nil {
			continue
		}
		if err := d.m.o.FS.MkdirAll(d.dir.Join(tp.String())); err != nil {
			return nil, err
		}
		names = append(names, tp.String())
	}
	return names, nil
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
func (d *dataDir) removeJournal() error {
	removed := false
	for _, name := range journalFiles {
		err := d.m.o.FS.Remove(d.dir.Join(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		removed = removed || err == nil
	}
	if !removed {
		return nil
	}
	return d.syncNames()
}
