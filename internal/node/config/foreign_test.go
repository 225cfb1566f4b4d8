package config

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// stockServer is config/server.properties of Apache Kafka 4.3, without its comments.
const stockServer = `process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=2
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

// load reads a configuration file on a machine called box.
func load(file string) (ServerConfig, error) {
	return LoadServer(ServerSources{FileName: "server.properties", File: []byte(file), HostName: "box"})
}

// TestStockFileOfKafka: the configuration file that Apache Kafka 4.3 comes with starts a
// cluster of one.
func TestStockFileOfKafka(t *testing.T) {
	c, err := load(stockServer)
	if err != nil {
		t.Fatal(err)
	}
	if !c.IsBroker || !c.IsController || c.ControllerListeners[0].Port != 9093 || c.Offsets.TopicReplicationFactor != 1 {
		t.Errorf("%+v", c)
	}
	for _, w := range c.Warnings {
		if !strings.Contains(w, "set but not in force") {
			t.Errorf("it would warn: %s", w)
		}
	}
}

// TestQuorumOfThisNode: controller.quorum.bootstrap.servers may name this node in any way
// that leads to its controller listener. Any other address makes it a node of a cluster.
func TestQuorumOfThisNode(t *testing.T) {
	for _, tc := range []struct {
		listener, servers string
		alone             bool
	}{
		{"CONTROLLER://:9093", "localhost:9093", true},
		{"CONTROLLER://:9093", "127.0.0.1:9093,[::1]:9093", true},
		{"CONTROLLER://:9093", "BOX:9093", true},
		{"CONTROLLER://box.example:9093", "box.example:9093", true},
		{"CONTROLLER://127.0.0.1:9093", "localhost:9093", true},
		{"CONTROLLER://:9093", "localhost:9094", false},
		{"CONTROLLER://:9093", "other:9093", false},
		{"CONTROLLER://:9093", "localhost:9093,other:9093", false},
		{"CONTROLLER://127.0.0.1:9093", "box:9093", false},
	} {
		c, err := load("listeners=PLAINTEXT://127.0.0.1:9092," + tc.listener + "\ncontroller.quorum.bootstrap.servers=" + tc.servers)
		if err != nil || c.Alone != tc.alone {
			t.Errorf("%s and %s: alone is %v, %v", tc.listener, tc.servers, c.Alone, err)
		}
	}
}

// TestUnknownSettings: a file with settings of older releases, of Confluent Server and of
// plug-ins starts with a warning for each. All typing errors are refused at once.
func TestUnknownSettings(t *testing.T) {
	foreign := []string{
		"zookeeper.connect", "zookeeper.ssl.client.enable", "inter.broker.protocol.version", "log.message.format.version",
		"confluent.license.topic.replication.factor", "confluent.balancer.enable", "my.company.key", "server.max.startup.time.ms",
	}
	c, err := load(strings.Join(foreign, "=1\n") + "=1")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range foreign {
		if !slices.ContainsFunc(c.Warnings, func(w string) bool { return strings.HasPrefix(w, key+" is ignored: ") }) {
			t.Errorf("no warning about %s in %q", key, c.Warnings)
		}
	}

	_, err = load("log.segment.byte=1\nnum.partitons=1\nnum.partitions=many\nretention.ms=1\nzookeeper.connect=x\nlog.dirs=d")
	var all Errors
	if !errors.As(err, &all) || len(all) != 4 {
		t.Fatalf("refused: %v", err)
	}
	for _, want := range []string{
		"\n  log.segment.byte: there is no such broker setting; did you mean log.segment.bytes? (from server.properties)", "did you mean num.partitions?",
		"must be a whole number", "did you mean log.retention.ms?",
	} {
		checkError(t, want, err, want)
	}
	for _, src := range []ServerSources{{Set: []string{"my.company.key=1"}}, {Env: []string{"TIDEMARK_MY_COMPANY_KEY=1"}}} {
		_, err := LoadServer(src)
		checkError(t, "written for this server", err, "no such broker setting")
	}
}

// TestUnsafeSettings: settings that would leave the cluster open, or its groups without
// offsets, are refused.
func TestUnsafeSettings(t *testing.T) {
	_, err := load("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:admin")
	checkError(t, "authorizer", err, "would not be enforced")
	_, err = load("offsets.topic.replication.factor=3")
	checkError(t, "offsets topic", err, "write 1, or leave it out")
	_, err = load("share.coordinator.state.topic.replication.factor=3")
	checkError(t, "a topic that is not used", err, "")
}

// TestFilesForOneRole: Kafka's stock broker.properties and controller.properties make a
// cluster of two.
func TestFilesForOneRole(t *testing.T) {
	b, err := load("process.roles=broker\nnode.id=2\ncontroller.quorum.bootstrap.servers=localhost:9093\nlisteners=PLAINTEXT://localhost:9092\ncontroller.listener.names=CONTROLLER")
	if err != nil || b.Alone || len(b.BootstrapServers) != 1 {
		t.Errorf("broker.properties: %v, controllers %v", err, b.BootstrapServers)
	}
	c, err := load("process.roles=controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\nlisteners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER")
	if err != nil || !c.Alone || len(c.Warnings) > 0 {
		t.Errorf("controller.properties: %v, warnings %q", err, c.Warnings)
	}
}

func TestInvalidACLSettingsStopOnlyANodeWithAnAuthorizer(t *testing.T) {
	for setting, reason := range map[string]string{
		"super.users=User:a,User:b":          "semicolons",
		"super.users=admin":                  "TYPE:NAME",
		"allow.everyone.if.no.acl.found=yes": "true",
	} {
		_, err := load("authorizer.class.name=" + StandardAuthorizer + "\n" + setting)
		checkError(t, setting, err, reason)
		c, err := load(setting)
		if err != nil || len(c.Authorizer.SuperUsers) > 0 || c.Authorizer.AllowIfNoACL {
			t.Fatalf("%s without an authorizer: %+v, %v", setting, c.Authorizer, err)
		}
		wantWarning(t, c, reason)
	}
}
