package packaging

import (
	"context"
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// bridge is a network as a container engine makes it. All its parts are namespaces of the test.
type bridge struct {
	t *testing.T
	// host has the gateway, 10.7.0.1. The node is 10.7.0.2, and its neighbour 10.7.0.3. The host forwards for a
	// machine at 10.8.0.2, whose address the node sees as it does through a published port.
	host, node, neighbour, machine network
}

func newNetwork(t *testing.T) network {
	pid, end, err := testkit.NewNamespace()
	must(t, err)
	t.Cleanup(end)
	return network(pid)
}

// connect adds a running container to a new bridge, as "docker network connect" does.
func connect(c *container) bridge {
	b := bridge{t: c.t, host: newNetwork(c.t), node: c.network(), neighbour: newNetwork(c.t), machine: newNetwork(c.t)}
	b.run(b.host, fmt.Sprintf(`ip link add bridge0 type bridge
		ip link add node master bridge0 up type veth peer name eth0 netns %s
		ip link add neighbour master bridge0 up type veth peer name eth0 netns %s
		ip link add machine up type veth peer name eth0 netns %s
		ip address add 10.7.0.1/24 dev bridge0; ip link set bridge0 up
		ip address add 10.8.0.1/24 dev machine; echo 1 >/proc/sys/net/ipv4/ip_forward`, b.node, b.neighbour, b.machine))
	const join = "ip address add %s/24 dev eth0; ip link set eth0 up; ip route add default via %s"
	b.run(b.node, fmt.Sprintf(join, "10.7.0.2", "10.7.0.1"))
	b.run(b.neighbour, fmt.Sprintf(join, "10.7.0.3", "10.7.0.1"))
	b.run(b.machine, fmt.Sprintf(join, "10.8.0.2", "10.8.0.1"))
	return b
}

func (b bridge) run(in network, script string) {
	b.t.Helper()
	run(b.t, "", "nsenter", "--target", string(in), "--net", "sh", "-ec", script)
}

// TestEachClientIsToldAnAddressThatItCanReach starts the image without settings.
func TestEachClientIsToldAnAddressThatItCanReach(t *testing.T) {
	t.Parallel()
	c := startContainer(t, buildImage(t, ""), runOptions{})
	c.until("a health check that passes", c.healthy)
	b := connect(c)
	checkRecords(t, "kafka:9092", func(ctx context.Context, _, address string) (net.Conn, error) {
		if address == "kafka:9092" {
			address = "10.7.0.2:9092"
		}
		return b.neighbour.dial(ctx, "tcp", address)
	})
	wantAdvertised(t, "another container", b.neighbour, "10.7.0.2:9092", "10.7.0.2:9092")
	wantAdvertised(t, "the engine's proxy", b.host, "10.7.0.2:9092", "localhost:9092")
	wantAdvertised(t, "another machine", b.machine, "10.7.0.2:9092", "localhost:9092")
	wantAdvertised(t, "a program in the container", b.node, "127.0.0.1:9092", "localhost:9092")
	wantAdvertised(t, "the forwarder of an engine without root", b.node, "10.7.0.2:9092", "localhost:9092")

	t.Run("IPv6", func(t *testing.T) {
		if _, err := os.Stat("/proc/net/ipv6_route"); err != nil {
			testkit.Missing(t, "IPv6", "use a kernel that has it")
		}
		b.t = t
		const add = "echo 0 >/proc/sys/net/ipv6/conf/%[2]s/disable_ipv6; ip address add %[1]s/64 dev %[2]s nodad"
		b.run(b.host, fmt.Sprintf(add, "fd00:7::1", "bridge0"))
		b.run(b.node, fmt.Sprintf(add, "fd00:7::2", "eth0")+"; ip route add default via fd00:7::1")
		b.run(b.neighbour, fmt.Sprintf(add, "fd00:7::3", "eth0"))
		wantAdvertised(t, "another container", b.neighbour, "[fd00:7::2]:9092", "[fd00:7::2]:9092")
		wantAdvertised(t, "the engine's proxy", b.host, "[fd00:7::2]:9092", "localhost:9092")
	})
}

// TestWhatTheUserSetsWins also moves the admin listener with a flag, which the health check must follow.
func TestWhatTheUserSetsWins(t *testing.T) {
	t.Parallel()
	c := startContainer(t, buildImage(t, ""), runOptions{
		command: []string{"server", "--admin", "127.0.0.1:9700"},
		env:     []string{"TIDEMARK_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092"},
	})
	c.until("a health check that passes", c.healthy)
	wantAdvertised(t, "another container", connect(c).neighbour, "10.7.0.2:9092", "localhost:9092")
}

// wantAdvertised asks on one connection for the broker's address, with each request that is there for it.
func wantAdvertised(t *testing.T, who string, from network, dialled, want string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(dialled), kgo.Dialer(from.dial))
	must(t, err)
	defer client.Close()
	seed := client.SeedBrokers()[0]
	check := func(api, host string, port int32) {
		t.Helper()
		if got := net.JoinHostPort(host, fmt.Sprint(port)); got != want {
			t.Errorf("%s tells %s %s, want %s", api, who, got, want)
		}
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), seed)
	must(t, err)
	check("Metadata", metadata.Brokers[0].Host, metadata.Brokers[0].Port)
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(t.Context(), seed)
	must(t, err)
	check("DescribeCluster", cluster.Brokers[0].Host, cluster.Brokers[0].Port)
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = []string{"readers"}
	testkit.Until(t, "a coordinator", func() bool {
		found, err := find.RequestWith(t.Context(), seed)
		must(t, err)
		if found.Coordinators[0].ErrorCode != 0 {
			return false
		}
		check("FindCoordinator", found.Coordinators[0].Host, found.Coordinators[0].Port)
		return true
	})
}
