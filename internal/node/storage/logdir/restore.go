package logdir

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// RestoreMetaProperties writes meta.properties again in each of o.Paths where the node's record proves that it is lost
// or damaged, and tells o.OnReport. Whatever it cannot restore, OpenAll refuses with a remedy.
func RestoreMetaProperties(o Options) {
	found := map[string]noderecord.Owner{}
	for _, path := range o.Paths {
		meta, err := ReadMetaProperties(o.FS, path)
		switch {
		case err == nil && meta.NodeID != o.NodeID: // the start is refused anyway
			return
		case err == nil:
			found[path] = noderecord.Owner{ClusterID: meta.ClusterID, Directory: meta.DirectoryID}
		case errors.Is(err, ErrNotFormatted), errors.Is(err, checkpoint.ErrCorrupt):
			found[path] = noderecord.Owner{}
		}
	}
	for _, path := range o.Paths {
		owner, readable := found[path]
		if !readable {
			continue
		}
		if restored, err := restore(o, path, owner); err != nil {
			o.OnReport(path, fmt.Errorf("%s is missing or damaged, and could not be written again: %w", MetaPropertiesFile, err))
		} else if restored {
			o.OnReport(path, fmt.Errorf("%s was missing or damaged, and is written again with the ids in %s", MetaPropertiesFile, RecordFile))
		}
	}
}

func restore(o Options, path string, found noderecord.Owner) (restored bool, err error) {
	r, unknown := readRecord(o.FS, path)
	if unknown != nil || !r.HasNodeID || r.NodeID != o.NodeID || r.Owner() == found {
		return false, nil
	}
	points, _ := checkpoint.ReadOffsets(o.FS, filepath.Join(path, checkpoint.RecoveryPointFile)) // a damaged one says nothing
	if !r.Corrects(found, noderecord.Checkpoints{RecoveryPoints: points}) {
		return false, nil
	}
	lock, err := o.FS.Lock(filepath.Join(path, LockFile))
	if err != nil {
		return false, err
	}
	meta := MetaProperties{ClusterID: r.Node.ClusterID, NodeID: o.NodeID, DirectoryID: r.Directory}
	return true, errors.Join(writeMetaProperties(o.FS, path, meta, o.Now), lock.Close())
}

// Former returns those of some formatted directories that the node has had before another one took their place, such
// as a disk that is mounted at last. It reads them without their locks.
func Former(fsys vfs.FS, paths []string) (former []string) {
	var found []noderecord.Found
	for _, path := range paths {
		meta, _ := ReadMetaProperties(fsys, path) // without an id it is no former directory
		f := noderecord.Found{Path: filepath.Clean(path), ID: meta.DirectoryID}
		if r, err := readRecord(fsys, path); err == nil {
			f.Copy = &r
		}
		found = append(found, f)
	}
	node := noderecord.Merge(found)
	for i, path := range paths {
		if noderecord.IsFormer(node, found, i) {
			former = append(former, path)
		}
	}
	return former
}

// AreAllDirectories reports whether the node's record proves that the node needs nothing outside of some formatted
// directories. It reads them without their locks.
func AreAllDirectories(fsys vfs.FS, paths []string) bool {
	var found []noderecord.Found
	for _, path := range paths {
		r, err := readRecord(fsys, path)
		points, pointsErr := checkpoint.ReadOffsets(fsys, filepath.Join(path, checkpoint.RecoveryPointFile))
		if err != nil || pointsErr != nil || (noderecord.Checkpoints{RecoveryPoints: points}).Writer() == noderecord.OtherProgram {
			return false
		}
		found = append(found, noderecord.Found{ID: r.Directory, Copy: &r})
	}
	return len(found) > 0 && !slices.ContainsFunc(noderecord.Merge(found).Directories, func(d noderecord.Directory) bool {
		return !d.LeftOut && !slices.ContainsFunc(found, func(f noderecord.Found) bool { return f.ID == d.ID })
	})
}
