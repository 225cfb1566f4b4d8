package server

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
)

// continuableFile is beside restoringFile while all logs of the node are from the stored plan. So it is missing while those
// are being removed. It is empty.
const continuableFile = "restoring-logs"

func (r *restorer) continuablePath() string { return filepath.Join(r.cfg.MetadataDir, continuableFile) }

// beginDirectories leaves directories that are formatted and marked, and have nothing else but the logs that it continues.
func (r *restorer) beginDirectories(context.Context) error {
	r.hasBegun = true
	return r.lockDirectories(r.directoryOptions(r.newID, true), func() error {
		switch {
		case !r.repeats:
			return r.createMark(r.restoringPath())
		case r.continues:
			return r.removeMetadataLog()
		}
		if err := r.removeMark(r.continuablePath()); err != nil {
			return err
		}
		for _, d := range r.dirs.Dirs {
			if err := r.removeEarlierRestore(d); err != nil {
				return err
			}
		}
		return nil
	})
}

// createMark creates a file in one step. A temporary one would make the directory look used.
func (r *restorer) createMark(name string) error {
	f, err := r.fs.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), r.fs.SyncDir(r.cfg.MetadataDir))
}

func (r *restorer) removeMark(name string) error {
	if err := r.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return r.fs.SyncDir(r.cfg.MetadataDir)
}

// removeMetadataLog takes back what writeMetadataLog has done.
func (r *restorer) removeMetadataLog() error {
	for _, name := range []string{"bootstrap.checkpoint", "bootstrap.checkpoint.part", "__cluster_metadata-0"} {
		if err := r.fs.RemoveAll(filepath.Join(r.cfg.MetadataDir, name)); err != nil {
			return err
		}
	}
	if err := r.fs.SyncDir(r.cfg.MetadataDir); err != nil {
		return err
	}
	return r.forgetLostMetadata()
}

func (r *restorer) removeEarlierRestore(d *logdir.Dir) error {
	names, err := r.fs.List(d.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		isRecord := name == logdir.RecordFile || name == logdir.RecordFile+checkpoint.TempSuffix // it lists the logs
		holdsOtherDir := slices.ContainsFunc(r.directories(), func(path string) bool { return isWithin(path, d.Join(name)) })
		if name == restoringFile || logdir.FromFormat(name) && !isRecord || holdsOtherDir {
			continue
		}
		if err := r.fs.RemoveAll(d.Join(name)); err != nil {
			return err
		}
	}
	return r.fs.SyncDir(d.Path)
}

func isWithin(path, dir string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// freeBytes adds up the room of the data directories, which need not exist yet. Those on one file system count it twice.
func (r *restorer) freeBytes() *int64 {
	var sum int64
	for _, dir := range r.cfg.DataDirs {
		_, usableBytes, err := r.fs.Usage(dir)
		for errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
			_, usableBytes, err = r.fs.Usage(dir)
		}
		if err != nil {
			return nil
		}
		sum += usableBytes
	}
	return &sum
}
