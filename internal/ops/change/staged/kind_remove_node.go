package staged

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// RemoveNode empties a node, and takes it out of the cluster.
const RemoveNode Kind = "remove-node"

func removeNodeRules() Rules {
	retire := afterMoves((*Plan).retire)
	return Rules{
		Kind:      RemoveNode,
		Summary:   "a node leaves the cluster",
		Subject:   OfNode,
		Flags:     moveFlags("fewer-racks", "fewer-voters"),
		PlanNeeds: NeedCordon,
		steps: []step{
			{name: Check, move: (*Plan).recheck},
			{name: Cordon, move: (*Plan).cordoned},
			{name: Move, move: afterMoves((*Plan).emptied)},
			{name: Vote, move: retire},
			{name: Shutdown, move: retire, hint: "stop the node"},
			{name: Unregister, move: retire},
		},
		needs: NeedQuorum,
		undo: says("the cordon, and the moves in progress; " +
			"replicas that have left and a vote that was removed do not return"),
		moves: &moveRules{
			goal:      (*Plan).removalGoal,
			possible:  (*Plan).removable,
			complete:  (*Plan).planVoters,
			insists:   true,
			whenStuck: "add a broker, or start any that are down; for other options, see docs/operations/balancing.md",
		},
		purpose:  "take it out of the cluster",
		title:    func(p *Plan) string { return fmt.Sprintf("removal of node %d", p.Placement.Node) },
		validate: (*Plan).validateRemoval,
	}
}

func (p *Plan) validateRemoval() error {
	if p.Placement.Node < 0 {
		return errors.New("the id of a node is not negative")
	}
	return nil
}

func (p *Plan) removalGoal(*Survey) balance.Goal {
	return balance.Goal{Leaving: []int32{p.Placement.Node}, FewerRacks: p.Placement.FewerRacks}
}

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

func (p *Plan) cordoned(_ *State, r *Survey) Order {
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

func (p *Plan) emptied(s *State, _ *Survey) Order {
	return order(Holds, "node %d has no replicas: %s", p.Placement.Node, s.tally())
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

// Voters is what the removal of a node does to the metadata quorum.
type Voters struct {
	Before []int32 `json:"before"`
	After  []int32 `json:"after"`
}

// survived returns how many voters may fail while the others are a majority.
func survived(voters []int32) int { return (len(voters) - 1) / 2 }

// String says it for people.
func (v *Voters) String() string {
	if len(v.Before) == len(v.After) {
		return fmt.Sprintf("the voters stay %v", v.Before)
	}
	return fmt.Sprintf("voters: %v -> %v; failures that they survive: %d -> %d", v.Before, v.After, survived(v.Before), survived(v.After))
}

func (r *Survey) votersWithout(node int32) *Voters {
	before := slices.Sorted(slices.Values(r.Quorum.Voters))
	return &Voters{Before: before, After: cluster.Without(before, []int32{node})}
}

// planVoters notes the voters in a new plan to remove a node. The error tells why the change must not be made.
func (p *Plan) planVoters(r *Survey) error {
	if r.Quorum == nil {
		return nil
	}
	p.Placement.Voters = r.votersWithout(p.Placement.Node)
	return p.weakensQuorum(r)
}

// weakensQuorum returns an error if the quorum would survive fewer failures, and the plan does not allow that. A
// voter that has stopped following is one failure already, so nothing is lost with it. A plan that an earlier
// release has made names no voters, and goes on as it was approved.
func (p *Plan) weakensQuorum(r *Survey) error {
	pl := p.Placement
	if pl.Voters == nil || pl.FewerVoters {
		return nil
	}
	v := r.votersWithout(pl.Node)
	failed := slices.ContainsFunc(r.Quorum.Behind(r.NowMs), func(b cluster.Behind) bool { return b.Voter == pl.Node })
	if failed || survived(v.After) == survived(v.Before) {
		return nil
	}
	return fmt.Errorf("the voters %v survive %s, and without node %d they survive %d: add a controller first (docs/operations/voters.md), "+
		"or plan with --fewer-voters", v.Before, words.Of(survived(v.Before), "failure"), pl.Node, survived(v.After))
}
