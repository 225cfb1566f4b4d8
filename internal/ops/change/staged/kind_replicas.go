package staged

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Replicas changes how many replicas the partitions of a topic have, and on which brokers.
const Replicas Kind = "replicas"

func replicasRules() Rules {
	moved := func(_ *Plan, s *State, _ *Survey) Order { return order(Holds, "%s", s.tally()) }
	return Rules{
		Kind:    Replicas,
		Summary: "more or fewer replicas, or on other brokers",
		Subject: OfTopic,
		Flags:   moveFlags("to", "brokers"),
		Switch:  Reassign,
		steps: []step{
			{name: Check, judge: (*Plan).movable, cures: true},
			{name: Switch, judge: (*Plan).moved, move: afterMoves(moved), cures: true},
			{name: Reconcile, judge: (*Plan).reconciled, needs: NeedLedgers},
		},
		undo: undoMoves,
		harm: (*Plan).harmOfReplicas,
		moves: &moveRules{
			goal:          (*Plan).replicasGoal,
			possible:      (*Plan).replicasFit,
			complete:      (*Plan).assign,
			planned:       (*Plan).assigned,
			awaitsLeaders: true,
		},
		ready: (*Plan).checkAgain,
		// Moving replicas does nothing to a group, and after an unclean election the groups may not be mended before
		// enough replicas are in sync.
		sparesGroups: true,
	}
}

func (p *Plan) among(r *Survey) []int32 {
	if len(p.Placement.Among) == 0 {
		return r.Layout.IDs()
	}
	return slices.Compact(slices.Sorted(slices.Values(p.Placement.Among)))
}

// replicasGoal accepts fewer racks. The change is what an outage calls for, and that may have taken a rack.
func (p *Plan) replicasGoal(r *Survey) balance.Goal {
	return balance.Goal{
		Replicas: p.Placement.Replicas, Exactly: true, FewerRacks: true, Only: []string{p.Topic}, Leaving: r.otherThan(p.among(r)),
	}
}

func (p *Plan) replicasFit(r *Survey) error {
	among := p.among(r)
	if n := p.Placement.Replicas; n < 1 || n > len(among) {
		return fmt.Errorf("--to must be a number of replicas from 1 to %d, for the brokers %v", len(among), among)
	}
	return nil
}

// assign notes the replicas of every partition of the topic, also of those that do not move.
func (p *Plan) assign(r *Survey) error {
	p.Assignment = nil
	if t := r.Layout.Topic(p.Topic); t != nil {
		for _, at := range t.Partitions {
			p.Assignment = append(p.Assignment, at.Replicas)
		}
	}
	for _, m := range p.Placement.Moves {
		p.Assignment[m.Partition] = m.To
	}
	return nil
}

// assigned returns the moves to the assignment. They begin wherever the partitions are now.
func (p *Plan) assigned(r *Survey) []balance.Move {
	var moves []balance.Move
	running := map[cluster.TopicPartition]bool{}
	for _, m := range r.Moves {
		running[m.Place()] = true
	}
	for i, to := range p.Assignment {
		m := balance.Move{Topic: p.Topic, Partition: int32(i), To: to}
		if at := r.Layout.Partition(PlaceOf(m)); at != nil && !running[PlaceOf(m)] && !slices.Equal(at.Replicas, to) {
			m.From = at.Replicas
			moves = append(moves, m)
		}
	}
	return moves
}

// movable checks that every move can finish, and leaves enough replicas.
func (p *Plan) movable(_ *State, r *Reading) Decision {
	partitions := r.Now.PartitionsOf(p.Topic)
	if len(partitions) != len(p.Assignment) {
		return is(Halt, "%s has %d partitions, and the plan is for %d", p.Topic, len(partitions), len(p.Assignment))
	}
	moves, first := 0, ""
	for i, at := range partitions {
		want := p.Assignment[i]
		least, known := at.MinISR.Get()
		down := slices.IndexFunc(want, func(id int32) bool { return !r.Now.Up(id) })
		switch {
		case !known:
			return unseen(minISR+" of "+p.Topic, "it was not read")
		case int64(len(want)) < least && !r.Now.Topic(p.Topic).HasDefaultMinISR:
			return is(Halt, "%s would have %s, fewer than %s=%d; lower that setting first", p.Topic, words.Of(len(want), "replica"), minISR, least)
		case at.Leader < 0:
			return is(Waits, "%s/%d has no leader to copy from", at.Topic, at.Partition)
		case down >= 0:
			return is(Waits, "broker %d is not up; if it is gone for good, abort and plan again", want[down])
		case !slices.Equal(at.Replicas, want):
			moves++
			first = cmp.Or(first, fmt.Sprintf(", first %s/%d from %v to %v", at.Topic, at.Partition, at.Replicas, want))
		}
	}
	return is(Holds, "%s to move%s", words.Of(moves, "partition"), first)
}

// moved waits until every partition has its new replicas, and all of them are in sync.
func (p *Plan) moved(_ *State, r *Reading) Decision {
	for i, want := range p.Assignment {
		at := r.Now.Find(p.Topic, int32(i))
		if at == nil {
			return unseen(fmt.Sprintf("%s/%d", p.Topic, i), "it was not read")
		}
		if !slices.Equal(at.Replicas, want) || len(at.ISR) < len(want) {
			return is(Waits, "%s/%d moves to %v, in sync are %v", at.Topic, at.Partition, want, at.ISR)
		}
	}
	return is(Holds, "every partition has its new replicas, and all are in sync")
}

func (p *Plan) harmOfReplicas() string {
	dropsReplicas := func(m balance.Move) bool { return len(m.To) < len(m.From) }
	if p.Placement != nil && !slices.ContainsFunc(p.Placement.Moves, dropsReplicas) {
		return ""
	}
	return "may leave fewer replicas"
}
