package staged

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// removable returns why a node must stay, whatever it holds.
func (p *Plan) removable(r *Survey) error {
	node := p.Placement.Node
	voter := r.voter(node)
	switch {
	case voter == nil && !r.up(node) && !r.fenced(node) && r.held()[node] == 0 && r.TellsFenced:
		return fmt.Errorf("there is no node %d: it is no broker, has no vote and holds no replica", node)
	case len(cluster.Without(r.Layout.IDs(), []int32{node})) == 0:
		return fmt.Errorf("node %d is the only broker that is up", node)
	case voter == nil:
		return nil
	case len(r.Quorum.Voters) == 1:
		return fmt.Errorf("node %d is the last voter: let another controller join first", node)
	case voter.Directory.IsZero():
		return fmt.Errorf("node %d is a voter, and the voters are fixed by controller.quorum.voters: run \"tidemark cluster voters upgrade\" first", node)
	}
	return r.withoutVote(node)
}

func (r *Survey) voter(id int32) *cluster.QuorumReplica {
	if r.Quorum == nil {
		return nil
	}
	return r.Quorum.Voter(id)
}

// withoutVote returns an error if the other voters would have no majority that follows.
func (r *Survey) withoutVote(node int32) error {
	others := cluster.Without(r.Quorum.Voters, []int32{node})
	behind := slices.DeleteFunc(r.Quorum.Behind(r.NowMs), func(b cluster.Behind) bool { return b.Voter == node })
	if len(behind) > 0 && 2*len(behind) >= len(others) {
		return fmt.Errorf("without node %d, the voters %v would have no majority: %v", node, others, behind[0])
	}
	return nil
}

// CordonOf returns the setting that keeps new replicas from a broker (KIP-1066).
func CordonOf(node int32) Setting { return Setting{OfBroker(node), "cordoned.log.dirs", new("*")} }

// OfBroker returns the resource for a broker.
func OfBroker(id int32) cluster.Resource {
	return cluster.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(id))}
}

func (p *Plan) cordoned(r *Survey) Order {
	node := p.Placement.Node
	switch {
	case !r.up(node):
		return order(Holds, "node %d does not serve as a broker; the later steps move what it gets meanwhile", node)
	case !p.Placement.Cordon:
		return order(Holds, "broker %d cannot be cordoned; the later steps move what it gets meanwhile", node)
	case slices.ContainsFunc(r.Dirs, func(d cluster.Dir) bool { return d.Broker == node && d.Err == nil && !d.Cordoned }):
		o := order(Waits, "broker %d is told to take no new replicas", node).by(Configure)
		o.Settings = []Setting{CordonOf(node)}
		return o
	}
	return order(Holds, "broker %d takes no new replicas", node)
}

// retire takes an empty node out of the cluster. Each step makes sure of the earlier ones again:
// a node may have added its vote, or may have been started.
func (p *Plan) retire(s *State, r *Survey) Order {
	node := p.Placement.Node
	switch {
	case r.voter(node) != nil:
		if err := cmp.Or(r.withoutVote(node), p.weakensQuorum(r)); err != nil {
			return order(Waits, "%v", err)
		}
		return order(Waits, "the vote of node %d is being removed", node).by(RemoveVote)
	case s.Step == Vote:
		return order(Holds, "node %d has no vote", node)
	case r.up(node): // it would register again
		return order(Waits, "stop node %d now: it has no replicas and no vote", node)
	case s.Step == Shutdown:
		return order(Holds, "node %d does not serve as a broker", node)
	case r.fenced(node) || !slices.Contains(s.Did, Forget):
		return order(Waits, "node %d is being unregistered", node).by(Forget)
	}
	return order(Holds, "node %d has no replicas, no vote and no registration as a broker", node)
}
