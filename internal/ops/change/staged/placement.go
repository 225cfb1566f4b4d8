package staged

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/balance"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Placement is the part of a plan that moves replicas.
type Placement struct {
	// Node is the one to remove. Cordon is true if it can be told to take no new replicas.
	Node   int32 `json:"node"`
	Cordon bool  `json:"cordon,omitempty"`
	// Replicas is the number that Grow and Replicas give to each partition. MinISR is the
	// min.insync.replicas that Grow sets afterwards.
	Replicas int `json:"replicas,omitempty"`
	MinISR   int `json:"min_isr,omitempty"`
	// Among are the brokers that Replicas may use. None means all that are up.
	Among      []int32 `json:"among,omitempty"`
	FewerRacks bool    `json:"fewer_racks,omitempty"`
	// Voters is set for RemoveNode. With FewerVoters, they may survive fewer failures afterwards.
	Voters      *Voters `json:"voters,omitempty"`
	FewerVoters bool    `json:"fewer_voters,omitempty"`
	// FillPercent is how full a move may make a disk.
	FillPercent int64 `json:"fill_percent"`
	// BytesPerSecond is how fast a broker copies, 0 for no limit. With Throttle the tool sees to
	// that with Kafka's throttles. Otherwise the cluster does by itself.
	BytesPerSecond int64 `json:"bytes_per_second"`
	Throttle       bool  `json:"throttle,omitempty"`
	// StallMs is how long a wave may go without progress.
	StallMs int64 `json:"stall_ms"`
	// Notes are what the change leaves for people to do.
	Notes []string `json:"notes,omitempty"`

	balance.Plan
}

// OfCluster reports whether a kind of change is about the whole cluster, and not about one topic.
func (k Kind) OfCluster() bool { return k == Balance || k == RemoveNode || k == Grow }

// Title names a change for people.
func (p *Plan) Title() string {
	switch p.Kind {
	case Balance:
		return "balance of the cluster"
	case RemoveNode:
		return fmt.Sprintf("removal of node %d", p.Placement.Node)
	case Grow:
		return "growth to " + words.Of(p.Placement.Replicas, "replica")
	}
	return fmt.Sprintf("%s of %s", p.Kind, p.Topic)
}

func (p *Plan) validatePlacement() error {
	pl := p.Placement
	switch {
	case pl == nil && p.Kind.OfCluster():
		return errors.New("the moves are missing")
	case pl == nil:
		return nil
	case p.Kind.OfCluster() && p.Loss != 0:
		return fmt.Errorf("a change of the kind %s loses no records: leave --loss out", p.Kind)
	case pl.FillPercent < 1 || pl.FillPercent > 100:
		return errors.New("--fill-limit must be a percentage from 1 to 100")
	case pl.BytesPerSecond < 0 || pl.StallMs <= 0:
		return errors.New("--rate and --stall must be more than 0")
	case p.Kind == RemoveNode && pl.Node < 0:
		return errors.New("the id of a node is not negative")
	case p.Kind == Grow && pl.Replicas < 2:
		return errors.New("--to must be at least 2 replicas")
	case p.Kind == Grow && (pl.MinISR < 1 || pl.MinISR > pl.Replicas):
		return fmt.Errorf("%s must be from 1 to the %d replicas", minISR, pl.Replicas)
	case slices.ContainsFunc(pl.Moves, func(m balance.Move) bool { return len(m.To) == 0 }):
		return errors.New("a move has no replicas")
	}
	return nil
}

// Takes returns how long it takes at least to make moves, or 0 if they copy without a limit.
func (pl *Placement) Takes(moves []balance.Move) time.Duration {
	if pl.BytesPerSecond == 0 {
		return 0
	}
	_, busiestBytes := balance.Cost(moves)
	return time.Duration(min(float64(busiestBytes)/float64(pl.BytesPerSecond), maxSeconds) * float64(time.Second))
}

