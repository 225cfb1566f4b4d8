package staged

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// movable checks that every move can finish, and leaves enough replicas.
func (p *Plan) movable(r *Reading) Decision {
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
		case int64(len(want)) < least:
			return is(Halt, "%s would have %s, fewer than %s=%d", p.Topic, words.Of(len(want), "replica"), minISR, least)
		case at.Leader < 0:
			return is(Waits, "%s/%d has no leader to copy from", at.Topic, at.Partition)
		case down >= 0:
			return is(Waits, "broker %d is not up", want[down])
		case !slices.Equal(at.Replicas, want):
			moves++
			first = cmp.Or(first, fmt.Sprintf(", first %s/%d from %v to %v", at.Topic, at.Partition, at.Replicas, want))
		}
	}
	return is(Holds, "%s to move%s", words.Of(moves, "partition"), first)
}

// moved waits until every partition has its new replicas, and all of them are in sync.
func (p *Plan) moved(r *Reading) Decision {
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
