package cluster

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const patience = testkit.Patience

const brokerCount, controllerCount = 3, 3

// layout says where the nodes of a cluster run, and what they keep where.
type layout struct {
	network    bool // each in a network namespace
	disks      diskUse
	fileSystem testkit.FileSystem // of those disks
	settings   string
	registry   bool // each serves the schema registry
	used       bool // also without -used
	combined   bool // each broker is a controller, also in a used cluster
}

// diskUse says what is on a node's loop disk.
type diskUse int

const (
	noDisk diskUse = iota
	everything
	allPartitions
	somePartitions // the disk is the second of two data directories
	metadataApart  // everything, with the metadata log in a directory of its own
)

// impatient settings let silent faults take seconds. Others are noticed at once.
const impatient = "broker.session.timeout.ms=4000\nbroker.heartbeat.interval.ms=500\nreplica.lag.time.max.ms=5000\n"

// keepStalled leaves a follower in the ISR that a busy machine holds up for a second.
const keepStalled = "replica.stall.time.max.ms=0\n"

type node struct {
	*testkit.Server
	id    int32
	host  host
	disks []*testkit.Disk // first that of the layout
	dirs  []string

	metadataDir string
}

// cluster has three brokers, its nodes. They are the controllers too, unless a used cluster has separate ones.
type cluster struct {
	t       *testing.T
	kit     *testkit.Cluster
	nodes   []*node
	clients host
	cl      *kgo.Client
	admin   *kadm.Client

	separate  []*node
	abandoned []*abandonedClient
}

var open = flag.Bool("open", false, "run the clusters without TLS, logins and ACLs")

const (
	// outside is a listener for clients alone. It has no login, so in a secured cluster it gives no rights.
	outside = "OUTSIDE"
	// loadUser makes the load, and has only the ACLs that it needs. All else is done by the super user.
	loadUser = "load"
)

func newCluster(t *testing.T, l layout) *cluster {
	t.Helper()
	l.used = l.used || *used
	machines := brokerCount
	if l.used && !l.combined {
		machines += controllerCount
	}
	hosts := slices.Repeat([]host{{ip: "127.0.0.1"}}, 1+machines)
	if l.network {
		hosts = newNetwork(t, machines)
	}
	spec := rig.Spec{
		Listeners: []rig.Listener{{Protocol: rig.Plaintext}, {Name: outside, Protocol: rig.Plaintext}},
		Settings: append([]string{
			"min.insync.replicas=2", "default.replication.factor=3", "offsets.topic.num.partitions=3", "offsets.topic.replication.factor=3",
			"initial.broker.registration.timeout.ms=180000",
		}, slices.Concat(queueSettings, strings.Fields(l.settings))...),
	}
	spec.Registry = l.registry
	if l.registry && !*open {
		spec.Settings = append(spec.Settings, "admin.ssl.listener="+string(rig.SASLSSL))
	}
	if !*open {
		spec.Listeners[0].Protocol, spec.Security = rig.SASLSSL, &rig.Security{Users: []string{loadUser}}
	}
	c := &cluster{t: t, clients: hosts[0]}
	for _, h := range hosts[1:] {
		spec.Nodes = append(spec.Nodes, c.addMachine(h, l))
	}
	c.kit = testkit.Start(t, spec)
	for i, n := range c.machines() {
		n.Server = c.kit.Nodes[i]
	}
	c.cl = c.client()
	c.admin = kadm.NewClient(c.cl)
	if l.used {
		c.beginAbandoned()
	}
	return c
}

func (c *cluster) addMachine(h host, l layout) rig.NodeSpec {
	c.t.Helper()
	n := &node{id: int32(len(c.machines()) + 1), host: h}
	if n.id > brokerCount {
		c.separate = append(c.separate, n)
		return n.describeController(c.t, l)
	}
	c.nodes = append(c.nodes, n)
	if l.used {
		return n.describeUsed(c.t, l)
	}
	return n.describe(c.t, l, "data")
}

func (n *node) addDisk(t *testing.T, l layout) *testkit.Disk {
	t.Helper()
	disk := testkit.NewDisk(t, l.fileSystem, 256)
	n.disks = append(n.disks, disk)
	return disk
}

// describe gives the node its directories.
func (n *node) describe(t *testing.T, l layout, dirName string) rig.NodeSpec {
	t.Helper()
	n.metadataDir = filepath.Join(t.TempDir(), dirName)
	n.dirs = []string{n.metadataDir}
	if l.disks != noDisk {
		n.dirs = []string{filepath.Join(n.addDisk(t, l).Mount, dirName)}
	}
	if l.disks == everything {
		n.metadataDir = n.dirs[0]
	}
	if l.disks == metadataApart {
		n.metadataDir = filepath.Join(n.disks[0].Mount, "metadata")
	}
	if l.disks == somePartitions {
		n.dirs = []string{n.metadataDir, n.dirs[0]}
	}
	return rig.NodeSpec{Host: n.host.ip, Enter: n.host.enter, Dirs: n.dirs, MetadataDir: n.metadataDir}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// violation fails the test from any goroutine. Many follow from the first, so only that one is shown.
func (c *cluster) violation(format string, args ...any) {
	if c.t.Context().Err() == nil && !c.t.Failed() {
		c.t.Errorf(time.Now().Format(clock)+" "+format, args...)
	}
}

func (c *cluster) start(nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		c.must(n.Spawn())
	}
	for _, n := range nodes {
		c.must(n.Await(patience))
	}
}

