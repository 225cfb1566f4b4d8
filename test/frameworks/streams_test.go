package frameworks

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// startStreams gives the application the ACLs of Kafka's guide to the security of Streams: its
// input, its output, and all that begins with its id.
func (c *cluster) startStreams(protocol string) *program {
	const own = "join-and-count*"
	c.Grant(slices.Concat(
		testkit.ACLs(appUser, kmsg.ACLResourceTypeTopic, "numbers", kadm.OpRead),
		testkit.ACLs(appUser, kmsg.ACLResourceTypeTopic, "joined", kadm.OpWrite),
		testkit.ACLs(appUser, kmsg.ACLResourceTypeTopic, "counted", kadm.OpWrite),
		testkit.ACLs(appUser, kmsg.ACLResourceTypeTopic, own, kadm.OpAll),
		testkit.ACLs(appUser, kmsg.ACLResourceTypeGroup, own, kadm.OpAll),
		testkit.ACLs(appUser, kmsg.ACLResourceTypeTransactionalId, own, kadm.OpAll),
	)...)
	return c.java(nil, "testdata/JoinAndCount.java", c.ConfigOf(appUser), c.t.TempDir(), protocol)
}

// The stores are in memory, so after each kill the application restores them from the changelogs.
// It also has a new transactional id then, and only the timeout ends the old transaction.
func TestStreamsJoinsAndCountsExactlyOnce(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"streams", "classic"} {
		t.Run(protocol, func(t *testing.T) {
			if protocol == "classic" { // Connect and the copier use it in the gate
				needSoak(t)
			}
			c := newSecuredNode(t)
			stop, joined, counted := c.feedTopic(0), c.output("joined"), c.output("counted")
			streams := c.startStreams(protocol)
			streams.killInTurn(func() { counted.awaitProgress(); c.awaitOpenTransaction("counted") })
			n := stop()
			counted.awaitAll(n)
			if *soak && protocol == "streams" {
				streams.manageWithKafkasTool()
			}
			streams.kill()
			t.Logf("checked: %s, %s", joined.check(n), counted.check(n))
		})
	}
}

// A node is killed every 20 seconds, but only when both programs have got over the last kill.
// Half of the nodes come back at once, and the others after the failover.
func TestExactlyOnceWhileNodesAreKilled(t *testing.T) {
	needSoak(t)
	const interval = 20 * time.Second
	c := newCluster(t, 3)
	stop := c.feedTopic(copierBacklog)
	copied, joined, counted := c.output("copied"), c.output("joined"), c.output("counted")
	copier, streams := c.startCopier(), c.startStreams("streams")
	awaitProgress := func() { counted.awaitProgress(); copied.awaitProgress() }
	awaitProgress()

	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	begin, kills := time.Now(), 0
	for time.Since(begin) < *duration {
		node, down := 1+random.IntN(3), time.Duration(random.IntN(2))*5*time.Second
		t.Logf("%s kill node %d for %v; %d copied, %d counted", time.Now().Format(time.TimeOnly), node, down, len(copied.seen), len(counted.seen))
		c.Kill(node)
		time.Sleep(down)
		c.Up(node)
		kills++
		time.Sleep(time.Until(begin.Add(time.Duration(kills) * interval)))
		awaitProgress()
	}
	took, n := time.Since(begin).Round(time.Second), stop()

	hurry(copier)
	copied.awaitAll(n)
	copier.kill()
	counted.awaitAll(n)
	streams.kill()
	t.Logf("checked: %d kills in %v, %d crashes of the programs; %s, %s, %s",
		kills, took, copier.crashes+streams.crashes, copied.check(n), joined.check(n), counted.check(n))
}
