package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestAcksOneSurvivesLeadersThatAreReplacedAlive runs with the default timeouts. Each fault hits another node,
// because a broker that was fenced wrongly gets more time.
func TestAcksOneSurvivesLeadersThatAreReplacedAlive(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layout{network: true})
	l := c.newAcksOneLoad("acks-one", []int32{1, 2, 3})
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for i, fault := range []leaderFault{pauseLeader, cutLeaderOff, starveLeader} {
		n := c.nodes[i]
		t.Logf("%s node %d suffers", time.Now().Format(clock), n.id)
		l.letLead(n)
		fault(l, n, random)
	}
	l.check()
}

// leaderFault takes the partitions of an acksOneLoad from a node that leads them, or may do so. No process ends.
type leaderFault func(l *acksOneLoad, n *node, random *rand.Rand)

// pauseLeader lets requests pile up at a leader, which it reads before it hears of its successor.
func pauseLeader(l *acksOneLoad, n *node, _ *rand.Rand) {
	l.atRest(n.Freeze)
	l.awaitSuccessor(n)
	l.awaitProgress()
	n.Thaw()
	l.awaitAttempts(n)
}

// cutLeaderOff loses the packets from a leader to the other nodes, those back, or both. Clients still reach it.
// The writers rest until it is replaced, since it rightly trusts its lease for a moment.
func cutLeaderOff(l *acksOneLoad, n *node, random *rand.Rand) {
	const out, in, both = 0, 1, 2
	direction := pick(random, out, in, both)
	var heals []func()
	l.atRest(func() {
		for _, o := range l.peers(n) {
			if direction != in {
				heals = append(heals, n.host.dropTo(o.host))
			}
			if direction != out {
				heals = append(heals, o.host.dropTo(n.host))
			}
		}
		l.awaitSuccessor(n)
	})
	l.awaitProgress()
	l.awaitAttempts(n)
	for _, heal := range heals {
		heal()
	}
}

// starveLeader lets a node run only for moments. The first stop is too short to get it fenced, and later ones may.
// These are the lengths of the fault, not waits for a condition.
func starveLeader(l *acksOneLoad, n *node, random *rand.Rand) {
	l.atRest(n.Freeze)
	time.Sleep(1200 * time.Millisecond)
	for _, stopMs := range []int{1200 + random.IntN(2000), 4500} {
		n.Thaw()
		time.Sleep(time.Duration(20+random.IntN(400)) * time.Millisecond)
		n.Freeze()
		time.Sleep(time.Duration(stopMs) * time.Millisecond)
	}
	n.Thaw()
	l.awaitAttempts(n)
}

func (l *acksOneLoad) owns(topic string) bool {
	return slices.ContainsFunc(l.topics, func(t *acksOneTopic) bool { return t.name == topic })
}

func (l *acksOneLoad) awaitSuccessor(n *node) {
	l.t.Helper()
	l.awaitPartitions("another leader", l.others(n), func(topic string, p kmsg.MetadataResponseTopicPartition) bool {
		return !l.owns(topic) || p.Leader >= 0 && p.Leader != n.id
	})
}

// letLead moves the leadership to a node while the writers go on, and returns when all replicas are in sync.
func (l *acksOneLoad) letLead(n *node) {
	l.t.Helper()
	var moves kadm.AlterPartitionAssignmentsReq
	var partitions kadm.TopicsSet
	for _, t := range l.topics {
		moves.Assign(t.name, 0, append([]int32{n.id}, nodeIDs(l.others(n))...))
		partitions.Add(t.name, 0)
	}
	l.beginMoves(moves)
	for _, witness := range l.nodes {
		l.await(fmt.Sprintf("node %d to lead", n.id), func(ctx context.Context) error {
			all, err := l.partitions(ctx, witness)
			for _, t := range l.topics {
				if p := all[t.name]; len(p) == 0 || p[0].Leader != n.id || len(p[0].ISR) < len(l.nodes) {
					_, refused := l.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, partitions)
					return errors.Join(err, refused, fmt.Errorf("node %d sees %s as %+v", witness.id, t.name, p))
				}
			}
			return nil
		})
	}
	l.awaitProgress()
}
