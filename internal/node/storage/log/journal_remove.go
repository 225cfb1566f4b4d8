package log

import (
	"errors"
	"io/fs"

	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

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