// machines returns the brokers and the controllers, in the order of their ids.
func (c *cluster) machines() []*node { return slices.Concat(c.nodes, c.separate) }

func (c *cluster) controllers() []*node {
	if len(c.separate) > 0 {
		return c.separate
	}
	return c.nodes
}

// others returns the other brokers, and peers the controllers too.
func (c *cluster) others(n *node) []*node { return allBut(c.nodes, n) }
func (c *cluster) peers(n *node) []*node  { return allBut(c.machines(), n) }

func allBut(nodes []*node, n *node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(o *node) bool { return o == n })
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client { return c.clientOf(testkit.Superuser, opts...) }

// clientOf returns a client that gives a silent node up soon.
func (c *cluster) clientOf(user string, opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	soon := []kgo.Opt{kgo.MetadataMaxAge(time.Second), kgo.DialTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second)}
	return c.kit.Client(user, append(soon, opts...)...)
}

// dial returns a connection of the super user to one of a node's listeners.
func (c *cluster) dial(n *node, listener string) *testkit.RawConn {
	c.t.Helper()
	return testkit.DialAs(c.t, n.Node.Addr(listener), c.kit.LoginAt(listener, testkit.Superuser))
}

func (c *cluster) await(what string, try func(context.Context) error) {
	c.t.Helper()
	testkit.Await(c.t, what, try)
}

// createTopic returns when all nodes know the topic, and have all replicas in sync.
func (c *cluster) createTopic(name string, partitions int32, settings ...string) {
	c.t.Helper()
	testkit.CreateTopic(c.t, c.cl, name, partitions, settings...)
	for _, n := range c.nodes {
		c.await("topic "+name, func(ctx context.Context) error {
			if all, err := c.partitions(ctx, n); len(all[name]) == 0 {
				return cmp.Or(err, fmt.Errorf("node %d does not know it", n.id))
			}
			return nil
		})
	}
	c.awaitInSync()
}

// partitions returns the partitions of all topics, as one node sees them.
func (c *cluster) partitions(ctx context.Context, n *node) (map[string][]kmsg.MetadataResponseTopicPartition, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.cl.SeedBrokers()[n.id-1])
	if err != nil {
		return nil, err
	}
	all := map[string][]kmsg.MetadataResponseTopicPartition{}
	for _, t := range resp.Topics {
		all[*t.Topic] = t.Partitions
	}
	return all, nil
}

// awaitPartitions waits until ok holds for every partition, in the eyes of each witness.
func (c *cluster) awaitPartitions(what string, witnesses []*node, ok func(topic string, p kmsg.MetadataResponseTopicPartition) bool) {
	c.t.Helper()
	for _, n := range witnesses {
		c.await(what, func(ctx context.Context) error {
			all, err := c.partitions(ctx, n)
			for topic, partitions := range all {
				for _, p := range partitions {
					if !ok(topic, p) {
						return fmt.Errorf("node %d sees %s as %+v", n.id, topic, p)
					}
				}
			}
			return err
		})
	}
}

func (c *cluster) awaitInSync() {
	c.t.Helper()
	c.awaitPartitions("all replicas to be in sync", c.nodes, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 3 })
}

// leader returns the leader of the first partition of a topic.
func (c *cluster) leader(topic string) (leader *node) {
	c.t.Helper()
	c.await("a leader", func(ctx context.Context) error {
		all, err := c.partitions(ctx, c.nodes[0])
		if len(all[topic]) == 0 || all[topic][0].Leader < 0 {
			return cmp.Or(err, fmt.Errorf("%+v", all[topic]))
		}
		leader = c.nodes[all[topic][0].Leader-1]
		return nil
	})
	return leader
}

func (c *cluster) controller() (active *node) {
	c.t.Helper()
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	c.await("an active controller", func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, c.cl)
		if err != nil || len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].LeaderID < 1 {
			return cmp.Or(err, fmt.Errorf("%+v", resp))
		}
		p := resp.Topics[0].Partitions[0]
		active = c.machines()[p.LeaderID-1]
		return kerr.ErrorForCode(p.ErrorCode)
	})
	return active
}

// segments returns the paths of a replica's segments, in order.
func (n *node) segments(topic string, partition int32) []string {
	return n.glob(fmt.Sprintf("%s-%d/*.log", topic, partition))
}

// glob looks in all data directories.
func (n *node) glob(pattern string) (paths []string) {
	for _, dir := range n.dirs {
		found, _ := filepath.Glob(filepath.Join(dir, pattern))
		paths = append(paths, found...)
	}
	return paths
}

// stored returns the batches of a replica. Replicas may roll their segments at different
// offsets.
func (n *node) stored(topic string, partition int32) (all []byte) {
	for _, path := range n.segments(topic, partition) {
		b, _ := os.ReadFile(path)
		all = append(all, b...)
	}
	return all
}

// awaitEqualReplicas waits for followers that are behind. Those that differ stay different.
func (c *cluster) awaitEqualReplicas(topic string, partitions int32) {
	c.t.Helper()
	for p := range partitions {
		c.await("equal replicas", func(context.Context) error {
			want := c.nodes[0].stored(topic, p)
			for _, n := range c.nodes[1:] {
				if got := n.stored(topic, p); !bytes.Equal(got, want) {
					return fmt.Errorf("%s-%d differs between node 1 (%d bytes) and node %d (%d bytes)", topic, p, len(want), n.id, len(got))
				}
			}
			return nil
		})
	}
}
