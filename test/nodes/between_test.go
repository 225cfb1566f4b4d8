package nodes

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// allRoles has a mere controller and a mere broker among three of each.
var allRoles = rig.WithRoles(rig.Controller, rig.Both, rig.Both, rig.Broker)

var smallTopics = []string{
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "default.replication.factor=3", "min.insync.replicas=2",
}

// transact commits one record to each of the three partitions of a topic. That takes producer ids from
// the controller, requests between brokers, and their fetchers.
func transact(t *testing.T, c *testkit.Cluster, topic string) {
	t.Helper()
	testkit.Await(t, "a transaction", func(ctx context.Context) error {
		cl := c.Client(testkit.Superuser, kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer cl.Close()
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		for p := range int32(3) {
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p}).FirstErr(); err != nil {
				return err
			}
		}
		return cl.EndTransaction(ctx, kgo.TryCommit)
	})
}

func awaitInSync(t *testing.T, admin *kadm.Client, topic string, want int) {
	t.Helper()
	testkit.Await(t, fmt.Sprint(want, " replicas in sync"), func(ctx context.Context) error {
		topics, err := admin.ListTopics(ctx, topic)
		if err != nil || topics[topic].Err != nil {
			return cmp.Or(err, topics[topic].Err)
		}
		for _, p := range topics[topic].Partitions {
			if len(p.ISR) != want {
				return fmt.Errorf("%+v", p)
			}
		}
		return nil
	})
}

func awaitLog(t *testing.T, s *testkit.Server, text string) {
	t.Helper()
	testkit.Await(t, text, func(context.Context) error {
		if !strings.Contains(s.Log(), text) {
			return errors.New(s.Log())
		}
		return nil
	})
}

// survivesAKill needs timeouts so long that only the controllers' probe can find the node gone.
func survivesAKill(t *testing.T, c *testkit.Cluster) {
	t.Helper()
	c.CreateTopic("t", 3)
	transact(t, c, "t")
	c.Nodes.Kill(2)
	awaitInSync(t, c.Admin(), "t", 2)
	transact(t, c, "t")
	c.Nodes.Up(2)
	awaitInSync(t, c.Admin(), "t", 3)
}

var onlyTheProbe = []string{"broker.session.timeout.ms=3600000", "replica.lag.time.max.ms=3600000"}

func TestMutualTLSBetweenAllRoles(t *testing.T) {
	c := testkit.Start(t, rig.Spec{
		Nodes: allRoles, Listeners: []rig.Listener{{Protocol: rig.SSL, ClientCert: true}},
		Security: &rig.Security{NoAuthorizer: true, Mechanisms: []string{rig.Plain}}, Settings: slices.Concat(smallTopics, onlyTheProbe),
	})
	survivesAKill(t, c)

	controller := c.Nodes[0]
	addr, deadline := controller.Node.Addr(rig.ControllerListener), time.Now().Add(testkit.Patience)
	if rig.Answers(addr, nil, deadline) || rig.Answers(addr, &tls.Config{RootCAs: c.Rig.CA.Pool(), ServerName: "localhost"}, deadline) {
		t.Error("the controller answers a client that has no certificate")
	}
	renewed, err := controller.Node.Renew()
	if err != nil {
		t.Fatal(err)
	}
	testkit.Await(t, "the controller's new certificate", func(context.Context) error {
		conn, err := tls.Dial("tcp", addr, c.LoginAt(rig.ControllerListener, testkit.Superuser).TLS)
		if err != nil {
			return err
		}
		defer conn.Close()
		if !conn.ConnectionState().PeerCertificates[0].Equal(renewed.Cert) {
			return errors.New("it shows the old one")
		}
		return nil
	})
}

// TestBrokerWithAForeignCertificateSaysSo, and joins without a restart when the file is replaced.
func TestBrokerWithAForeignCertificateSaysSo(t *testing.T) {
	c := testkit.NewCluster(t, rig.Spec{
		Nodes: rig.WithRoles(rig.Controller, rig.Broker), Listeners: []rig.Listener{{Protocol: rig.SSL}},
		Security: &rig.Security{Mechanisms: []string{rig.Plain}, NoAuthorizer: true},
	})
	controller, broker := c.Nodes[0], c.Nodes[1]
	foreign := testkit.NewCA(t).Issue(testkit.Leaf{Name: "node-2"})
	if err := errors.Join(controller.Node.Format(), broker.Node.Format(), os.WriteFile(broker.Node.KeyFile(), foreign.PEM(), 0o600)); err != nil {
		t.Fatal(err)
	}
	controller.Start()
	if err := broker.Spawn(); err != nil {
		t.Fatal(err)
	}
	awaitLog(t, broker, "it refuses this node: tls: bad certificate")
	if _, err := broker.Node.Renew(); err != nil {
		t.Fatal(err)
	}
	if err := broker.Await(testkit.Patience); err != nil {
		t.Fatal(err)
	}
}

