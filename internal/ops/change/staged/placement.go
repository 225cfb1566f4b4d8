package staged

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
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

// moveRules are the rules of a kind that moves replicas.
type moveRules struct {
	// goal returns what the planner is to reach.
	goal func(*Plan, *Survey) balance.Goal

	// The rest is optional.

	// possible returns why the goal cannot be reached wherever the partitions are.
	possible func(*Plan, *Survey) error
	// complete adds to a new plan once it has its moves. Its error tells why the change must not be made.
	complete func(*Plan, *Survey) error
	// planned returns the moves of the plan, if they are not those of its Placement.
	planned func(*Plan, *Survey) []balance.Move
	// insists is true if the goal must be reached, also for the partitions that come after the plan.
	insists bool
	// optional is true if the change does without a move that is impossible or has become risky.
	optional bool
	// awaitsLeaders is true if a partition without a leader gets a move, because the first step waits for leaders.
	awaitsLeaders bool
	// whenStuck says what to do about partitions that cannot move.
	whenStuck string
}

// moveFlags returns the flags of all kinds that move replicas, and some more.
func moveFlags(more ...string) []string { return append(more, "rate", "fill-limit", "stall") }

// undoMoves is Rules.undo for a kind that does nothing but move replicas.
func undoMoves(*Plan) string {
	return "the moves in progress; reverting a completed move takes another change"
}

func (p *Plan) validatePlacement(rules *Rules) error {
	pl := p.Placement
	switch {
	case pl == nil && rules.Subject != OfTopic:
		return errors.New("the moves are missing")
	case pl == nil:
		return nil
	case !rules.Moves():
		return fmt.Errorf("a change of the kind %s moves no replicas", p.Kind)
	case rules.Subject != OfTopic && p.Loss != 0:
		return fmt.Errorf("a change of the kind %s loses no records: leave --loss out", p.Kind)
	case pl.FillPercent < 1 || pl.FillPercent > 100:
		return errors.New("--fill-limit must be a percentage from 1 to 100")
	case pl.BytesPerSecond < 0 || pl.StallMs <= 0:
		return errors.New("--rate and --stall must be more than 0")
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

// Place plans the moves of a new change. The error tells why it must not be made. The plan names the
// partitions that are in the way all the same.
func (p *Plan) Place(r *Survey) error {
	if err := p.place(r); err != nil {
		return err
	}
	if complete := p.Kind.Rules().moves.complete; complete != nil {
		return complete(p, r)
	}
	return nil
}

// Needless reports whether a change that only improves the placement has found nothing to move.
func (p *Plan) Needless() bool {
	return p.Placement != nil && len(p.Placement.Moves) == 0 && p.Kind.Rules().moves.optional
}

// WayOut says what to do about the partitions that cannot move, or is "".
func (p *Plan) WayOut() string {
	if len(p.Placement.Stuck) == 0 {
		return ""
	}
	return p.Kind.Rules().moves.whenStuck
}

func (p *Plan) place(r *Survey) error {
	rules := p.Kind.Rules().moves
	if rules.possible != nil {
		if err := rules.possible(p, r); err != nil {
			return err
		}
	}
	if moves := p.inScope(r.Moves); len(moves) > 0 {
		return fmt.Errorf("%s under way, first that of %v: wait, or cancel them with \"tidemark cluster moves cancel\"",
			words.Of(len(moves), "move"), moves[0].Place())
	}
	c := r.cluster(p.Placement.FillPercent)
	if rules.awaitsLeaders {
		for i := range c.Partitions {
			c.Partitions[i].Leader = max(0, c.Partitions[i].Leader)
		}
	}
	p.Placement.Plan = balance.Make(c, rules.goal(p, r))
	if len(r.Mirrors) > 0 {
		for _, id := range r.WithoutSources {
			p.Placement.Notes = append(p.Placement.Notes, fmt.Sprintf("broker %d gets no mirror partitions, because it has no usable client file for the source in mirror.sources.dir", id))
		}
	}
	if why := p.inTheWay(p.Placement.Stuck); why != "" {
		return errors.New(why)
	}
	return nil
}

// inTheWay names the partitions that keep a change from its goal.
func (p *Plan) inTheWay(stuck []balance.Stuck) string {
	if len(stuck) == 0 || p.Kind.Rules().moves.optional {
		return ""
	}
	return fmt.Sprintf("%s cannot move, first %s/%d: %s", words.Of(len(stuck), "partition"), stuck[0].Topic, stuck[0].Partition, stuck[0].Why)
}
