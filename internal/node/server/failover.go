package server

import (
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// failover lets a controller act as soon as the process of another node has ended. When a
// connection from that node breaks, it probes the node's listeners (see peer.Prober). If
// the quorum's leader is gone, an election begins at once. If a broker is gone, it is fenced.
//
// This only saves time. A machine that fails as a whole breaks no connection. Raft's timeout
// and the controller's rules for silence deal with it.
type failover struct {
	c               *controllerRole
	voters, brokers *peer.Prober

	connections sync.Map                // the Done channels that a goroutine waits for
	met         map[int32]*image.Broker // used only by meetBrokers
}

// fenceRetry is the time between two attempts to fence a broker during an election.
const fenceRetry = 10 * time.Millisecond

func newFailover(c *controllerRole) *failover {
	return &failover{c: c, voters: peer.NewProber(), brokers: peer.NewProber(), met: map[int32]*image.Broker{}}
}

// meetBrokers connects once to each other broker whose registration has changed. Every
// controller does so, because any of them may have to judge the broker later.
func (f *failover) meetBrokers(_ *image.Delta, im *image.Image) {
	for b := range im.Cluster.All() {
		if b.ID != f.c.cfg.NodeID && f.met[b.ID] != b {
			f.met[b.ID] = b
			go f.brokers.Meet(f.c.background, b.ID, f.c.brokerAddress(b))
		}
	}
}

// heard watches a connection on which a node has spoken.
func (f *failover) heard(nodeID int32, closed <-chan struct{}) {
	if nodeID == f.c.cfg.NodeID {
		return
	}
	if _, watched := f.connections.LoadOrStore(closed, nil); watched {
		return
	}
	go func() {
		ctx := f.c.background
		addr, _ := f.c.voterAddress(nodeID) // a mere broker has none
		if addr != "" {
			go f.voters.Meet(ctx, nodeID, addr)
		}
		<-closed
		f.connections.Delete(closed)
		go f.checkBroker(nodeID)
		if f.voters.Gone(ctx, nodeID, addr) {
			f.c.node.VoterGone(ctx, nodeID)
		}
	}()
}

// newLeader checks all brokers when this node becomes the active controller. One may have
// ended while there was none to notice.
func (f *failover) newLeader(l quorum.Leadership) {
	if !l.IsSelf {
		return
	}
	for b := range f.c.loader.Routing().Cluster.All() {
		go f.checkBroker(b.ID)
	}
}

// checkBroker fences a broker if it is gone. The broker may have been the active controller
// too, so this node tries for as long as an election can take, and if it wins, for as long as it
// needs to become active. Probing only after the election would be too late if the process is
// started again at once.
func (f *failover) checkBroker(id int32) {
	c := f.c
	b, ok := c.loader.Routing().Cluster.Broker(id)
	if !ok || !f.brokers.Gone(c.background, id, c.brokerAddress(b)) {
		return
	}
	electedBy := time.Now().Add(3 * time.Duration(c.cfg.Quorum.ElectionTimeoutMs) * time.Millisecond)
	for time.Now().Before(electedBy) || c.node.Status().IsLeader {
		_, err := quorumcontroller.Submit(c.background, c.shell, "fence a broker that is gone", func(core *controller.Core, _ quorumcontroller.Input) controller.Result[bool] {
			return core.BrokerGone(id, b.Epoch)
		})
		if err == nil || c.background.Err() != nil {
			return
		}
		time.Sleep(fenceRetry)
	}
}

// brokerAddress prefers the listener that is meant for other nodes.
func (s *base) brokerAddress(b *image.Broker) string {
	if len(b.Endpoints) == 0 {
		return ""
	}
	i := slices.IndexFunc(b.Endpoints, func(e types.Endpoint) bool { return e.Listener == s.cfg.InterBrokerListener })
	return address(b.Endpoints[max(i, 0)])
}
