package server

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// awaitSeries waits until the metrics of a node have each of the lines.
func (c *cluster) awaitSeries(id int, lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		awaitSeries(c.t, c.nodes[id].out.find(c.t, `admin +(http://[^/]+)`), line)
	}
}

// TestTotalsFollowAPartitionThroughItsTroubles covers the metrics from which monitoring/jmx-names.yml makes the
// series that alerts for Kafka's brokers use.
func TestTotalsFollowAPartitionThroughItsTroubles(t *testing.T) {
	const controller, leader, follower = 0, 1, 2
	c := newCluster(t, rig.Controller, rig.Broker, rig.Broker)
	c.set = []string{c.staticVoters(controller)}
	c.format(config.Format{}, controller, leader, follower)
	c.start(controller, leader, follower)
	create := kmsg.NewPtrCreateTopicsRequest()
	for name, minISR := range map[string]string{"careful": "2", "daring": "1"} {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{leader, follower}}},
			Configs: []kmsg.CreateTopicsRequestTopicConfig{
				{Name: "min.insync.replicas", Value: &minISR}, {Name: "unclean.leader.election.enable", Value: new(fmt.Sprint(name == "daring"))},
			},
		})
	}
	if _, err := create.RequestWith(t.Context(), testkit.ClientOf(t, c.clientAddr(leader))); err != nil {
		t.Fatal(err)
	}
	c.awaitSeries(leader, "tidemark_broker_leaders 2", "tidemark_broker_under_replicated_partitions 0", "tidemark_broker_under_min_isr_partitions 0",
		"tidemark_broker_at_min_isr_partitions 1", `tidemark_partition_at_min_isr{partition="0",topic="careful"} 1`)
	c.awaitSeries(follower, "tidemark_broker_replicas 2", "tidemark_broker_leaders 0")
	c.awaitSeries(controller, "tidemark_controller_topics 2", "tidemark_controller_partitions 2", "tidemark_controller_offline_partitions 0",
		"tidemark_controller_partitions_without_preferred_leader 0")

	c.stop(follower)
	c.awaitSeries(leader, "tidemark_broker_under_replicated_partitions 2", "tidemark_broker_under_min_isr_partitions 1",
		`tidemark_partition_at_min_isr{partition="0",topic="careful"} 0`, `tidemark_partition_at_min_isr{partition="0",topic="daring"} 1`)

	c.stop(leader)
	c.awaitSeries(controller, "tidemark_controller_offline_partitions 2", "tidemark_controller_unclean_elections_total 0")

	// The follower has all that "careful" has committed, so only its election for "daring" is unclean.
	c.start(follower)
	c.awaitSeries(controller, "tidemark_controller_offline_partitions 0", "tidemark_controller_unclean_elections_total 1",
		"tidemark_controller_partitions_without_preferred_leader 2")
}

// TestANodeThatWaitsForAQuorumSaysThatItIsNotActive: a sum over no series is not 0 but empty, so without this one no
// alert would fire for a cluster that does not come back after a stop.
func TestANodeThatWaitsForAQuorumSaysThatItIsNotActive(t *testing.T) {
	c := newCluster(t, rig.Both, rig.Both, rig.Both)
	c.set = []string{c.staticVoters(0, 1, 2)}
	c.format(config.Format{}, 0)
	cfg := c.config(0)
	cfg.AdminListener = c.Nodes[0].Admin()
	c.nodes[0] = runNode(cfg, c.disks[0])
	testkit.AwaitMetric(t, cfg.AdminListener, "tidemark_controller_active", "0")
}

func TestADirectoryThatFailsAtTheStartCountsAsOffline(t *testing.T) {
	var broken errfs.Switch
	fsys := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: broken.Before})
	n := startNodeOn(t, fsys, "", "log.dirs=/good,/bad")
	admin := n.out.find(t, `admin +(http://[^/]+)`)
	awaitStatus(t, admin+"/readyz", http.StatusOK)
	awaitSeries(t, admin, `tidemark_data_directory_offline{dir="/bad"} 0`)
	n.end(t)

	broken.On(syscall.EIO, func(op errfs.Op) bool { return strings.HasPrefix(op.Path, "/bad") })
	n = startNodeOn(t, fsys, "", "log.dirs=/good,/bad")
	defer n.end(t)
	admin = n.out.find(t, `admin +(http://[^/]+)`)
	awaitSeries(t, admin, `tidemark_data_directory_offline{dir="/bad"} 1`)
	awaitSeries(t, admin, `tidemark_data_directory_offline{dir="/good"} 0`)
}

// TestAClientThatIsTooOldIsNamed: the client sees only a closed connection, so the node has to say who it was.
func TestAClientThatIsTooOldIsNamed(t *testing.T) {
	n := startNodeOn(t, vfs.NewMem(), "/data")
	defer n.end(t)
	conn := testkit.Dial(t, n.out.find(t, `clients +(\S+)`))
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version = 3
	clientID := "billing-" + strings.Repeat("x", 1000)
	conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, fetch, 1))
	conn.WantClosed(time.Minute)

	line := n.logs.find(t, `(.*connection closed.*)`)
	for _, want := range []string{"reason=unsupported_version", "Fetch version 3", "from 4 to", "client=" + clientID[:200] + " "} {
		if !strings.Contains(line, want) {
			t.Errorf("the log lacks %q: %s", want, line)
		}
	}
	awaitSeries(t, n.out.find(t, `admin +(http://[^/]+)`), `tidemark_connections_closed_total{listener="PLAINTEXT",reason="unsupported_version"} 1`)
}
