package testkit

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Cluster is the processes of a rig.Cluster, of Tidemark or of Apache Kafka. They are killed when
// the test ends.
type Cluster struct {
	Nodes
	T   testing.TB
	Rig *rig.Cluster

	rootOnce sync.Once
	root     *kgo.Client
}

// Start formats and starts a cluster, and waits until all its nodes answer. In an open cluster of Tidemark, each
// broker then also knows all others.
func Start(t testing.TB, spec rig.Spec) *Cluster {
	t.Helper()
	c := NewCluster(t, spec)
	for _, s := range c.Nodes {
		must(t, s.Node.Format())
	}
	c.Nodes.Start()
	if len(c.Nodes) > 1 && spec.System == rig.Tidemark && spec.Security == nil { // a login would show in the audit log
		c.Nodes.AwaitMetadata()
	}
	return c
}

// NewCluster lays a cluster out, for a test that formats and starts its nodes itself.
func NewCluster(t testing.TB, spec rig.Spec) *Cluster {
	t.Helper()
	if spec.System == rig.Kafka {
		NeedJava(t)
	} else if spec.Program == "" {
		spec.Program = Binary(t)
	}
	spec.JVM = cmp.Or(spec.JVM, briefJVM)
	laidOut, err := rig.New(t.TempDir(), spec)
	must(t, err)
	c := &Cluster{T: t, Rig: laidOut}
	for _, n := range laidOut.Nodes {
		s := &Server{T: t, Node: n, Dir: n.Dirs[0], Port: n.Port(n.FirstListener().Name), Admin: n.Admin()}
		s.killAtEnd()
		c.Nodes = append(c.Nodes, s)
	}
	return c
}

// StartNodes starts an open Tidemark cluster. Each node is a broker and a controller.
func StartNodes(t testing.TB, nodes int, props ...string) Nodes {
	t.Helper()
	return Start(t, rig.Spec{Nodes: rig.Combined(nodes), Settings: props}).Nodes
}

// StartNodesOf is like StartNodes, with another binary.
func StartNodesOf(t testing.TB, program string, nodes int, props ...string) Nodes {
	t.Helper()
	return Start(t, rig.Spec{Program: program, Nodes: rig.Combined(nodes), Settings: props}).Nodes
}

// Login returns the way of a user into the cluster; see rig.Cluster.Login.
func (c *Cluster) Login(user string) rig.Login {
	c.T.Helper()
	login, err := c.Rig.Login(user)
	must(c.T, err)
	return login
}

// LoginAt is Login for one of several listeners.
func (c *Cluster) LoginAt(listener, user string) rig.Login {
	c.T.Helper()
	login, err := c.Rig.LoginAt(listener, user)
	must(c.T, err)
	return login
}

// As returns the options of a client that logs in as a user.
func (c *Cluster) As(user string) []kgo.Opt { return c.Login(user).Options() }

// ConfigOf returns a file for --command-config with the addresses and the login of a user.
func (c *Cluster) ConfigOf(user string) string {
	c.T.Helper()
	return WriteProperties(c.T, c.Login(user).Properties()...)
}

// Client returns a new client of a user. It tries again soon, so that tests wait for the cluster
// and not for it.
func (c *Cluster) Client(user string, opts ...kgo.Opt) *kgo.Client {
	c.T.Helper()
	return NewClient(c.T, slices.Concat(soon(), c.As(user), opts)...)
}

func soon() []kgo.Opt {
	return []kgo.Opt{kgo.MetadataMinAge(50 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}
}

// ClientOf is Cluster.Client for the addresses of an open cluster, separated by commas.
func ClientOf(t testing.TB, bootstrap string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return NewClient(t, slices.Concat(soon(), []kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...)}, opts)...)
}

// Root returns the shared client of Superuser.
func (c *Cluster) Root() *kgo.Client {
	c.rootOnce.Do(func() { c.root = c.Client(Superuser) })
	return c.root
}

// Admin returns Root for administration.
func (c *Cluster) Admin() *kadm.Client { return kadm.NewClient(c.Root()) }

// NewClient returns a client that is closed when the test ends.
func NewClient(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(opts...)
	must(t, err)
	t.Cleanup(cl.CloseAllowingRebalance)
	return cl
}

// WriteProperties writes settings to a new file, one a line, and returns its path.
func WriteProperties(t testing.TB, settings ...string) string {
	t.Helper()
	return WriteFile(t, "client.properties", []byte(strings.Join(settings, "\n")+"\n"))
}

// Nodes are the nodes of a cluster, in the order of their ids. Those begin at 1.
type Nodes []*Server

// Bootstrap returns host:port of all brokers for clients, separated by commas.
func (all Nodes) Bootstrap() string {
	var addrs []string
	for _, s := range all {
		if s.Node.Is(rig.Broker) {
			addrs = append(addrs, s.Bootstrap())
		}
	}
	return strings.Join(addrs, ",")
}

// Start starts the nodes together, because none answers before a majority runs.
func (all Nodes) Start() {
	for _, s := range all {
		must(s.T, s.Spawn())
	}
	for _, s := range all {
		must(s.T, s.Await(Patience))
	}
}

// Stop stops all running nodes cleanly and at once. One by one, the last would lack a majority
// to take leave of.
func (all Nodes) Stop() {
	var stops sync.WaitGroup
	errs := make([]error, len(all))
	for i, s := range all {
		if s.Running() {
			stops.Go(func() { errs[i] = s.stop() })
		}
	}
	stops.Wait()
	must(all[0].T, errors.Join(errs...))
}

// Restart stops all nodes and starts them again.
func (all Nodes) Restart() {
	all.Stop()
	all.Start()
}

// Kill ends a node with SIGKILL.
func (all Nodes) Kill(node int) { all[node-1].Kill() }

// Up starts a node that was killed, and waits until it answers.
func (all Nodes) Up(node int) { all[node-1].Start() }
