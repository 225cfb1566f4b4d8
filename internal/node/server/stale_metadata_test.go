package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// hangLater wraps a node's disk. After the returned call, each change below prefix waits until resume, or the end of the test.
func (c *cluster) hangLater(id int, prefix string) (hang, resume func()) {
	var hangs atomic.Bool
	thaw := make(chan struct{})
	c.disks[id] = errfs.Wrap(c.disks[id], errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if hangs.Load() && op.Kind.Changes() && strings.HasPrefix(op.Path, prefix) {
			<-thaw
		}
		return nil
	}})
	resume = sync.OnceFunc(func() { close(thaw) })
	c.t.Cleanup(resume)
	return func() { hangs.Store(true) }, resume
}

func (c *cluster) createOn(via int, topic string, replicas ...int32) {
	c.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}
	askUntil(c, via, req, func(r *kmsg.CreateTopicsResponse) bool {
		return r.Topics[0].ErrorCode == 0 || r.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code
	})
	for _, id := range replicas {
		c.awaitPartition(int(id), topic, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader == replicas[0] && len(p.ISR) == len(replicas)
		})
	}
}

// askOnly sends one request to one broker, on a connection of its own.
func (c *cluster) askOnly(ctx context.Context, id int, req kmsg.Request) (kmsg.Response, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), 12) // the last one with topic names
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.clientAddr(id)), kgo.MaxVersions(versions))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return cl.SeedBrokers()[0].Request(ctx, req)
}

