package cluster

import (
	"context"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// workQueueThroughFaults lets workers share two partitions while those move and nodes die. Half of the time,
// retention and compaction overtake the workers first.
func workQueueThroughFaults(o *operator) *node {
	name, placement := fmt.Sprint("queue-", o.checks), [][]int32{o.anyReplicas(3), o.anyReplicas(3)}
	o.tell("work off %s on %v", name, placement)
	q := o.newQueue(name, placement)
	o.placement[name], o.placement[q.letters] = placement, [][]int32{placement[0]}
	if states := types.ShareGroupStateTopic; o.placement[states] == nil {
		o.await(states, func(ctx context.Context) error { return o.notePlacement(ctx, states, o.nodes[0]) })
	}
	if o.random.IntN(2) == 0 {
		q.fallBehind()
	}
	o.placement[name][1] = o.anyReplicas(2)
	o.assign()
	o.strike(o.nodes[placement[0][0]-1])
	q.awaitAccepts()
	q.check()
	o.dropTopic(name)
	o.dropTopic(q.letters)
	return o.anyNode()
}
