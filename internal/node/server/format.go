package server

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum/membership"
	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Format prepares the data directories of a node of a cluster, and returns the cluster's id.
// It leaves what is formatted already as it is, so it can be repeated: after an interruption,
// or for a disk that was added or replaced.
func Format(cfg config.ServerConfig, f config.Format) (clusterID string, err error) {
	return newServer(cfg, Options{}).format(f)
}

func (s *base) format(f config.Format) (clusterID string, err error) {
	var voters []quorum.Voter
	var own types.UUID
	for _, c := range f.InitialControllers {
		voters = append(voters, s.voter(c.Voter, c.DirectoryID))
		if c.ID == s.cfg.NodeID {
			own = c.DirectoryID
		}
	}
	founds := s.cfg.Alone || f.Standalone || f.NewCluster || len(voters) == 1
	s.restoreMetaProperties()
	found := s.readContents()
	if err := found.checkNewMetadataLog(founds); err != nil {
		return "", err
	}
	o := s.directoryOptions(f.ClusterID, true)
	o.IDs = map[string]types.UUID{filepath.Clean(s.cfg.MetadataDir): own}
	if err := s.adoptOwnLogs(&o, found); err != nil {
		return "", err
	}
	err = s.lockDirectories(o, func() error {
		switch dir := s.metadataDir(); {
		case !own.IsZero() && own != dir.ID:
			return fmt.Errorf("%s is formatted already and has the directory id %s, but --initial-controllers says %s", dir.Path, dir.ID, own)
		case len(voters) == 0 && (f.Standalone || s.cfg.Alone):
			voters = []quorum.Voter{{NodeID: s.cfg.NodeID, DirectoryID: dir.ID, Endpoints: s.cfg.ControllerAdvertised}}
		}
		if !own.IsZero() && len(voters) > 1 {
			if err := s.distrustNewDisk(); err != nil {
				return err
			}
		}
		if err := s.formatMetadataLog(voters, f); err != nil {
			return err
		}
		clusterID = s.dirs.ClusterID
		return s.checkFirstRecords(f)
	})
	return clusterID, err
}

// adoptOwnLogs lets a person give a single node the directories that have lost all that says whose they are. The
// metadata directory gets the id under which its log knows this voter. A node of a cluster asks its peers instead.
func (s *base) adoptOwnLogs(o *logdir.Options, found contents) error {
	if !s.cfg.Alone {
		return nil
	}
	o.Adopt = found.paths(dirContents.lacksOwner)
	if !found.metadata.lacksOwner() || !found.metadata.metadataLog {
		return nil
	}
	log, err := quorum.OpenStopped(quorum.Options{FS: s.fs, Dir: found.metadata.path, NodeID: s.cfg.NodeID})
	if err != nil {
		return err
	}
	if len(log.Voters) != 1 || log.Voters[0].NodeID != s.cfg.NodeID {
		return fmt.Errorf("%w: %s has no %s, and its metadata log does not name node %d as the only voter: put that file back",
			config.ErrRefused, found.metadata.path, logdir.MetaPropertiesFile, s.cfg.NodeID)
	}
	o.IDs[filepath.Clean(s.cfg.MetadataDir)] = log.Voters[0].DirectoryID
	return nil
}

// directoryOptions are for all directories of this node. format allows empty ones to be formatted.
func (s *base) directoryOptions(clusterID string, format bool) logdir.Options {
	return logdir.Options{FS: s.fs, Paths: s.directories(), NodeID: s.cfg.NodeID, ClusterID: clusterID, Format: format, Random: rand.Reader, Now: time.Now()}
}

// lockDirectories runs do while dirs are open, for a command that works on a stopped node. All must be usable.
// The mark of a clean stop stays, so a command that is killed does not make the node look as if it had crashed.
func (s *base) lockDirectories(o logdir.Options, do func() error) (err error) {
	o.KeepMarker = true
	if s.dirs, err = logdir.OpenAll(o); err != nil {
		return err
	}
	defer func() {
		for _, d := range s.dirs.Dirs {
			err = errors.Join(err, d.Close())
		}
	}()
	if len(s.dirs.Failed) > 0 {
		return errors.Join(slices.Collect(maps.Values(s.dirs.Failed))...)
	}
	if o.Format {
		if err := s.forgetLostMetadata(); err != nil {
			return err
		}
	}
	return do()
}