// fetchError returns the error with which one broker answers a consumer that has a leader epoch.
func (c *cluster) fetchError(ctx context.Context, id int, topic string, leaderEpoch int32) error {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.PartitionMaxBytes = leaderEpoch, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := c.askOnly(ctx, id, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
}

func (c *cluster) awaitFetchError(id int, topic string, leaderEpoch int32, want error) {
	c.t.Helper()
	testkit.Await(c.t, fmt.Sprintf("broker %d answers a fetch of %s with %v", id, topic, want), func(ctx context.Context) error {
		if err := c.fetchError(ctx, id, topic, leaderEpoch); !errors.Is(err, want) {
			return fmt.Errorf("it answers with %v", err)
		}
		return nil
	})
}

// longSession keeps a busy machine from fencing a broker that a test needs as a leader.
const longSession = "broker.session.timeout.ms=30000"

func anyState(kmsg.MetadataResponseTopicPartition) bool { return true }

// Node 0 is a voter and node 3 is not. All that they know after the hang, they know from memory.
func TestABrokerWithAHungDiskLetsGoOfItsClientsAndSeesRevokedACLs(t *testing.T) {
	t.Parallel()
	for _, hung := range []int{0, 3} {
		t.Run(fmt.Sprint("node ", hung), func(t *testing.T) {
			t.Parallel()
			c := newClusterOf(t, rig.Spec{
				Nodes: rig.WithRoles(combined, combined, combined, "broker"), Quorum: rig.Unnamed,
				Listeners: []rig.Listener{{Name: "PLAINTEXT", Protocol: "PLAINTEXT"}, {Name: "OUT", Protocol: "PLAINTEXT"}},
			})
			c.set = []string{
				c.staticVoters(0, 1, 2), longSession, "authorizer.class.name=" + config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true",
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:SASL_PLAINTEXT",
				"admin.metrics.login=false", "super.users=User:ANONYMOUS", "listener.name.out.sasl.enabled.mechanisms=PLAIN",
				`listener.name.out.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
			}
			hang, resume := c.hangLater(hung, "/")
			c.format(config.Format{}, 0, 1, 2, 3)
			c.start(0, 1, 2, 3)
			c.createOn(1, "t", int32(hung), 1, 2)
			c.createOn(1, "secret", 1, 2)
			producer := persistentClient(t, c.clientAddr(hung))
			writeOne(t, producer, "t")
			before := c.awaitPartition(hung, "t", anyState)

			hang()
			writeOne(t, producer, "t")
			c.awaitPartition(hung, "t", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 || p.Leader == 2 })
			c.awaitFetchError(hung, "t", before.LeaderEpoch, kerr.NotLeaderForPartition)

			alice := testkit.NewClient(t, kgo.SeedBrokers(c.Nodes[hung].Addr("OUT")), kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism()))
			awaitSecret := func(want kerrors.Code) {
				req := kmsg.NewPtrMetadataRequest()
				req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("secret")}}
				testkit.Await(t, fmt.Sprint("alice gets ", want), func(ctx context.Context) error {
					resp, err := req.RequestWith(ctx, alice.SeedBrokers()[0])
					if err == nil && kerrors.Code(resp.Topics[0].ErrorCode) != want {
						return fmt.Errorf("she gets %+v", resp.Topics[0])
					}
					return err
				})
			}
			awaitSecret(kerrors.None)
			deny := kadm.NewACLs().Deny("User:alice").DenyHosts("*").Topics("secret").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)
			if _, err := kadm.NewClient(persistentClient(t, c.clientAddr(1))).CreateACLs(t.Context(), deny); err != nil {
				t.Fatal(err)
			}
			awaitSecret(kerrors.TopicAuthorizationFailed)

			resume()
			c.awaitPartition(hung, "t", func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 3 })
		})
	}
}

// The controller deletes its log at each snapshot, long before the broker notices the hang.
func TestABrokerWithAHungDiskReadsASnapshotIntoMemory(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "broker", "broker", "controller")
	c.set = []string{
		c.staticVoters(2), longSession, "metadata.log.max.record.bytes.between.snapshots=500", "metadata.max.retention.bytes=1",
		"controller.quorum.fetch.snapshot.max.bytes=300",
	}
	hang, resume := c.hangLater(0, "/")
	c.format(config.Format{}, 0, 1, 2)
	c.start(0, 1, 2)
	c.createOn(1, "t", 1, 0)

	hang()
	for i := range 12 {
		c.createOn(1, fmt.Sprint("later-", i), 1)
	}
	c.awaitPartition(0, "later-11", anyState)

	resume()
	c.createOn(1, "stored", 0, 1)
	writeOne(t, persistentClient(t, c.clientAddr(0)), "stored")
}

func TestAHungDataDiskLeavesTheBrokersOtherDiskInService(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "broker", "broker", "broker", "controller")
	c.set = []string{c.staticVoters(3), longSession, "log.dirs=/data,/second", "auto.leader.rebalance.enable=false"}
	hang, resume := c.hangLater(0, "/second")
	c.format(config.Format{}, 0, 1, 2, 3)
	c.start(0, 1, 2, 3)
	// Each log goes to the directory that has the fewest.
	c.createOn(1, "only", 0)
	c.createOn(1, "hung", 0, 1, 2)
	c.createOn(1, "follows", 1, 0)
	if _, err := c.disks[0].Stat("/second/hung-0"); err != nil {
		t.Fatal(err)
	}
	producer := persistentClient(t, c.clientAddr(1))
	writeOne(t, producer, "hung")

	hang()
	writeOne(t, producer, "hung")
	c.awaitPartition(0, "hung", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader != 0 && !slices.Contains(p.ISR, 0) })
	writeOne(t, producer, "only")
	c.awaitPartition(1, "follows", func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 2 })
	c.stop(1) // so the sound disk has to take a new role
	c.awaitPartition(2, "follows", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 0 })
	writeOne(t, producer, "follows")

	resume()
	c.awaitPartition(2, "hung", func(p kmsg.MetadataResponseTopicPartition) bool { return slices.Contains(p.ISR, 0) })
}

// firewall keeps a node from some addresses.
type firewall struct {
	mu      sync.Mutex
	blocked []string
	conns   []net.Conn
}

func (f *firewall) connect(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Contains(f.blocked, addr) {
		return nil, errors.Join(kerrors.NetworkException, conn.Close())
	}
	f.conns = append(f.conns, conn)
	return conn, nil
}

func (f *firewall) block(addrs ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocked = addrs
	for _, conn := range f.conns {
		if slices.Contains(addrs, conn.RemoteAddr().String()) {
			_ = conn.Close()
		}
	}
}

// startBehindFirewalls starts the brokers 0, 1 and 2, and the controller 3.
func startBehindFirewalls(t *testing.T, settings ...string) (*cluster, []*firewall) {
	c := newCluster(t, "broker", "broker", "broker", "controller")
	c.set = append([]string{c.staticVoters(3)}, settings...)
	c.format(config.Format{}, 0, 1, 2, 3)
	c.start(3)
	var walls []*firewall
	for id := range 3 {
		ctx, cancel := context.WithCancel(context.Background())
		n := &node{out: newScreen(), logs: newScreen(), stop: cancel, done: make(chan error, 1)}
		wall, cfg := &firewall{}, c.config(id)
		go func() {
			n.done <- Run(ctx, cfg, Options{Out: n.out, Logger: slog.New(slog.NewTextHandler(n.logs, nil)), fs: c.disks[id], connect: wall.connect})
		}()
		c.nodes[id], walls = n, append(walls, wall)
	}
	for id := range 3 {
		c.awaitMetadata(id, 3, 0)
	}
	return c, walls
}

func TestABrokerThatIsCutOffFromTheControllersSendsItsClientsAway(t *testing.T) {
	t.Parallel()
	c, walls := startBehindFirewalls(t)
	c.createOn(1, "t", 0, 1, 2)
	c.createOn(1, "only", 0)
	before := c.awaitPartition(0, "t", anyState)
	walls[0].block(c.voterAddr(3))
	c.awaitFetchError(0, "t", before.LeaderEpoch, kerr.NotLeaderForPartition)
	// The Java client would ask the same broker again after a closed connection.
	answer, err := c.askOnly(t.Context(), 0, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}})
	if err != nil {
		t.Fatal(err)
	}
	if m := answer.(*kmsg.MetadataResponse); len(m.Brokers) != 2 || m.Brokers[0].NodeID == 0 || m.Topics[0].Partitions[0].Leader != -1 {
		t.Errorf("it still routes clients to itself: %+v", m)
	}
	if err := c.fetchError(t.Context(), 0, "only", -1); err != nil {
		t.Errorf("a partition that no other broker could lead: %v", err)
	}
	walls[0].block()
	c.awaitPartition(0, "t", func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.LeaderEpoch > before.LeaderEpoch && len(p.ISR) == 3
	})
}

func TestWithoutAQuorumAllBrokersKeepServing(t *testing.T) {
	t.Parallel()
	c, _ := startBehindFirewalls(t)
	c.createOn(1, "t", 0, 1, 2)
	before := c.awaitPartition(0, "t", anyState)
	c.stop(3)
	c.stop(2) // so the followers do not confirm the leader either
	// It has been asking broker 1 for seconds by then.
	c.nodes[0].logs.find(t, `(this broker is not receiving metadata)`)
	if err := c.fetchError(t.Context(), int(before.Leader), "t", before.LeaderEpoch); err != nil {
		t.Errorf("a fetch gets %v", err)
	}
	if _, err := c.askOnly(t.Context(), 0, kmsg.NewPtrMetadataRequest()); err != nil {
		t.Errorf("a Metadata request gets %v", err)
	}
}

// No record is written, and the leader cannot connect to its followers either.
func TestAnIdleLeaderThatIsCutOffFromAllBrokersIsReplaced(t *testing.T) {
	t.Parallel()
	c, walls := startBehindFirewalls(t, longSession)
	c.createOn(1, "three", 0, 1, 2)
	c.createOn(1, "two", 0, 1)
	c.createOn(1, "followed", 1, 0)
	internal := func(id int) string { return c.Nodes[id].Addr(c.config(id).InterBrokerListener) }
	walls[0].block(internal(1), internal(2))
	walls[1].block(internal(0))
	walls[2].block(internal(0))
	c.awaitPartition(1, "three", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader != 0 && !slices.Contains(p.ISR, 0) })
	c.awaitPartition(1, "two", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 })
	if p := c.awaitPartition(1, "followed", anyState); p.Leader != 1 {
		t.Errorf("broker %d, which is cut off, has become a leader", p.Leader)
	}
}
