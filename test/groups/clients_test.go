package groups

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestClients runs the same scenario with groups of every library.
func TestClients(t *testing.T) {
	t.Parallel()
	eachPeer(t, func(t *testing.T, p peer) {
		for _, k := range kinds(t) {
			t.Run(k.name, func(t *testing.T) {
				if k.name == "java-cooperative" {
					testkit.NeedSoak(t) // each member starts a JVM, and other clients have this protocol too
				}
				t.Parallel()
				runScenario(t, p, k)
			})
		}
	})
}

func kinds(t *testing.T) []kind {
	var out []kind
	for _, protocol := range []string{"eager", "cooperative", "consumer"} {
		out = append(out, kgoKind(protocol))
	}
	out = append(out, saramaKinds(t)...)
	out = append(out, pythonKinds(t)...)
	out = append(out, kafkaJSKinds(t)...)
	return append(out, javaKinds(t)...)
}

// kgoKind is franz-go. A member is this test binary, started again.
//
// Its KIP-848 members are not static here. When a static one leaves, franz-go 1.22.3
// sends epoch -2 without the instance id. Brokers refuse that, so the next member would
// have to wait until the session ends.
func kgoKind(protocol string) kind {
	return kind{name: "franz-go-" + protocol, static: protocol != "consumer", rolls: 3, env: []string{memberEnv + "=" + protocol},
		argv: func(bootstrap, topic, group, instance string) []string {
			return []string{os.Args[0], bootstrap, topic, group, instance}
		}}
}

var saramaBuild = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "groups-sarama-")
	if err != nil {
		return "", err
	}
	bin := filepath.Join(dir, "saramagroup")
	cmd := exec.Command("go", "build", "-o", bin, "./saramagroup")
	cmd.Dir = filepath.Join(testkit.Root(), "test", "conformance", "clients")
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = &buildError{string(out), err}
	}
	return bin, err
})

type buildError struct {
	out string
	err error
}

func (e *buildError) Error() string { return e.err.Error() + "\n" + e.out }

func saramaKinds(t *testing.T) []kind {
	t.Helper()
	bin, err := saramaBuild()
	if err != nil {
		t.Fatal(err)
	}
	var out []kind
	for _, strategy := range []string{"range", "sticky"} {
		out = append(out, kind{name: "sarama-" + strategy, static: true, rolls: 3,
			argv: func(bootstrap, topic, group, instance string) []string {
				return []string{bin, bootstrap, topic, group, instance, strategy}
			}})
	}
	return out
}

func clientsDir() string { return filepath.Join(testkit.Root(), "test", "groups", "clients") }

// pythonKinds are librdkafka (confluent-kafka) with every protocol, and kafka-python.
func pythonKinds(t *testing.T) []kind {
	t.Helper()
	python, ok := testkit.Python(t)
	if !ok {
		return nil
	}
	var out []kind
	for _, protocol := range []string{"eager", "cooperative", "consumer"} {
		out = append(out, kind{name: "librdkafka-" + protocol, static: true, rolls: 3,
			argv: func(bootstrap, topic, group, instance string) []string {
				return []string{python, filepath.Join(clientsDir(), "confluent_member.py"), bootstrap, topic, group, instance, protocol}
			}})
	}
	return append(out, kind{name: "kafka-python", static: true, rolls: 3,
		argv: func(bootstrap, topic, group, instance string) []string {
			return []string{python, filepath.Join(clientsDir(), "kafkapython_member.py"), bootstrap, topic, group, instance}
		}})
}

// kafkaJSKinds is KafkaJS. It has only the classic eager protocol, without static
// members.
func kafkaJSKinds(t *testing.T) []kind {
	t.Helper()
	env, ok := testkit.Node(t)
	if !ok {
		return nil
	}
	return []kind{{name: "kafkajs", rolls: 3, env: []string{env},
		argv: func(bootstrap, topic, group, _ string) []string {
			return []string{"node", filepath.Join(clientsDir(), "kafkajs_member.js"), bootstrap, topic, group}
		}}}
}

// javaKinds is Apache Kafka's own consumer, in kafka-verifiable-consumer.
func javaKinds(t *testing.T) []kind {
	t.Helper()
	if !testkit.HasProgram(t, "java", "JDK 25") || !testkit.HasProgram(t, "mvn", "Maven 3.10") {
		return nil
	}
	var out []kind
	for name, flags := range map[string][]string{
		"java-eager":       {"--group-protocol", "classic"},
		"java-cooperative": {"--group-protocol", "classic", "--assignment-strategy", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"},
		"java-consumer":    {"--group-protocol", "consumer"},
	} {
		out = append(out, kind{name: name, static: true, rolls: 1, json: true, env: []string{"KAFKA_TOOL_OPTS=" + testkit.ToolOpts},
			argv: func(bootstrap, topic, group, instance string) []string {
				argv := []string{"bash", testkit.PeerScript(), "run", "verifiable-consumer", "--bootstrap-server", bootstrap, "--topic", topic, "--group-id", group, "--reset-policy", "earliest"}
				session := "4000"
				if instance != "" {
					argv, session = append(argv, "--group-instance-id", instance), fmt.Sprint(staticSession.Milliseconds())
				}
				if name != "java-consumer" {
					argv = append(argv, "--session-timeout", session)
				}
				return append(argv, flags...)
			}})
	}
	return out
}
