package staged

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// Elect returns the replica that an unclean election makes the leader, and whether it may
// lack committed records. It follows PartitionChangeBuilder of Apache Kafka: first a replica
// in sync, then an eligible one, then the last known leader, and then any that is up, in the
// order of the assignment. The result is -1 if no replica is up.
func Elect(at *evidence.Partition, up func(int32) bool) (leader int32, unclean bool) {
	first := func(ids []int32, among func(int32) bool) int32 {
		for _, id := range ids {
			if up(id) && among(id) {
				return id
			}
		}
		return -1
	}
	clean := at.ISR
	if len(clean) == 0 {
		clean = at.ELR
	}
	if id := first(at.Replicas, func(id int32) bool { return slices.Contains(clean, id) }); id >= 0 {
		return id, false
	}
	if len(clean) == 0 && len(at.LastKnownELR) == 1 && up(at.LastKnownELR[0]) {
		return at.LastKnownELR[0], true
	}
	id := first(at.Replicas, func(int32) bool { return true })
	return id, id >= 0
}

// reached returns how far a partition without a leader is known to have been committed. Its
// high watermark is gone with the leader, so we ask those who saw it: the evidence from
// before, the senders and the groups. Groups may be far behind, so their word alone is not
// enough, and known is false.
func (p *Plan) reached(at *evidence.Partition, r *Reading) (offset int64, known bool) {
	offset, known = r.Acked[at.Partition]
	if was := r.Before.Find(at.Topic, at.Partition); was != nil {
		if high, ok := was.HighWatermark.Get(); ok {
			offset, known = max(offset, high), true
		}
	}
	for _, l := range p.lines(r.Now) {
		if committed, ok := l.Committed.Get(); ok && l.Partition == at.Partition {
			offset = max(offset, committed)
		}
	}
	return offset, known
}

// predict counts the committed records that the next leaders lack.
func (p *Plan) predict(r *Reading) Decision {
	var total int64
	var notes []string
	var reached []boundary.Point
	for _, at := range r.Now.PartitionsOf(p.Topic) {
		if at.Leader >= 0 {
			continue
		}
		where := fmt.Sprintf("%s/%d", at.Topic, at.Partition)
		leader, unclean := Elect(at, r.Now.Up)
		high, known := p.reached(at, r)
		end, told := at.LogEnd(leader).Get()
		switch {
		case leader < 0:
			return is(Waits, "no replica of %s is up", where)
		case !unclean:
			notes = append(notes, fmt.Sprintf("%s: broker %d would lead and lose nothing", where, leader))
			continue
		case !told:
			return is(Open, "broker %d does not tell where its log of %s ends", leader, where)
		case !known && p.Loss != AnyLoss:
			return is(Halt, "%s: broker %d would lead, and nobody knows how much it lacks. Plan again with --sent, "+
				"with --before and an evidence from when there was a leader, or with --loss any", where, leader)
		}
		lost := max(0, high-end)
		total += lost
		reached = append(reached, boundary.Point{Topic: at.Topic, TopicID: at.TopicID, Partition: at.Partition, Next: boundary.At(high), LeaderEpoch: at.LeaderEpoch})
		notes = append(notes, fmt.Sprintf("%s: broker %d would lead and lose at least %s, from offset %d on", where, leader, words.Of(lost, "record"), end))
	}
	if len(notes) == 0 {
		return is(Halt, "every partition of %s has a leader", p.Topic)
	}
	text := strings.Join(notes, "; ")
	if total > p.Loss {
		return is(Halt, "%s. That is more than allowed: to accept it, plan again with --loss %d", text, total)
	}
	d := is(Holds, "%s", text)
	d.Predicted, d.Reached = boundary.At(total), reached
	return d
}
