package staged

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// filling cancels the moves to a disk that has become too full. Stopping alone would not save it.
func (p *Plan) filling(s *State, r *Survey) (o Order, found bool) {
	running := Running(s, r.Moves)
	for i := range r.Dirs {
		d := &r.Dirs[i]
		if d.Err != nil || !diskOf(d).Overfull(p.Placement.FillPercent) {
			continue
		}
		for _, m := range running {
			if _, here := d.Sizes[m.Place()]; !here || !slices.Contains(m.Adding, d.Broker) {
				continue
			}
			if !found {
				o, found = order(Halt, "the disk of broker %d fills up: only %s of %s are free in %s, so the moves to it were cancelled",
					d.Broker, words.Bytes(d.Usable), words.Bytes(d.Total), d.Path).by(Cancel), true
			}
			o.Partitions = append(o.Partitions, m.Place())
		}
	}
	return o, found
}

// Running returns those of the moves under way that belong to the present wave.
func Running(s *State, moves []cluster.Move) (own []cluster.Move) {
	targets := map[cluster.TopicPartition][]int32{}
	for _, m := range s.Wave {
		targets[PlaceOf(m)] = m.To
	}
	for _, m := range moves {
		if to, ok := targets[m.Place()]; ok && slices.Equal(to, m.To) {
			own = append(own, m)
		}
	}
	return own
}

// PlaceOf returns the partition of a move.
func PlaceOf(m balance.Move) cluster.TopicPartition {
	return cluster.TopicPartition{Topic: m.Topic, Partition: m.Partition}
}

// inScope returns the moves that concern a change.
func (p *Plan) inScope(moves []cluster.Move) []cluster.Move {
	if p.Kind.OfCluster() {
		return moves
	}
	return slices.DeleteFunc(slices.Clone(moves), func(m cluster.Move) bool { return m.Topic != p.Topic })
}

// interfered finds what somebody or something else has done to the cluster since the last entry.
func (p *Plan) interfered(s *State, r *Survey) (Order, bool) {
	own := map[cluster.TopicPartition]bool{}
	for _, m := range Running(s, r.Moves) {
		own[m.Place()] = true
	}
	for _, m := range p.inScope(r.Moves) {
		switch {
		case own[m.Place()]:
		case len(s.Wave) > 0 || s.Step == Move || s.Step == Internal || s.Step == Switch:
			return order(Halt, "somebody else moves %v to %v", m.Place(), m.To), true
		default:
			return order(Waits, "somebody else moves %v to %v", m.Place(), m.To), true
		}
	}
	ofNode := p.Kind.Rules().Subject == OfNode
	for _, id := range s.Up {
		if retired := ofNode && id == p.Placement.Node; !r.up(id) && !(retired && r.held()[id] == 0) {
			return troubled(r, "broker %d has failed", id), true
		}
	}
	// A broker that is behind shows the old and the new replicas of a finished move together. A plan
	// from that would keep one replica too many.
	for _, m := range s.Finished {
		if at := s.find(r, m); at != nil && !slices.Equal(at.Replicas, m.To) {
			return troubled(r, "%v was moved to %v, and is on %v: somebody else has moved it", PlaceOf(m), m.To, at.Replicas), true
		}
	}
	return Order{}, false
}

// find returns the partition of a move, or nil if its topic has been deleted since.
func (s *State) find(r *Survey, m balance.Move) *cluster.Partition {
	if t := r.Layout.Topic(m.Topic); t == nil || t.ID != s.TopicIDs[m.Topic] {
		return nil
	}
	return r.Layout.Partition(PlaceOf(m))
}
