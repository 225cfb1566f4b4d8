package peer

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	clusterNodes = 3
	// portsPerNode is the distance between the nodes' ports, as in Kafka's script.
	portsPerNode = 10
)

// Cluster is three nodes on this machine, each both broker and controller. The node at
// index i has id i+1.
type Cluster []Peer

// NewCluster returns a cluster of the same system as p. It must be started before the next
// one is made, because that looks for ports on which nobody listens.
func NewCluster(p Peer) (Cluster, error) {
	first, err := freePorts(clusterNodes * portsPerNode)
	if err != nil {
		return nil, err
	}
	var c Cluster
	dir := p.Dir() + "-cluster"
	for i := range clusterNodes {
		id, port := i+1, first+i*portsPerNode
		switch p := p.(type) {
		case *kafka:
			c = append(c, &kafka{script: p.script, dir: dir, port: port, node: id})
		case *tidemark:
			c = append(c, &member{id: id, firstPort: first, tidemark: tidemark{
				name: p.name, binary: p.binary, durability: p.durability, dir: dir + strconv.Itoa(id), port: port, admin: port + 2,
			}})
		default:
			return nil, fmt.Errorf("%s cannot form a cluster", p.Name())
		}
	}
	return c, nil
}

// Name returns the name of the system.
func (c Cluster) Name() string { return c[0].Name() }

// Start formats and starts all nodes, and waits until they respond.
func (c Cluster) Start() error {
	if k, ok := c[0].(*kafka); ok {
		return k.start(len(c))
	}
	var g errgroup.Group // no node responds before a majority runs
	for _, p := range c {
		g.Go(func() error { return Start(p) })
	}
	return g.Wait()
}

// Addrs returns the addresses for clients.
func (c Cluster) Addrs() []string {
	var out []string
	for _, p := range c {
		out = append(out, p.Addr())
	}
	return out
}

// CPUSeconds returns the CPU time of all nodes together.
func (c Cluster) CPUSeconds() (float64, error) {
	sum := 0.0
	for _, p := range c {
		s, err := CPUSeconds(p.PID())
		if err != nil {
			return 0, err
		}
		sum += s
	}
	return sum, nil
}

// member is a Tidemark node in a cluster.
type member struct {
	tidemark
	id, firstPort int
}

func (m *member) configFile() string { return filepath.Join(m.dir, "server.properties") }

func (m *member) Prepare() error {
	var voters []string
	for i := range clusterNodes {
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", i+1, m.firstPort+i*portsPerNode+1))
	}
	lines := append(m.Settings(),
		"process.roles=broker,controller",
		"node.id="+strconv.Itoa(m.id),
		"controller.quorum.voters="+strings.Join(voters, ","),
		"controller.listener.names=CONTROLLER",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d", m.Addr(), m.port+1),
		"log.dirs="+filepath.Join(m.dir, "data"))
	if err := os.WriteFile(m.configFile(), []byte(strings.Join(lines, "\n")), 0o644); err != nil {
		return err
	}
	out, err := exec.Command(m.binary, "cluster", "format", "--config", m.configFile(), "--cluster-id", "YmVuY2hiZW5jaGJlbmNoMQ").CombinedOutput()
	if err != nil {
		return fmt.Errorf("cluster format: %w: %s", err, out)
	}
	return nil
}

func (m *member) Exec() (at time.Time, err error) {
	m.p, at, err = run(m.dir, m.binary, "server", "--config", m.configFile(), "--admin", m.adminAddr())
	return at, err
}

// freePorts returns the first of n free ports. They are below those that the system gives
// to outgoing connections, which could take the port of a node while it is down.
func freePorts(n int) (int, error) {
	free := 0
	for port := 7100; port < 9000; port++ {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			free = 0
			continue
		}
		l.Close()
		if free++; free == n {
			return port - n + 1, nil
		}
	}
	return 0, errors.New("not enough free ports between 7100 and 9000")
}