// TestNodeReachesItsOwnControllerWhateverItsCertificateNames: a single node has its controller on
// loopback, and a certificate for the name that clients use.
func TestNodeReachesItsOwnControllerWhateverItsCertificateNames(t *testing.T) {
	cert := testkit.NewCA(t).Issue(testkit.Leaf{Hosts: []string{"kafka.test"}})
	c := testkit.Start(t, rig.Spec{Settings: []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + testkit.WriteFile(t, "node.pem", cert.PEM()),
	}})
	c.CreateTopic("t", 1)
}

// scramBetweenNodes has the nodes log in by SCRAM as a user that is not stored anywhere.
func scramBetweenNodes(password string) (all []string) {
	for _, listener := range []string{"listener.name.internal.", "listener.name.controller."} {
		all = append(all, listener+"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
			fmt.Sprintf(`%sscram-sha-256.sasl.jaas.config=%s required username="node" password=%q;`, listener, rig.LoginModule(rig.Scram256), password))
	}
	return append(all, "sasl.mechanism.controller.protocol=SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256")
}

func TestKAFKA15513_SCRAMBetweenAllRolesBeforeAQuorumExists(t *testing.T) {
	survivesAKill(t, testkit.Start(t, rig.Spec{
		Nodes: allRoles, Security: &rig.Security{Nodes: rig.SASLSSL}, Settings: slices.Concat(smallTopics, onlyTheProbe, scramBetweenNodes("hush")),
	}))
}

// TestKIP368_NodesLogInAgain counts the renewed sessions of the connections to the controller. One that was closed for
// an expired session would log in anew instead. A replication stream has no requests, so it is replaced, even if
// it is idle and its usual heartbeats are further apart than the session lasts.
func TestKIP368_NodesLogInAgain(t *testing.T) {
	c := testkit.Start(t, rig.Spec{
		Nodes: rig.WithRoles(rig.Both, rig.Broker), Security: &rig.Security{Nodes: rig.SASLPlaintext},
		Settings: []string{
			"listener.name.internal.plain.connections.max.reauth.ms=2000", "listener.name.controller.plain.connections.max.reauth.ms=2000",
			"replica.fetch.wait.max.ms=600000", "replica.socket.timeout.ms=600000", "replica.lag.time.max.ms=600000",
		},
	})
	testkit.Await(t, "the topic", func(ctx context.Context) error {
		_, err := c.Admin().CreateTopic(ctx, 2, 2, nil, "t")
		return err
	})
	for _, want := range []struct {
		listener, kind string
		logins         int
	}{{rig.InternalListener, "first", 5}, {rig.ControllerListener, "again", 2}} {
		testkit.Await(t, "renewed sessions on "+want.listener, func(ctx context.Context) error {
			series := fmt.Sprintf(`tidemark_logins_total{kind=%q,listener=%q,mechanism="PLAIN",outcome="ok"}`, want.kind, want.listener)
			text, err := testkit.Metric(ctx, c.Nodes[0].Admin, series)
			if n, _ := strconv.Atoi(text); n < want.logins {
				return cmp.Or(err, errors.New(text))
			}
			return nil
		})
	}
	awaitInSync(t, c.Admin(), "t", 2)
}

// TestBrokerThatCannotJoinEndsWithTheReason: the last line is all that an operator may see.
func TestBrokerThatCannotJoinEndsWithTheReason(t *testing.T) {
	c := testkit.NewCluster(t, rig.Spec{
		Nodes: rig.WithRoles(rig.Controller, rig.Broker, rig.Broker), Security: &rig.Security{Nodes: rig.SASLSSL},
		Settings: append(scramBetweenNodes("hush"), "initial.broker.registration.timeout.ms=3000"),
	})
	c.Nodes[1].Node.Settings = scramBetweenNodes("mistyped")
	c.Nodes[2].Node.Settings = []string{"sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.controller.plain.sasl.jaas.config=" + rig.LoginModule(rig.Plain) + ` required username="other" password="hush";`}
	c.Nodes[0].Node.Settings = []string{"listener.name.controller.plain.sasl.jaas.config=" + rig.LoginModule(rig.Plain) + ` required user_other="hush";`}
	for _, s := range c.Nodes {
		if err := errors.Join(s.Node.Write(), s.Node.Format()); err != nil {
			t.Fatal(err)
		}
	}
	c.Nodes[0].Start()
	for node, want := range map[int]string{2: `the login as "node" with SCRAM-SHA-256 fails`, 3: "belongs in super.users"} {
		testkit.Await(t, want, func(context.Context) error {
			out, code := tidemark(t, "", c.Nodes[node-1].Node.Command("")[1:]...)
			_, last, _ := strings.Cut(out, "initial.broker.registration.timeout.ms (")
			if code != 1 || !strings.Contains(last, want) || strings.Contains(out, "mistyped") {
				return errors.New(out)
			}
			return nil
		})
	}
}
