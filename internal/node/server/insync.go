package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/stopping"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
)

// inSync is the probe of /readyz?in-sync: whether the cluster has this node back, so that the next one may
// stop. It asks nobody, and goes by the last metadata that the node has read. So a quorum that is lost does
// not take every node out of a load balancer.
//
// An image with this process's own registration is newer than its start, and so has the ISRs that it left.
func (s *Server) inSync(context.Context) error {
	if step := s.starting.Load(); step != nil {
		return fmt.Errorf("starting: %s", *step)
	}
	im := s.loader.Image()
	if s.cfg.IsController {
		status := s.node.Status()
		self := func(v quorum.Voter) bool {
			return v.NodeID == s.cfg.NodeID && (v.DirectoryID.IsZero() || v.DirectoryID == s.metadataDir().ID)
		}
		if c, ok := im.Cluster.Controller(s.cfg.NodeID); !ok || c.IncarnationID != s.incarnation || status.CatchingUp {
			return errors.New("the controller has not caught up with the metadata")
		}
		if !slices.ContainsFunc(status.Voters, self) {
			return errors.New("the controller is no voter")
		}
	}
	if !s.cfg.IsBroker {
		return nil
	}
	b, ok := im.Cluster.Broker(s.cfg.NodeID)
	if !ok || b.IncarnationID != s.incarnation {
		return errors.New("the broker is not registered")
	}
	brokers := brokersIn(im)
	self := brokers[slices.IndexFunc(brokers, func(n stopping.Node) bool { return n.ID == b.ID })]
	if id, ok := stopping.StandIn(brokers); ok && id == self.ID {
		return fmt.Errorf("the broker %s, and %w", self.Lacks(), telemetry.ErrStandsIn)
	}
	if lacks := self.Lacks(); lacks != "" {
		return errors.New("the broker " + lacks)
	}
	if s.broker.replicas.Mending() {
		return errors.New("the broker is copying missing records from other replicas")
	}
	return nil
}

// brokersIn returns what the metadata says of each broker.
func brokersIn(im *image.Image) (brokers []stopping.Node) {
	behind := stopping.Behind(im.Replication(nil))
	for b := range im.Cluster.All() {
		brokers = append(brokers, stopping.Node{ID: b.ID, Broker: true, Fenced: b.Fenced, Silent: b.InControlledShutdown, Behind: behind[b.ID]})
	}
	return brokers
}