// checkFirstRecords returns an error if the directory was formatted before, without one of the users or at another level.
func (s *base) checkFirstRecords(f config.Format) error {
	if len(f.Users) == 0 && f.MetadataVersion == 0 {
		return nil
	}
	records, err := quorum.ReadBootstrap(s.fs, s.metadataDir().Path)
	if err != nil || joinedLater(records) {
		return err
	}
	for _, r := range records {
		l, ok := r.(*recordschema.FeatureLevelRecord)
		if ok && l.Name == image.FeatureMetadataVersion && f.MetadataVersion != 0 && l.FeatureLevel != f.MetadataVersion {
			return fmt.Errorf("%s is formatted already, with metadata.version %d, so --release-version cannot choose %d", s.metadataDir().Path, l.FeatureLevel, f.MetadataVersion)
		}
	}
	for _, u := range f.Users {
		if !slices.ContainsFunc(records, func(r recordschema.MetadataRecord) bool {
			c, ok := r.(*recordschema.UserScramCredentialRecord)
			return ok && c.Name == u.User && c.Mechanism == int8(u.Mechanism)
		}) {
			return fmt.Errorf("%s is formatted already, so --add-scram cannot add %q: use \"tidemark user add\" on the running cluster", s.metadataDir().Path, u.User)
		}
	}
	return nil
}

// joinedLater reports whether first records are those of a node that has joined a running cluster, which end with a
// NoOpRecord. They say nothing about the arguments with which that cluster was formatted.
func joinedLater(first []recordschema.MetadataRecord) bool {
	return slices.ContainsFunc(first, func(r recordschema.MetadataRecord) bool {
		_, mark := r.(*recordschema.NoOpRecord)
		return mark
	})
}

// distrustNewDisk is for a metadata directory that gets its id from --initial-controllers. A
// replaced disk gets the same id again, so the id does not show that its replicas are gone.
func (s *base) distrustNewDisk() error {
	path := s.metadataDir().Path
	if formatted, err := quorum.IsFormatted(s.fs, path); formatted || err != nil {
		return err
	}
	return inventory.MarkIfUnused(s.fs, path)
}

func (s *base) formatMetadataLog(voters []quorum.Voter, f config.Format) error {
	o := s.formatOptions(f, s.firstOwnLevel())
	o.Voters, o.Joins = voters, f.Observes(s.cfg)
	return quorum.Format(s.fs, s.metadataDir().Path, o)
}

// formatOptions has no voters yet. level is the tidemark.version of a new cluster.
func (s *base) formatOptions(f config.Format, level int16) quorum.FormatOptions {
	features := controller.FeaturesAt(cmp.Or(f.MetadataVersion, controller.MetadataVersion))
	features[formats.Feature] = level
	in := controller.BootstrapInput{Features: features, MinISR: s.cfg.TopicDefaults.MinInsyncReplicas, Scram: s.firstUsers(f.Users)}
	return quorum.FormatOptions{NewCluster: f.NewCluster, Bootstrap: controller.BootstrapSnapshotRecords(in), NowMs: time.Now().UnixMilli()}
}

func (s *base) voter(v config.Voter, dir types.UUID) quorum.Voter {
	return quorum.Voter{NodeID: v.ID, DirectoryID: dir, Endpoints: []types.Endpoint{{Listener: s.cfg.ControllerListenerNames[0], Host: v.Host, Port: v.Port}}}
}

// completeBrokerFormat gives an empty metadata log to a mere broker that Kafka has formatted. Such a node founds no
// cluster, and meta.properties shows that its disks are mounted. A broker that has lost all other files looks the same,
// and has its old directory ids. So it tells the controller that it has none of the records that were there.
func (s *base) completeBrokerFormat(found contents) error {
	if s.cfg.IsController || len(found.paths(s.hasOnlyOwner)) < len(found.dirs) {
		return nil
	}
	defer func() { s.dirs = nil }() // they are closed again
	return s.lockDirectories(s.directoryOptions("", false), func() error {
		for _, d := range s.dataDirs() {
			if err := inventory.MarkIfUnused(s.fs, d.Path); err != nil {
				return err
			}
		}
		return s.formatToJoin(membership.JoinInfo{})
	})
}

// ensureMetadataLog formats the metadata log of a single node, and refuses to for any other.
func (s *base) ensureMetadataLog() error {
	dir := s.metadataDir()
	if s.cfg.Alone {
		return s.formatMetadataLog([]quorum.Voter{{NodeID: s.cfg.NodeID, DirectoryID: dir.ID, Endpoints: s.controllerEndpoints()}}, config.Format{})
	}
	ok, err := quorum.IsFormatted(s.fs, dir.Path)
	if err == nil && !ok {
		return s.withDoubtOfContents(fmt.Errorf("%s has no metadata log: %w", dir.Path, config.ErrNeedsFormat))
	}
	return err
}
