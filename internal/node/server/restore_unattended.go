package server

import (
	"context"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
)

// An unattended restore runs before every start of every node, also when the new cluster has long been running. So it
// fills the disks of a node only once. "cluster join" follows it, and takes care of a disk that is lost later.

// skipIfRestored needs no bucket, because every restart passes here. Only the first controller must have been restored
// itself, which shows that its cluster was not founded empty.
func (r *restorer) skipIfRestored(context.Context) error {
	if !r.args.Unattended || slices.Contains(r.readContents().metadata.names, restoringFile) {
		return nil
	}
	id := r.args.Format.ClusterID
	meta, err := logdir.ReadMetaProperties(r.fs, r.cfg.MetadataDir)
	hasJoined := !r.founds && err == nil && meta.ClusterID == id
	if hasJoined || logdir.WasRestoredAs(r.fs, r.cfg.MetadataDir, id) {
		return config.ErrRestoredAlready
	}
	return nil
}

// leaveToJoin keeps the old point from a broker that has had it before. That broker would take itself for complete, and
// would not get its vote back. A node that is only a controller has nothing to download.
func (r *restorer) leaveToJoin(ctx context.Context) error {
	if !r.args.Unattended || r.founds || r.repeats {
		return nil
	}
	if !r.cfg.IsBroker {
		return config.ErrRestoredAlready
	}
	hasFinished, err := r.plan.HasFinished(ctx, r.cfg.NodeID)
	if hasFinished {
		return config.ErrRestoredAlready
	}
	return err
}

// checkStaysClosed refuses what a restore by hand warns of, because nobody would read that warning.
func (r *restorer) checkStaysClosed() error {
	if !r.args.Unattended || !r.plan.OpensData {
		return nil
	}
	return fmt.Errorf("%w: cluster %s had users or ACLs, but these settings have no login and no ACLs, so everybody could read "+
		"and delete its records. Add the security settings. To open it on purpose, set security.allow.open=true", config.ErrRefused, r.args.Source)
}
