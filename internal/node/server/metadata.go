package server

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumnet"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// openQuorum opens the metadata log: with raft on a controller, otherwise as an observer.
func (s *base) openQuorum(context.Context) (err error) {
	if s.cfg.Alone {
		if err := quorum.CheckPresent(s.quorumOptions()); err != nil {
			return err
		}
	}
	if err := s.ensureMetadataLog(); err != nil {
		return err
	}
	if s.incarnation, err = types.NewUUID(rand.Reader); err != nil {
		return err
	}
	s.incarnation = s.dirs.Incarnation(s.incarnation)
	dir := s.metadataDir()
	if err := vfs.ProtectMetadata(s.fs, dir.Path); err != nil {
		s.log.Warn("other users of this machine may be able to read the keys in the metadata log", "err", err)
	}
	s.voters = quorumnet.New(quorumnet.Options{
		ClusterID: s.dirs.ClusterID, NodeID: s.cfg.NodeID, DirectoryID: dir.ID, Config: s.cfg.Quorum, Dialer: s.toControllers, Logger: s.log,
	})
	s.onRelease(stopListeners, infallible(s.voters.Close))
	o := s.quorumOptions()
	o.Endpoints, o.Transport = s.controllerEndpoints(), s.voters
	if s.cfg.Alone && len(s.cfg.Voters) == 1 && s.cfg.Voters[0].ID == s.cfg.NodeID {
		o.StaticVoters = []quorum.Voter{s.voter(s.cfg.Voters[0], types.UUID{})} // a log of Apache Kafka may record no voters
	}
	o.OnFatal, o.OnSync = s.die, s.metrics.Storage().MetadataSync
	if !s.cfg.IsController {
		o.Fetcher = s.voters
	}
	if _, err := quorum.ReadBootstrap(s.fs, dir.Path); err != nil && s.cfg.IsController { // before the log is changed
		return s.explainMetadataLog(err)
	}
	if s.node, err = quorum.Open(o); err != nil {
		return s.explainMetadataLog(err)
	}
	s.onStop(stopLogs, s.node.Close)
	s.loader = loader.New(loader.Options{Logger: s.log, OnError: s.die})
	s.channel = s.controllerChannel(0)
	s.collect(func(m *telemetry.Registry) { m.CollectCluster(s.brokerSamples) })
	return nil
}

// explainMetadataLog adds to a refusal what the node knows beyond that log.
func (s *base) explainMetadataLog(refusal error) error {
	switch dir := s.metadataDir(); {
	case s.cfg.Alone && dir.Older && slices.Contains(s.dataDirs(), dir):
		return fmt.Errorf(`%w. All of %s is older than the node's other directories, so its partitions may lack records too: mount or restore `+
			`the newer one, or run "tidemark cluster accept-loss --config FILE" after the recovery`, refusal, dir.Path)
	case quorum.IsReplaceable(refusal):
		return s.withDoubt(refusal, doubtMetadataLog)
	}
	return refusal
}

// quorumOptions returns what the settings and the open directories say about the metadata log.
func (s *base) quorumOptions() quorum.Options {
	dir := s.metadataDir()
	o := quorum.Options{
		FS: s.fs, Dir: dir.Path, NodeID: s.cfg.NodeID, DirectoryID: dir.ID, ClusterID: s.dirs.ClusterID,
		BootstrapServers: s.cfg.BootstrapServers, Config: s.cfg.Quorum, Logger: s.log,
	}
	o.StoppedCleanly = dir.CleanStart
	o.RecordedEnd = s.dirs.MetadataEnd()
	_, o.HasPartitions = s.readContents().withPartitions()
	if !s.cfg.Alone {
		for _, v := range s.cfg.Voters {
			o.StaticVoters = append(o.StaticVoters, s.voter(v, types.UUID{}))
		}
	}
	return o
}

// followMetadata starts the quorum and the publishers, which pass each new metadata
// image to a part of the node.
func (s *Server) followMetadata(context.Context) error {
	s.snapshots = loader.NewSnapshotGenerator(loader.GeneratorOptions{Log: s.node, Config: s.cfg.Snapshots, Logger: s.log})
	s.onStop(stopMetadata, infallible(s.snapshots.Wait))
	s.onStop(stopMetadata, infallible(s.loader.Close))
	// These decide who may do what. They touch no disk, so a hung one does not delay them.
	immediate := []loader.Publisher{
		publisher{"authorizer.mode", s.followMode()}, publisher{"ACLs", s.authorizer.OnMetadata}, publisher{"features", s.checkFeatures},
		publisher{"credentials", s.followCredentials}, publisher{"transition", s.followTransition}, publisher{"quotas", s.quotas.OnMetadata},
	}
	publishers := []loader.Publisher{
		publisher{"end of the transition", s.storeEndOfTransition()}, publisher{"logins of nodes", s.followNodeLogins},
		publisher{"overruled settings", s.warnOfOverruledSettings()}, publisher{"memory", s.chargePartitions},
		publisher{"security", s.followSecurity},
	}
	s.memory.SetHolders(memory.Partitions, s.partitionHolders)
	listeners := []quorum.Listener{s.loader}
	if s.broker != nil {
		publishers = append(publishers, s.broker.publishers()...)
	}
	if s.controller != nil {
		p, l := s.controller.start()
		immediate, listeners = append(immediate, p...), append(listeners, l...)
	}
	listeners = append(listeners, onLeadership(s.pointChannels))
	if s.broker != nil {
		listeners = append(listeners, onLeadership(s.broker.followController))
	}
	s.loader.SetImmediate(immediate...)
	s.loader.Start(append(publishers, s.snapshots)...)
	s.node.Start(listeners...)
	s.onStop(stopLeadingQuorum, infallible(s.handOver))
	return nil
}

func (s *base) handOver() {
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	if err := s.node.HandOver(ctx); err != nil {
		s.log.Warn("no other controller took over in time", "error", err)
	}
}

// publisher makes a loader.Publisher from a function.
type publisher struct {
	name string
	run  func(*image.Delta, *image.Image)
}

func (p publisher) Name() string                                                  { return p.name }
func (p publisher) OnMetadata(d *image.Delta, im *image.Image, _ loader.Manifest) { p.run(d, im) }

// kraftVersion returns 1 if the voters have directory ids (KIP-853), and 0 otherwise.
func (s *base) kraftVersion() int16 {
	_, version := s.node.Voters()
	return version
}
