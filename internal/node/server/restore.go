package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/backup/restore"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum/membership"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// restoringFile is in the metadata directory from the first change of a restore to its last. It keeps the node from starting,
// and proves that all else in its directories is the work of a restore that may be repeated. It is empty.
const restoringFile = "restoring"

// Restore fills the empty directories of a node from a restore point. The first controller makes the plan, and must have
// finished before the other nodes begin. An interrupted restore can be repeated.
func Restore(ctx context.Context, cfg config.ServerConfig, args config.Restore) (config.Restoration, error) {
	return newServer(cfg, Options{}).restore(ctx, args)
}

func (s *Server) restore(ctx context.Context, args config.Restore) (config.Restoration, error) {
	cfg := s.cfg
	r := &restorer{Server: s, args: args, founds: cfg.Alone || len(cfg.Listed) > 0 && cfg.Listed[0].Own}
	err := r.run(ctx)
	if r.plan == nil {
		return config.Restoration{}, err
	}
	return r.plan.Restoration, err
}

// restorer is a stopped node that takes part in a restore.
type restorer struct {
	*Server
	args   config.Restore
	founds bool
	// repeats is set if an earlier restore of this node was interrupted.
	repeats bool
	newID   string
	store   objstore.Store
	plan    *restore.Plan
	// isStored is set if the bucket has the plan.
	isStored bool
}

func (r *restorer) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		r.checkEmpty, r.chooseID, r.openBucket, r.findPlan, r.beginDirectories, r.storePlan, r.fillDirectories, r.finish,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *base) restoringPath() string { return filepath.Join(s.cfg.MetadataDir, restoringFile) }

// checkNotRestoring ends the start of a node that has only a part of its restore.
func (s *base) checkNotRestoring() error {
	if _, err := s.fs.Stat(s.restoringPath()); err != nil {
		return nil //nolint:nilerr // opening the directory reports any other error than a missing file
	}
	return fmt.Errorf(`%w: the restore of this node has not finished; run "tidemark backup restore" again`, config.ErrRefused)
}

func (r *restorer) checkEmpty(context.Context) error {
	found := r.readContents()
	if unread, ok := found.find(func(d dirContents) bool { return d.err != nil }); ok {
		return unread.err
	}
	r.repeats = slices.Contains(found.metadata.names, restoringFile)
	isLeftOver := func(d dirContents) bool { return r.repeats && d.formatted }
	if used, ok := found.find(func(d dirContents) bool { return (d.used || d.metadataLog) && !isLeftOver(d) }); ok {
		return fmt.Errorf("%w: %s is not empty. A restore makes a new cluster, and overwrites nothing: "+
			"move the old directories away, or give the node other ones", config.ErrRefused, used.path)
	}
	return nil
}

// chooseID never takes the id of the source, whose brokers may still run and write to its folder.
func (r *restorer) chooseID(context.Context) error {
	if !config.ValidClusterID(r.args.Source) || !fs.ValidPath(r.args.Source) || r.args.Source == "." {
		return fmt.Errorf("%w: %q is not the id of a cluster", config.ErrRefused, r.args.Source)
	}
	isNew := func(id string) bool { return id != "" && id != r.args.Source }
	if r.newID = r.args.Format.ClusterID; isNew(r.newID) {
		return nil
	}
	if earlier, err := logdir.ReadMetaProperties(r.fs, r.cfg.MetadataDir); err == nil && isNew(earlier.ClusterID) {
		r.newID = earlier.ClusterID
		return nil
	}
	if !r.founds {
		return fmt.Errorf("%w: the restored cluster gets a new id. Restore its first controller, and give this node the id that it "+
			"prints with --cluster-id", config.ErrRefused)
	}
	id, err := types.NewUUID(rand.Reader)
	r.newID = id.String()
	return err
}

func (r *restorer) openBucket(context.Context) (err error) {
	if r.cfg.Remote.URL == "" {
		return fmt.Errorf("%w: the settings of this node lack %s, the bucket that has the restore points", config.ErrRefused, config.BucketSetting)
	}
	r.store, err = r.newStore()
	return err
}

// findPlan goes on with a plan that is stored, because other nodes may have carried it out.
func (r *restorer) findPlan(ctx context.Context) (err error) {
	if r.cfg.Alone && len(r.args.Brokers) == 0 {
		r.args.Brokers = []int32{r.cfg.NodeID}
	}
	if r.founds {
		if err := restore.CheckUnused(ctx, r.store, r.newID, r.repeats); err != nil {
			return err
		}
	}
	if !r.founds || r.repeats {
		r.plan, err = restore.Load(ctx, r.store, r.newID, r.args)
		r.isStored = err == nil
	}
	switch {
	case !r.founds && errors.Is(err, restore.ErrNoPlan):
		return fmt.Errorf("%w: %w for cluster %s. Restore the first controller of the settings before this node, "+
			"and check the cluster id and %s", config.ErrRefused, err, r.newID, config.BucketSetting)
	case r.isStored:
		r.plan.NodeID, r.plan.Founds = r.cfg.NodeID, r.founds
		return nil
	case err != nil && !errors.Is(err, restore.ErrNoPlan):
		return err
	}
	return r.makePlan(ctx)
}