// Cost says for people what moves take.
func (pl *Placement) Cost(moves []balance.Move) string {
	bytes, _ := balance.Cost(moves)
	if takes := pl.Takes(moves); takes > 0 {
		return fmt.Sprintf("%s to copy in about %s", words.Bytes(bytes), words.Time(max(takes, time.Second)))
	}
	return words.Bytes(bytes) + " to copy"
}

// maxSeconds keeps an estimate within a time.Duration.
const maxSeconds = 1 << 32

// goal returns what the planner is to reach.
func (p *Plan) goal(r *Survey) balance.Goal {
	pl := p.Placement
	switch p.Kind {
	case RemoveNode:
		return balance.Goal{Leaving: []int32{pl.Node}, FewerRacks: pl.FewerRacks}
	case Grow:
		return balance.Goal{Replicas: pl.Replicas, Leaders: true}
	case Replicas: // it is what an outage calls for, and that may have taken a rack
		return balance.Goal{Replicas: pl.Replicas, Exactly: true, FewerRacks: true, Only: []string{p.Topic}, Leaving: r.otherThan(p.among(r))}
	}
	return balance.Goal{Even: true, Leaders: true}
}

func (p *Plan) among(r *Survey) []int32 {
	if len(p.Placement.Among) == 0 {
		return r.Layout.IDs()
	}
	return slices.Compact(slices.Sorted(slices.Values(p.Placement.Among)))
}

// Place plans the moves of a change. The error tells why it must not be made. The plan names the
// partitions that are in the way all the same.
func (p *Plan) Place(r *Survey) error {
	if err := p.possible(r); err != nil {
		return err
	}
	if moves := p.inScope(r.Moves); len(moves) > 0 {
		return fmt.Errorf("%s under way, first that of %v: wait, or cancel them with \"tidemark cluster moves cancel\"",
			words.Of(len(moves), "move"), moves[0].Place())
	}
	c := r.cluster(p.Placement.FillPercent)
	if p.Kind == Replicas { // its first step waits for leaders
		for i := range c.Partitions {
			c.Partitions[i].Leader = max(0, c.Partitions[i].Leader)
		}
	}
	p.Placement.Plan = balance.Make(c, p.goal(r))
	if why := p.inTheWay(p.Placement.Stuck); why != "" {
		return errors.New(why)
	}
	if p.Kind == Replicas {
		p.assign(r)
	}
	return nil
}

// possible returns why a goal cannot be reached wherever the partitions are.
func (p *Plan) possible(r *Survey) error {
	pl := p.Placement
	switch among := p.among(r); {
	case p.Kind == RemoveNode:
		return p.removable(r)
	case p.Kind == Grow && pl.Replicas > len(among):
		return fmt.Errorf("%s need as many brokers, and only %v are up: let more nodes join first", words.Of(pl.Replicas, "replica"), among)
	case p.Kind == Replicas && (pl.Replicas < 1 || pl.Replicas > len(among)):
		return fmt.Errorf("--to must be a number of replicas from 1 to %d, for the brokers %v", len(among), among)
	}
	return nil
}

// inTheWay names the partitions that keep a change from its goal. A balance does without them.
func (p *Plan) inTheWay(stuck []balance.Stuck) string {
	if len(stuck) == 0 || p.Kind == Balance {
		return ""
	}
	return fmt.Sprintf("%s cannot move, first %s/%d: %s", words.Of(len(stuck), "partition"), stuck[0].Topic, stuck[0].Partition, stuck[0].Why)
}

// assign notes the replicas of every partition of the topic, also of those that do not move.
func (p *Plan) assign(r *Survey) {
	p.Assignment = nil
	if t := r.Layout.Topic(p.Topic); t != nil {
		for _, at := range t.Partitions {
			p.Assignment = append(p.Assignment, at.Replicas)
		}
	}
	for _, m := range p.Placement.Moves {
		p.Assignment[m.Partition] = m.To
	}
}
