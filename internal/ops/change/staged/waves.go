package staged

import (
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// pending returns the planned moves that can still be made, with their present sources and sizes.
func (p *Plan) pending(r *Survey) (moves []balance.Move) {
	sizes, brokers := Sizes(r.Dirs), map[int32]balance.Broker{}
	for _, b := range r.brokers(p.Placement.FillPercent) {
		brokers[b.ID] = b
	}
	rules := p.Kind.Rules().moves
	planned := p.Placement.Moves
	if rules.planned != nil {
		planned = rules.planned(p, r)
	}
	for _, m := range planned {
		at := r.Layout.Partition(PlaceOf(m))
		if at == nil || at.Leader < 0 || !slices.Equal(at.Replicas, m.From) || slices.ContainsFunc(m.To, func(id int32) bool {
			b, known := brokers[id]
			return !known && r.TellsFenced || b.Cordoned || (!known || b.Down) && !slices.Contains(m.From, id)
		}) {
			continue
		}
		stopsMirror := r.Mirrors[m.Topic] && slices.ContainsFunc(m.Adding(), func(id int32) bool { return brokers[id].NoMirrors })
		if stopsMirror || rules.optional && endangers(m, at.ISR) {
			continue
		}
		m.Source, m.SizeBytes = at.Leader, sizes[PlaceOf(m)]
		moves = append(moves, m)
	}
	return moves
}

// endangers reports whether a move deletes a complete replica while it keeps one that is not. No
// balance is planned so, but replicas may have fallen behind since the plan was made.
func endangers(m balance.Move, inSync []int32) bool {
	lagging := cluster.Without(m.From, inSync)
	return len(cluster.Without(cluster.Without(m.From, m.To), lagging)) > 0 &&
		slices.ContainsFunc(lagging, func(id int32) bool { return slices.Contains(m.To, id) })
}

// due returns the moves that the present step has still to make. When the planned ones are made,
// a change that must reach its goal plans for what has come since.
func (p *Plan) due(s *State, r *Survey) ([]balance.Move, []balance.Stuck) {
	rules := p.Kind.Rules().moves
	moves, goal := p.pending(r), rules.goal(p, r)
	if s.Step == Internal {
		goal.Only = []string{}
		for _, t := range r.Layout.Topics {
			if t.Internal {
				goal.Only = append(goal.Only, t.Name)
			}
		}
		moves = slices.DeleteFunc(moves, func(m balance.Move) bool { return !slices.Contains(goal.Only, m.Topic) })
	}
	if len(moves) > 0 || !rules.insists {
		return moves, nil
	}
	// Leaders are chosen along with new replicas. Alone they would keep the step from ending.
	plan := balance.Make(r.cluster(p.Placement.FillPercent), goal)
	return slices.DeleteFunc(plan.Moves, func(m balance.Move) bool { return len(m.Adding()) == 0 }), plan.Stuck
}

// nextWave orders the next moves, if the step has any left.
func (p *Plan) nextWave(s *State, r *Survey) (Order, bool) {
	moves, stuck := p.due(s, r)
	switch {
	case len(moves) == 0 && len(stuck) > 0:
		return troubled(r, "%s", p.inTheWay(stuck)), true
	case len(moves) == 0:
		return Order{}, false
	}
	wave := balance.Wave(moves, r.brokers(p.Placement.FillPercent), balance.WaveBytes(p.Placement.BytesPerSecond))
	if len(wave) == 0 {
		return order(Halt, "%v would fill a disk of the brokers %v beyond %d%%", PlaceOf(moves[0]), moves[0].Adding(), p.Placement.FillPercent), true
	}
	o := order(Waits, "a wave of %s begins; %s still to move, %s", words.Of(len(wave), "partition"), words.Count(len(moves)), p.Placement.Cost(moves)).by(Submit)
	o.Wave, o.TopicIDs = wave, map[string]types.UUID{}
	for _, m := range wave {
		o.TopicIDs[m.Topic] = r.Layout.Topic(m.Topic).ID
	}
	return o, true
}

// underWay watches a wave. What a killed run has not submitted is left to the next wave.
func (p *Plan) underWay(s *State, r *Survey) Order {
	running, listed := Running(s, r.Moves), map[cluster.TopicPartition]bool{}
	var hopeless []cluster.TopicPartition
	for _, m := range running {
		// Had the broker failed since the last entry, the change would have stopped. So it was resumed.
		if listed[m.Place()] = true; len(cluster.Without(m.Adding, r.Layout.IDs())) > 0 {
			hopeless = append(hopeless, m.Place())
		}
	}
	if len(hopeless) > 0 {
		o := order(Waits, "%s to brokers that are down will be cancelled", words.Of(len(hopeless), "move")).by(Cancel)
		o.Partitions = hopeless
		return o
	}
	var done []balance.Move
	for _, m := range s.Wave {
		switch at := s.find(r, m); {
		case at == nil, listed[PlaceOf(m)]:
		case slices.Equal(at.Replicas, m.To):
			done = append(done, m)
		case s.Submitted || len(cluster.Without(slices.Concat(m.From, m.To), at.Replicas)) == 0 && !slices.Equal(at.Replicas, m.From):
			if r.TroubleMs < patienceMs {
				// The broker that was asked may not have heard yet that the move has ended.
				return troubled(r, "%v is on %v, not yet on %v", PlaceOf(m), at.Replicas, m.To)
			}
			return troubled(r, "%v is on %v, not on %v: it has just moved, or somebody else has cancelled that", PlaceOf(m), at.Replicas, m.To)
		}
	}
	if len(running) > 0 {
		return p.copying(r, running)
	}
	bytes, _ := balance.Cost(done)
	o := order(Waits, "%s moved and %s copied so far", words.Of(s.MovedPartitions+len(done), "partition"), words.Bytes(s.MovedBytes+bytes)).by(Settle)
	o.Wave = done
	return o
}

// copying tells how far a wave is, and what it waits for.
func (p *Plan) copying(r *Survey, running []cluster.Move) Order {
	var leftBytes, totalBytes int64
	slowest := &running[0]
	for i := range running {
		m := &running[i]
		if leftBytes, totalBytes = leftBytes+max(0, m.LeftBytes), totalBytes+max(0, m.TotalBytes); slowest.LeftBytes >= 0 && (m.LeftBytes < 0 || m.LeftBytes > slowest.LeftBytes) {
			slowest = m
		}
	}
	text := fmt.Sprintf("%s under way, %s of %s left; %v: %s", words.Of(len(running), "move"), words.Bytes(leftBytes), words.Bytes(totalBytes), slowest.Place(), slowest.Waits)
	if r.StillMs >= p.Placement.StallMs {
		return order(Halt, "no progress for %s: %s. A throttle may be below what producers write", words.Time(time.Duration(r.StillMs)*time.Millisecond), text)
	}
	if later := p.pending(r); len(later) > 0 {
		text += fmt.Sprintf("; then %s more, %s", words.Count(len(later)), p.Placement.Cost(later))
	}
	o := order(Waits, "%s", text)
	o.Left = leftBytes + int64(len(running))
	return o
}

// afterMoves returns a step that makes the moves which are due, and then goes on with then. The steps behind the step
// Move do that too, because topics are created meanwhile.
func afterMoves(then moveStep) moveStep {
	return func(p *Plan, s *State, r *Survey) Order {
		if o, due := p.nextWave(s, r); due {
			return o
		}
		return then(p, s, r)
	}
}

// tally says what a change has moved.
func (m *Moving) tally() string {
	return fmt.Sprintf("%s moved, %s copied", words.Of(m.MovedPartitions, "partition"), words.Bytes(m.MovedBytes))
}
