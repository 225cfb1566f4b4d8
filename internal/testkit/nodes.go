package testkit

import (
	"fmt"
	"strings"
	"testing"
)

// Cluster is a cluster of Tidemark or of Apache Kafka. The ids of its nodes begin at 1.
type Cluster interface {
	Bootstrap() string
	Kill(node int)
	Up(node int)
}

// Nodes are the nodes of a Tidemark cluster, in the order of their ids.
type Nodes []*Server

// StartNodes starts a Tidemark cluster on loopback. Each node is a broker and a controller.
func StartNodes(t *testing.T, nodes int, props ...string) Nodes {
	t.Helper()
	return StartNodesOf(t, Binary(t), nodes, props...)
}

// StartNodesOf is like StartNodes, with another binary.
func StartNodesOf(t *testing.T, program string, nodes int, props ...string) Nodes {
	t.Helper()
	port := FreePorts(t, 2*nodes)
	var voters []string
	for i := range nodes {
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", i+1, port+nodes+i))
	}
	var all Nodes
	for i := range nodes {
		file := WriteFile(t, "server.properties", fmt.Appendf(nil, `process.roles=broker,controller
node.id=%d
listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d
controller.listener.names=CONTROLLER
controller.quorum.voters=%s
log.dirs=%s
%s
`, i+1, port+i, port+nodes+i, strings.Join(voters, ","), t.TempDir(), strings.Join(props, "\n")))
		Run(t, program, "cluster", "format", "--config", file, "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg")
		all = append(all, NewNode(t, file, "127.0.0.1", port+i))
		all[i].Program = program
		if err := all[i].Spawn(); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range all {
		if err := s.Await(StartTimeout); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// Bootstrap returns host:port of all nodes for clients, separated by commas.
func (all Nodes) Bootstrap() string {
	var addrs []string
	for _, s := range all {
		addrs = append(addrs, s.Bootstrap())
	}
	return strings.Join(addrs, ",")
}

// Kill ends a node with SIGKILL.
func (all Nodes) Kill(node int) { all[node-1].Kill() }

// Up starts a node that was killed, and waits until it answers.
func (all Nodes) Up(node int) { all[node-1].Start() }