func (r *restorer) makePlan(ctx context.Context) error {
	plan, err := restore.Make(ctx, r.store, r.newID, r.args)
	if err != nil {
		return err
	}
	if r.cfg.IsBroker && !slices.Contains(plan.Brokers, r.cfg.NodeID) {
		return fmt.Errorf("%w: this node, %d, is not among the brokers %v; name all brokers of the new cluster with --brokers",
			config.ErrRefused, r.cfg.NodeID, plan.Brokers)
	}
	if err := unsupportedFeatures(plan.Image.Features); err != nil {
		return fmt.Errorf("%w: the point is from a newer release: %w", config.ErrRefused, err)
	}
	r.plan = plan
	r.plan.NodeID, r.plan.Founds = r.cfg.NodeID, true
	return r.args.Confirm(r.plan.Restoration)
}

// beginDirectories leaves directories that are formatted and marked, and have nothing else.
func (r *restorer) beginDirectories(context.Context) error {
	return r.lockDirectories(r.directoryOptions(r.newID, true), func() error {
		if !r.repeats {
			return r.markRestoring()
		}
		for _, d := range r.dirs.Dirs {
			if err := r.removeEarlierRestore(d); err != nil {
				return err
			}
		}
		return nil
	})
}

// markRestoring creates the file in one step. A temporary one would make the directory look used.
func (r *restorer) markRestoring() error {
	f, err := r.fs.Create(r.restoringPath())
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), r.fs.SyncDir(r.cfg.MetadataDir))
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

func (r *restorer) storePlan(ctx context.Context) error {
	if r.isStored {
		return nil
	}
	return r.plan.Store(ctx, r.args)
}

// fillDirectories leaves them as a clean stop does.
func (r *restorer) fillDirectories(ctx context.Context) error {
	return r.lockDirectories(r.directoryOptions(r.newID, false), func() error {
		hasLogs := r.cfg.IsBroker && slices.Contains(r.plan.Brokers, r.cfg.NodeID)
		if hasLogs {
			if err := r.writeLogs(ctx); err != nil {
				return err
			}
		}
		if err := r.writeMetadataLog(); err != nil || !hasLogs {
			return err
		}
		for _, d := range r.dataDirs() {
			if err := d.CloseClean(restore.BrokerEpoch); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *restorer) writeLogs(ctx context.Context) error {
	cfg := r.cfg.Log
	cfg.JournalBytes = 0 // nobody waits for an fsync
	logs, err := log.OpenManager(log.ManagerOptions{
		FS: r.fs, Dirs: r.dataDirs(), Config: cfg, Defaults: r.cfg.TopicDefaults, Logger: r.log,
		MaxOpenFiles: int(min(network.DescriptorLimit(), 1<<20)) / 4,
	})
	if err != nil {
		return err
	}
	if r.plan.Replicas, err = r.plan.WriteLogs(ctx, logs, r.cfg.Node, r.args); err == nil {
		err = replica.SaveHighWatermarks(r.dataDirs(), logs)
	}
	clean, closeErr := logs.Close(err == nil)
	if err = errors.Join(err, closeErr); err == nil && len(clean) < len(r.dataDirs()) {
		err = errors.New("a data directory has failed")
	}
	return err
}

// writeMetadataLog makes the first controller the only voter. The other nodes get an empty log, as by "cluster join".
func (r *restorer) writeMetadataLog() error {
	if !r.founds {
		return r.formatToJoin(membership.JoinInfo{})
	}
	dir := r.metadataDir()
	self := quorum.Voter{NodeID: r.cfg.NodeID, DirectoryID: dir.ID, Endpoints: r.cfg.ControllerAdvertised}
	first := r.formatOptions(config.Format{}, 0)
	first.Voters = []quorum.Voter{self}
	if err := quorum.Format(r.fs, dir.Path, first); err != nil {
		return err
	}
	o := r.quorumOptions()
	o.Endpoints = self.Endpoints
	o.RecordedEnd = r.plan.Image.Offset // transactions name offsets of the metadata log
	stopped, err := quorum.OpenStopped(o)
	if err != nil {
		return err
	}
	im, err := r.firstImage()
	if err != nil {
		return err
	}
	return stopped.Refound(recovered(im, nil))
}

// firstImage adds to the plan's metadata the users of the command, and the producer id at which recovered begins.
func (r *restorer) firstImage() (*image.Image, error) {
	im := r.plan.Image
	state := image.NewState(im)
	errs := []error{state.Replay(image.FirstProducerIDRecord(max(im.ProducerIDs.Next, 0) + skippedProducerIDs))}
	for _, record := range controller.BootstrapSnapshotRecords(controller.BootstrapInput{Scram: r.args.Format.Users}) {
		if user, ok := record.(*recordschema.UserScramCredentialRecord); ok {
			errs = append(errs, state.Replay(user))
		}
	}
	return state.Image(im.Offset, im.Epoch), errors.Join(errs...)
}

func (r *restorer) finish(context.Context) error {
	if err := errors.Join(r.fs.Remove(r.restoringPath()), r.fs.SyncDir(r.cfg.MetadataDir)); err != nil {
		return err
	}
	r.plan.Done = true
	return nil
}
