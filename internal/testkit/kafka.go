package testkit

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// PeerScript returns the script that installs and runs Apache Kafka.
func PeerScript() string { return rig.PeerScript() }

// NeedJava calls Missing if this machine cannot run Apache Kafka.
func NeedJava(t testing.TB) {
	t.Helper()
	NeedProgram(t, "java", "JDK 25")
	NeedProgram(t, "mvn", "Maven 3.10")
}

// ToolOpts are the JVM options for Kafka's command-line tools in tests. The tools run
// for a second only, so the optimising compiler and a parallel garbage collector would
// cost more than they save.
const ToolOpts = "-Xmx256m " + briefJVM

// briefJVM are the options for a JVM that runs too briefly for its optimizing compiler to pay off. Nor does it verify
// the byte code of Kafka's jars, which is a fifth of a tool's work. The benchmark does not use them.
const briefJVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xshare:auto -XX:-UsePerfData " +
	"-XX:+UnlockDiagnosticVMOptions -XX:-PrintWarnings -XX:-BytecodeVerificationRemote"

// SystemsEnv names the variable that chooses the systems of all tests that can run on both:
// "tidemark", "kafka" or "both". Without it each test has its own default, and a soak runs both.
const SystemsEnv = "TESTKIT_ON"

// Soak reports whether "make release-check" or "make explore" asks for the tests that take too long for the gate.
func Soak() bool { return os.Getenv("TESTKIT_SOAK") != "" }

// NeedSoak skips a test that takes too long for the gate.
func NeedSoak(t testing.TB) {
	t.Helper()
	if !Soak() {
		t.Skip("left out: set TESTKIT_SOAK=1 to run this as well")
	}
}

// Wants reports whether a test is to run on a system. inGate says whether it does by default.
func Wants(t testing.TB, system rig.System, inGate bool) bool {
	t.Helper()
	switch chosen := os.Getenv(SystemsEnv); chosen {
	case "":
		return inGate || Soak()
	case "both":
		return true
	case rig.Tidemark.String(), rig.Kafka.String():
		return chosen == system.String()
	default:
		t.Fatalf("%s=%s: it must be tidemark, kafka or both", SystemsEnv, chosen)
		return false
	}
}

// Need skips a test unless it is to run on a system; see Wants.
func Need(t testing.TB, system rig.System, inGate bool) {
	t.Helper()
	if !Wants(t, system, inGate) {
		t.Skipf("left out: set %s=both to run this on %s", SystemsEnv, system)
	}
}

// OnEach runs a test on Tidemark and, in a soak or if SystemsEnv asks for it, on Apache Kafka.
func OnEach(t *testing.T, run func(*testing.T, rig.System)) {
	for _, system := range []rig.System{rig.Tidemark, rig.Kafka} {
		t.Run(system.String(), func(t *testing.T) {
			Need(t, system, system == rig.Tidemark)
			run(t, system)
		})
	}
}

// OnBoth is OnEach for a test of the operator's tools that needs only one new, open node.
func OnBoth(t *testing.T, run func(t *testing.T, bootstrap string)) {
	OnEach(t, func(t *testing.T, system rig.System) {
		if system == rig.Kafka {
			run(t, SoakKafka(t))
		} else {
			run(t, StartQuickServer(t).Bootstrap())
		}
	})
}

// StartKafka starts an Apache Kafka node and stops it when the test ends.
func StartKafka(t testing.TB, props ...string) *Cluster {
	t.Helper()
	return StartKafkaNodes(t, 1, props...)
}

// StartKafkaNodes is like StartKafka, for several nodes that are brokers and controllers.
func StartKafkaNodes(t testing.TB, nodes int, props ...string) *Cluster {
	t.Helper()
	return Start(t, rig.Spec{System: rig.Kafka, Nodes: rig.Combined(nodes), Quorum: rig.Dynamic, Settings: props})
}

const noRebalanceDelay = "group.initial.rebalance.delay.ms=0"

// SoakKafka starts Apache Kafka for a run that takes too long for the gate, and returns its
// address once it coordinates groups. It skips the test unless such runs are wanted.
func SoakKafka(t testing.TB) string {
	t.Helper()
	Need(t, rig.Kafka, false)
	k := StartKafka(t, noRebalanceDelay, "offsets.topic.num.partitions=1")
	k.AwaitCoordinator()
	return k.Bootstrap()
}

// AwaitCoordinator waits until the cluster coordinates groups. The first question makes it create
// __consumer_offsets.
func (c *Cluster) AwaitCoordinator() {
	c.T.Helper()
	Await(c.T, "a group coordinator", func(ctx context.Context) error {
		_, err := c.Admin().FetchOffsets(ctx, "nobody")
		return err
	})
}

// KafkaTool runs one of Apache Kafka's command-line tools and returns its output
// (stdout and stderr).
func KafkaTool(t testing.TB, tool string, args ...string) (string, error) {
	t.Helper()
	NeedJava(t)
	cmd := exec.Command("bash", append([]string{PeerScript(), "run", tool}, args...)...)
	cmd.Env = append(os.Environ(), "KAFKA_TOOL_OPTS="+ToolOpts)
	out, err := cmd.CombinedOutput()
	return string(out), err
}
