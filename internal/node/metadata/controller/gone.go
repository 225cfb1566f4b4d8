package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// BrokerGone ends the session of a broker whose process is known to have ended, as if the
// session had timed out. The response is true if that fences the broker. A false report costs
// a change of leaders: the broker's next heartbeat unfences it. It may still have a lease, so the successors
// wait for it as long as it answers their fetches.
func (c *Core) BrokerGone(id int32, epoch int64) Result[bool] {
	b, ok := c.now().Cluster.Broker(id)
	if !ok || b.Epoch != epoch {
		return Result[bool]{}
	}
	if b.Fenced { // it was still starting; its next incarnation need not wait
		delete(c.contacts, brokerSession{id, epoch})
		return Result[bool]{}
	}
	return Result[bool]{Records: c.fenceEarly(b, "nothing listens at its address any more", nil), Response: true}
}

// succeeds reports whether a registration shows that the broker's last incarnation has ended.
// The broker then need not wait for a session timeout, as it must in Kafka. That matters when
// all nodes were killed, because a new controller assumes a session for every broker.
//
// The last incarnation must not have spoken to this core. And the new one must run in this
// very process, or have what two processes cannot have at once: the same listeners and the
// lock of one of the same directories.
func (c *Core) succeeds(req *kmsg.BrokerRegistrationRequest, last *image.Broker) bool {
	if c.progress[last.ID].heard {
		return false
	}
	if last.ID == c.opts.NodeID && req.IncarnationID == c.opts.IncarnationID {
		return true
	}
	for _, l := range req.Listeners {
		if !slices.ContainsFunc(last.Endpoints, func(e types.Endpoint) bool { return e.Host == l.Host && e.Port == int32(l.Port) }) {
			return false
		}
	}
	return len(req.Listeners) > 0 && len(dirsIn(last.LogDirs, req.LogDirs, true)) > 0
}
