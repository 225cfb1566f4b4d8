package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// evidence is what a locked directory says about the past. Reading it changes nothing.
type evidence struct {
	unformatted   bool
	hasPartitions bool
	copy          *noderecord.Record
	checkpoints   noderecord.Checkpoints
	marker        marker
}

// readEvidence fsyncs the directory first, because the last process may have ended between a rename and its fsync. If the
// other copies of the record repeated what a power cut then takes back, this directory would look like an old copy.
func (op *opener) readEvidence(d *Dir) (e evidence, err error) {
	if err := d.fs.SyncDir(d.Path); err != nil && !vfs.IsFull(err) { // a full disk must not stop a start
		return e, fmt.Errorf("data directory: %w", err)
	}
	if e.copy, err = op.readCopy(d); err != nil {
		return e, err
	}
	names, err := d.fs.List(d.Path)
	if err != nil {
		return e, fmt.Errorf("data directory: %w", err)
	}
	e.hasPartitions = slices.ContainsFunc(names, isPartition)
	for _, file := range []struct {
		name string
		rows *noderecord.Checkpoint
	}{
		{checkpoint.RecoveryPointFile, &e.checkpoints.RecoveryPoints},
		{checkpoint.LogStartFile, &e.checkpoints.LogStarts},
		{checkpoint.CleanerFile, &e.checkpoints.Cleaned},
	} {
		*file.rows, err = checkpoint.ReadOffsets(d.fs, d.Join(file.name))
		if errors.Is(err, checkpoint.ErrCorrupt) {
			op.o.OnReport(d.Path, fmt.Errorf("a checkpoint does not parse; its offsets are taken from %s or from the logs: %w", RecordFile, err))
		} else if err != nil {
			return e, err
		}
	}
	e.marker, err = readCleanShutdown(d.fs, d.Path)
	return e, err
}

var partitionName = regexp.MustCompile(`.-[0-9]+$`)

func isPartition(name string) bool {
	return partitionName.MatchString(name) && !strings.HasPrefix(name, types.ClusterMetadataTopic+"-")
}

func readRecord(fsys vfs.FS, dir string) (noderecord.Record, error) {
	data, err := checkpoint.ReadFile(fsys, filepath.Join(dir, RecordFile), noderecord.MaxFileBytes)
	if err != nil {
		return noderecord.Record{}, err
	}
	return noderecord.Decode(data)
}

// readCopy returns nil if the directory has no record, or a damaged one.
func (op *opener) readCopy(d *Dir) (*noderecord.Record, error) {
	path := d.Join(RecordFile)
	r, err := readRecord(d.fs, d.Path)
	switch {
	case err == nil:
		return &r, nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, noderecord.ErrDamaged), errors.Is(err, checkpoint.ErrCorrupt):
		op.o.OnReport(d.Path, fmt.Errorf("%s is made again from the checkpoints and the other directories: %w", path, err))
		return nil, nil
	}
	return nil, fmt.Errorf("read %s: %w", path, err)
}

// found describes the open directories, in their order, and then those that have failed.
func (op *opener) found() (found []noderecord.Found) {
	for _, d := range op.set.Dirs {
		e := op.evidence[d]
		found = append(found, noderecord.Found{
			Path: filepath.Clean(d.Path), ID: d.ID, ClusterID: d.ClusterID, New: e.unformatted || op.adopted[d], HasPartitions: e.hasPartitions,
			Writer: e.checkpoints.Writer(), Copy: e.copy, CopyOutdated: d.known.RecordOutdated, StoppedEpoch: e.marker.brokerEpoch,
		})
	}
	for _, path := range slices.Sorted(maps.Keys(op.set.Failed)) {
		found = append(found, noderecord.Found{Path: filepath.Clean(path), Unreadable: true, StoppedEpoch: NoBrokerEpoch})
	}
	return found
}

// compareRecord refuses directories that contradict the record, before anything is written.
func (op *opener) compareRecord() (noderecord.Node, error) {
	found := op.found()
	for i, d := range op.set.Dirs {
		d.known = noderecord.Reconcile(noderecord.OwnCopy(found, i), op.evidence[d].checkpoints)
	}
	node := noderecord.Merge(op.found())
	for i, d := range op.set.Dirs {
		if op.o.TakeBack && noderecord.IsFormer(node, found, i) {
			node = noderecord.TakeBack(node, found, i, d.known.Generation)
		}
		// A format that was interrupted, or was that of another program, has left no record.
		e := op.evidence[d]
		op.adopted[d] = op.o.Format && op.o.KeepMarker && e.copy == nil && !e.hasPartitions && !node.Has(d.ID)
	}
	return node, noderecord.CheckDirectories(node, op.found())
}

// keepRecord brings the record up to date with the directories, all of which have ids by now.
func (op *opener) keepRecord(node noderecord.Node) error {
	found := op.found()
	node, dropped, absent := noderecord.WithDirectories(node, found)
	op.set.absent = absent
	node.ClusterID = op.set.ClusterID
	if op.o.Registers && node.Registering.IsZero() {
		var err error
		if node.Registering, err = types.NewUUID(op.o.Random); err != nil {
			return fmt.Errorf("new incarnation id: %w", err)
		}
	}
	op.set.record.node = node
	for _, d := range op.set.Dirs {
		d.record = &op.set.record
		d.copy.contents = d.known.Contents
		d.copy.contents.Partitions = d.known.Partitions.Clone()
		d.Unused = d.known.Generation == 0
		d.Older = d.known.Generation < node.GenerationOf(d.ID)
	}
	if !op.o.KeepMarker {
		for _, gone := range dropped {
			op.o.OnReport(gone.Path, fmt.Errorf("the directory %s is no longer among those of this node, and %s forgets it", gone.ID, RecordFile))
		}
	}
	if !op.o.Registers && !slices.ContainsFunc(found, func(f noderecord.Found) bool { return f.New }) {
		return nil
	}
	op.set.registeringSaved = true
	for _, d := range slices.Clone(op.set.Dirs) {
		err := d.SaveRecord()
		if err != nil && (!vfs.IsShortage(err) || op.o.KeepMarker) { // a full disk must not stop a start
			op.fail(d, err)
		}
		op.set.registeringSaved = op.set.registeringSaved && err == nil
	}
	return nil
}
