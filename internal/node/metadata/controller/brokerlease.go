package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// A broker's lease (partition.Lease) ends before its silence can get it fenced. That must also hold if another
// controller has taken over, which this one may not know yet: it answers most heartbeats without asking the
// quorum. So a lease counts from the last moment at which the quorum is known to have followed this controller.

// maxProbes limits the moments that wait for a commit. Dropping one only makes leases shorter.
const maxProbes = 64

// quorumProof is what the heartbeats have shown of this controller's office. If the record that was next at
// some moment has been committed in this epoch, no other controller had been elected by that moment.
type quorumProof struct {
	proven   bool
	provenMs int64
	probes   []quorumProbe // by offset
}

type quorumProbe struct{ atMs, nextOffset int64 }

func (q *quorumProof) note(in BrokerHeartbeatInput) {
	for len(q.probes) > 0 && q.probes[0].nextOffset <= in.CommittedOffset {
		q.proven = true
		q.provenMs = q.probes[0].atMs
		q.probes = q.probes[1:]
	}
	if n := len(q.probes); n > 0 && q.probes[n-1].nextOffset == in.NextOffset {
		q.probes[n-1].atMs = in.NowMs
	} else if n < maxProbes {
		q.probes = append(q.probes, quorumProbe{in.NowMs, in.NextOffset})
	}
}

// grantLease adds a lease to the answer for an unfenced broker that asks for one. p has the records of the
// heartbeat. If the quorum has long had nothing to commit, grantLease adds one.
func (c *Core) grantLease(p *plan, in BrokerHeartbeatInput, resp *kmsg.BrokerHeartbeatResponse) {
	c.proof.note(in)
	if resp.IsFenced || apis.HeartbeatLease.Or(&in.Req.UnknownTags, -1) < 0 {
		return
	}
	limitMs := c.shortestSilenceMs(in.Req)
	ageMs := limitMs
	if c.proof.proven {
		ageMs = in.NowMs - c.proof.provenMs
	}
	if len(p.records) == 0 && ageMs > limitMs/2 && in.NextOffset-1 <= in.CommittedOffset {
		p.add(&recordschema.NoOpRecord{})
	}
	// The broker must have read all that this controller has decided about it. An earlier heartbeat may have
	// unfenced it, and still wait for its commit.
	offset := max(in.CommittedOffset, c.silence.unanswered[in.Req.BrokerID])
	if len(p.records) > 0 { // the answer waits for their commit, which is the proof
		ageMs = 0
		offset = in.NextOffset + int64(len(p.records)) - 1
	}
	apis.HeartbeatLease.Set(&resp.UnknownTags, max(0, limitMs*7/8-ageMs))
	apis.HeartbeatLeaseOffset.Set(&resp.UnknownTags, offset)
}

// shortestSilenceMs returns the least time after a heartbeat at which any controller fences its sender for silence.
func (c *Core) shortestSilenceMs(req *kmsg.BrokerHeartbeatRequest) int64 {
	sessionMs := c.opts.Config.SessionTimeoutMs
	intervalMs := min(apis.HeartbeatInterval.Or(&req.UnknownTags, 0), sessionMs)
	if intervalMs <= 0 {
		return sessionMs
	}
	return min(silenceLimitMs(intervalMs), sessionMs)
}
