package image

import (
	"iter"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/sorted"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// FeatureRange is the range of levels of one feature that a node supports.
type FeatureRange struct{ Min, Max int16 }

// Broker is the registration of one broker (BrokerRegistration).
type Broker struct {
	ID            int32
	Epoch         int64 // offset of its RegisterBrokerRecord
	IncarnationID types.UUID
	Endpoints     []types.Endpoint
	Features      map[string]FeatureRange
	Rack          *string
	Fenced        bool
	// InControlledShutdown is true when the broker has asked to shut down.
	InControlledShutdown bool
	LogDirs              []types.UUID // in Kafka's order; empty if unknown
	// CordonedLogDirs get no new replicas (KIP-1066). Nil means not reported yet.
	CordonedLogDirs []types.UUID
}

// HasOnlineDir reports whether a replica in dir counts as online. The reserved ids for
// unassigned and migrating replicas do, and the one for a lost directory does not
// (KIP-858).
func (b *Broker) HasOnlineDir(dir types.UUID) bool {
	switch dir {
	case types.LostDir:
		return false
	case types.UnassignedDir, types.ZeroUUID:
		return true
	}
	return len(b.LogDirs) == 0 || slices.Contains(b.LogDirs, dir)
}

// Endpoint returns the endpoint of a listener.
func (b *Broker) Endpoint(listener string) (types.Endpoint, bool) {
	for _, e := range b.Endpoints {
		if e.Listener == listener {
			return e, true
		}
	}
	return types.Endpoint{}, false
}

// Controller is the registration of one controller (KIP-919).
type Controller struct {
	ID               int32
	IncarnationID    types.UUID
	ZkMigrationReady bool
	Endpoints        []types.Endpoint
	Features         map[string]FeatureRange
}

// Cluster is the set of registered nodes.
type Cluster struct {
	brokers     sorted.Map[int32, *Broker]
	controllers sorted.Map[int32, *Controller]
}

// Broker returns a registered broker, fenced or not.
func (c Cluster) Broker(id int32) (*Broker, bool) { return c.brokers.Get(id) }

// All yields all brokers in id order, including fenced ones.
func (c Cluster) All() iter.Seq[*Broker] { return values(c.brokers) }

// Len returns the number of registered brokers.
func (c Cluster) Len() int { return c.brokers.Len() }

// Controller returns a registered controller.
func (c Cluster) Controller(id int32) (*Controller, bool) { return c.controllers.Get(id) }

// Controllers yields the controllers in id order.
func (c Cluster) Controllers() iter.Seq[*Controller] { return values(c.controllers) }
