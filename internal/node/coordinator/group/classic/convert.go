package classic

import (
	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/timers"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// FromMembers returns the classic group that a consumer group becomes
// (ClassicGroup.fromConsumerGroup). It is stable, and the members' sessions start now.
// Members must have their ids, timeouts, protocols and assignments. leader is the id of
// one of them, or "" for the first.
func FromMembers(id string, now coordinator.Now, cfg *Config, t *timers.Set, generation int32, members []*Member, leader string) *Group {
	g := New(id, now, cfg, t)
	g.state, g.previous, g.generation, g.protocolType = Stable, Dead, generation, ProtocolType
	for _, m := range members {
		m.protocolType = ProtocolType
		g.add(m, nil)
		g.touch(now, m)
	}
	if leader != "" {
		g.leader = leader
	}
	g.protocol = g.selectProtocol()
	g.subscribed = g.subscriptions()
	return g
}

// JoinConverted handles the JoinGroup of the static member whose return has made this a classic group. As in Kafka, the
// answer does not wait for a rebalance that is due: the member learns of that from its SyncGroup. Its new id is stored
// first, or the next coordinator would fence it.
func (g *Group) JoinConverted(now coordinator.Now, r JoinRequest) coordinator.Output {
	if g.state == Stable {
		return g.Join(now, r)
	}
	var out coordinator.Output
	m := g.replace(now, &out, g.static[*r.InstanceID], r.NewMemberID)
	g.update(now, &out, m, r, CopyProtocols(r.Protocols))
	g.note(now, groupreport.Restarted, m, r.Reason)
	g.stopGivenUp(now, m)
	out.Records = append(out.Records, g.UnsettledRecord())
	resp := g.joined(m, false)
	resp.LeaderID = "" // nobody assigns in this generation
	g.answerJoin(&out, m, resp)
	g.touch(now, m)
	return out
}

// Convert ends the group because it moves to KIP-848. The returned effects tell parked
// members to join again.
func (g *Group) Convert(now coordinator.Now) []coordinator.Effect {
	return g.kill(now, kerrors.RebalanceInProgress)
}

// PrepareRebalance makes all members join again, in any state.
func (g *Group) PrepareRebalance(now coordinator.Now) coordinator.Output {
	var out coordinator.Output
	g.prepare(now, &out)
	return out
}
