package server

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/history/emit"
	"github.com/tidemark-io/tidemark/internal/node/handlers"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/lifecycle"
	"github.com/tidemark-io/tidemark/internal/node/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
)

// controllerRole is the part of a node that votes, and changes the metadata while it leads the quorum.
type controllerRole struct {
	*base
	shell    *quorumcontroller.Shell
	failover *failover
	// voteChannel is nil unless this controller has yet to add itself to the voters.
	voteChannel *peer.Channel
}

// open prepares the controller, which is active while this node leads the quorum.
func (c *controllerRole) open(context.Context) error {
	bootstrap, err := quorum.ReadBootstrap(c.fs, c.metadataDir().Path)
	if err != nil {
		return err
	}
	bootstrap = withOwnLevel(bootstrap, c.firstOwnLevel())
	core := controller.Options{Node: c.cfg.Node, ClusterID: c.dirs.ClusterID, Config: c.cfg.Controller, IncarnationID: c.incarnation}
	core.NewID, core.PartitionBytes = handlers.NewID, c.partitionBytes
	core.DiskIgnoresCase = c.dirs.AnyIgnoresCase(c.fs)
	core.Voters, core.KRaftVersion = c.node.Voters()
	c.shell = quorumcontroller.New(quorumcontroller.Options{
		Log: c.node, AwaitImage: c.loader.AwaitApplied, Core: core, Voters: c.node.Voters, Bootstrap: bootstrap,
		Predecessor: c.node.SilentPredecessor, NowMs: monotonicMs(), OnFatal: c.die, Logger: c.log,
		OnCommit: c.metrics.Storage().MetadataCommitted,
	})
	c.failover = newFailover(c)
	c.collect(func(m *telemetry.Registry) { m.CollectController(c.controllerSample) })
	return c.openVote()
}

// start starts the controller, and returns what has to follow the metadata and the quorum for it.
func (c *controllerRole) start() ([]loader.Publisher, []quorum.Listener) {
	c.shell.Start()
	c.onStop(stopMetadata, infallible(c.shell.Close))
	return []loader.Publisher{publisher{"failover", c.failover.meetBrokers}}, []quorum.Listener{c.shell, onLeadership(c.failover.newLeader)}
}

func (c *controllerRole) serve(context.Context) error {
	c.controllerAPIs.Handler = handlers.NewController(c.deps())
	c.controllers.Serve()
	c.register()
	go c.storeSaltKey()
	go c.replaceDeadBrokers()
	return nil
}

// register registers this node's controller in the background. Nothing waits
// for it, and it retries until the process stops. If an operator unregisters it (KIP-1312), it registers again.
func (c *controllerRole) register() {
	go func() {
		o := lifecycle.ControllerOptions{
			Channel: c.channel, NodeID: c.cfg.NodeID, IncarnationID: c.incarnation, Endpoints: c.controllerEndpoints(), Features: c.supportedFeatures(), Logger: c.log,
		}
		for lifecycle.RegisterController(c.background, o) == nil && c.awaitUnregistered() {
			c.log.Warn("this controller is running but not registered; registering it again", "action", emit.RegisterController)
		}
	}()
}

// registrationLag is how long a controller waits to read its own registration. It may never see one that was
// removed at once.
const registrationLag = time.Minute

// awaitUnregistered returns false if the node stops first.
func (c *controllerRole) awaitUnregistered() bool {
	ctx, cancel := context.WithTimeout(c.background, registrationLag)
	defer cancel()
	_ = c.loader.AwaitImage(ctx, func(im *image.Image) bool {
		own, ok := im.Cluster.Controller(c.cfg.NodeID)
		return ok && own.IncarnationID == c.incarnation
	})
	return c.loader.AwaitImage(c.background, func(im *image.Image) bool {
		_, ok := im.Cluster.Controller(c.cfg.NodeID)
		return !ok
	}) == nil
}

func (c *controllerRole) deps() handlers.ControllerDeps {
	return handlers.ControllerDeps{
		NodeID: c.cfg.NodeID, ClusterID: c.dirs.ClusterID, Config: c.cfg,
		Image: c.loader.Routing, AwaitImage: c.loader.AwaitRouting, Authorizer: c.authorizer, Exposure: c.exposure,
		History: c.history,
		Quotas:  c.quotas, Shell: c.shell, Quorum: c.node, Heard: c.failover.heard, KRaftVersion: c.kraftVersion, Logger: c.log,
		StoredLevel: c.snapshots.StoredLevel, LogLevel: c.opts.LogLevel, AwaitApplied: c.loader.AwaitApplied,
	}
}
