package conformance

import (
	"context"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestQueueTrap12_ADirectoryOfKafkaMovesHereAndBack takes a node with a half-finished queue, a streams group and open
// transactions from each release of Apache Kafka to Tidemark and back. Nobody changes a feature level.
func TestQueueTrap12_ADirectoryOfKafkaMovesHereAndBack(t *testing.T) {
	testkit.Need(t, rig.Kafka, false)
	for _, version := range []string{rig.PreviousKafka, rig.CurrentKafka} {
		t.Run(version, func(t *testing.T) {
			c := testkit.Start(t, rig.Spec{System: rig.Kafka, KafkaVersion: version, Quorum: rig.Dynamic, Settings: longStreamsSessions})
			node, at := c.Nodes[0], c.Bootstrap()
			c.CreateTopic("orders", 3)
			c.CreateTopic("payments", 1)
			levels := featureLevels(t, at)
			if want := map[string]int16{rig.PreviousKafka: 30, rig.CurrentKafka: 33}[version]; levels["metadata.version"] != want || levels["streams.version"] != 1 {
				t.Fatalf("Kafka %s begins at %v", version, levels)
			}
			handTo := func(system rig.System) {
				t.Helper()
				node.Stop()
				node.Node.System, node.Program = system, testkit.Binary(t)
				node.Start()
				testkit.AwaitLeaders(t, testkit.ClientOf(t, at), "orders", "payments", "jobs")
				if got := featureLevels(t, at); !maps.Equal(got, levels) {
					t.Errorf("%v has the levels %v, want %v", system, got, levels)
				}
			}
			first, second, third := counter("first"), counter("second"), counter("third")

			addRecords(t, at, "kafka")
			committed := commitAll(t, at)
			leaveTransactions(t, at, "kafka")
			beginQueue(t, at)
			workQueue(t, at, []string{"0", "1", "2", "3", "4", "5"}, "0", "2")
			shareTasks(t, at, first)

			handTo(rig.Tidemark)
			wantStreamsGroup(t, at, first)
			shareTasks(t, at, first, second)
			checkCommitted(t, at, committed)
			addRecords(t, at, "tidemark")
			finishTransactions(t, at, "kafka", "kafka-committed", "kafka-resumed")
			leaveTransactions(t, at, "tidemark")
			workQueue(t, at, []string{"1", "3", "4", "5"}, "4")

			handTo(rig.Kafka)
			wantStreamsGroup(t, at, first, second)
			shareTasks(t, at, first, second, third)
			checkRecords(t, at, "kafka", "tidemark")
			checkCommitted(t, at, committed)
			finishTransactions(t, at, "tidemark", "kafka-committed", "kafka-resumed", "tidemark-committed", "tidemark-resumed")
			workQueue(t, at, []string{"1", "3", "5"})
		})
	}
}

// TestANewNodeAtTheLevelsOfKafka43GoesThere: without --release-version, Kafka 4.3 would not know its metadata.version.
func TestANewNodeAtTheLevelsOfKafka43GoesThere(t *testing.T) {
	testkit.Need(t, rig.Kafka, false)
	c := testkit.NewCluster(t, rig.Spec{KafkaVersion: rig.PreviousKafka, Quorum: rig.Dynamic})
	node := c.Nodes[0]
	tidemark(t, "", "cluster", "format", "--config", node.Node.Config(), "--release-version", "4.3")
	node.Start()
	c.CreateTopic("orders", 3)
	addRecords(t, c.Bootstrap(), "tidemark")
	node.Stop()
	node.Node.System = rig.Kafka
	node.Start()
	testkit.AwaitLeaders(t, testkit.ClientOf(t, c.Bootstrap()), "orders")
	checkRecords(t, c.Bootstrap(), "tidemark")
}

// featureLevels returns the finalized levels of a cluster.
func featureLevels(t *testing.T, bootstrap string) map[string]int16 {
	t.Helper()
	cl := testkit.ClientOf(t, bootstrap)
	defer cl.Close()
	levels := map[string]int16{}
	testkit.Await(t, "the feature levels", func(ctx context.Context) error {
		resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}).RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, f := range resp.FinalizedFeatures {
			levels[f.Name] = f.MaxVersionLevel
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return levels
}
