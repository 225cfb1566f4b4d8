package cluster

import "fmt"

// withAcksOne returns a step that lets a leader suffer a fault under an acksOneLoad, and then gives it its
// partitions back. The topics are gone before the kill that may follow, which acks=1 need not survive.
func withAcksOne(fault leaderFault) func(*operator) *node {
	return func(o *operator) *node {
		replicas := o.anyReplicas(3)
		n := o.nodes[replicas[0]-1]
		o.tell("write with acks=1 on %v, of which node %d suffers", replicas, n.id)
		var settings []string
		if o.random.IntN(3) > 0 && o.tiers {
			o.tell("the topics are tiered")
			settings = soonTiered
		}
		l := o.newAcksOneLoad(fmt.Sprint("acks-one-", o.checks), replicas, settings...)
		l.letLead(n)
		fault(l, n, o.random)
		l.letLead(n)
		l.letLead(pick(o.random, o.others(n)...))
		l.check()
		for _, t := range l.topics {
			o.dropTopic(t.name)
		}
		return n
	}
}
