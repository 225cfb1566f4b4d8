package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// PeerScript returns the script that installs and runs Apache Kafka.
func PeerScript() string { return filepath.Join(Root(), "test", "peers", "kafka") }

// NeedJava skips a comparison if this machine cannot run Apache Kafka. CI sets
// TESTKIT_NEED_PEERS, and then a missing Java fails the test.
func NeedJava(t testing.TB) {
	t.Helper()
	for _, tool := range []string{"java", "mvn"} {
		if _, err := exec.LookPath(tool); err != nil {
			if os.Getenv("TESTKIT_NEED_PEERS") != "" {
				t.Fatalf("%s is missing and TESTKIT_NEED_PEERS is set: apt-get install -y openjdk-17-jre-headless maven", tool)
			}
			t.Skipf("comparison with Apache Kafka left out: %s is missing (apt-get install -y openjdk-17-jre-headless maven)", tool)
		}
	}
}

// ToolOpts are the JVM options for Kafka's command-line tools in tests. The tools run
// for a second only, so the optimising compiler and a parallel garbage collector would
// cost more than they save.
const ToolOpts = "-Xmx256m " + briefJVM

// briefJVM are the options for a JVM that runs too briefly for its optimizing compiler to
// pay off. The benchmark does not use them.
const briefJVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xshare:auto"

// Kafka is an Apache Kafka cluster on loopback.
type Kafka struct {
	T     testing.TB
	Dir   string
	Port  int // of the first node
	Nodes int
}

// StartKafka starts an Apache Kafka node and stops it when the test ends. props are added
// to the properties of the peer script.
func StartKafka(t testing.TB, props ...string) *Kafka {
	t.Helper()
	return StartKafkaNodes(t, 1, props...)
}

const noRebalanceDelay = "group.initial.rebalance.delay.ms=0"

// SoakKafka starts Apache Kafka for a run that takes too long for the gate, and returns its
// address once it coordinates groups. It skips the test unless scripts/soak.sh asks for it.
func SoakKafka(t testing.TB) string {
	t.Helper()
	if os.Getenv("TESTKIT_SOAK") == "" {
		t.Skip("left out: set TESTKIT_SOAK=1 to run this on Apache Kafka as well")
	}
	bootstrap := StartKafka(t, noRebalanceDelay, "offsets.topic.num.partitions=1").Bootstrap()
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for range 600 { // the first question makes Kafka create __consumer_offsets
		if _, err = kadm.NewClient(cl).FetchOffsets(t.Context(), "nobody"); err == nil {
			return bootstrap
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("Apache Kafka has no group coordinator: %v", err)
	return ""
}

// OnBoth runs a test of the operator's tools on a new node of Tidemark and, in a soak, on
// one of Apache Kafka.
func OnBoth(t *testing.T, run func(t *testing.T, bootstrap string)) {
	t.Run("tidemark", func(t *testing.T) { run(t, StartServer(t, "", "--set", noRebalanceDelay).Bootstrap()) })
	t.Run("kafka", func(t *testing.T) { run(t, SoakKafka(t)) })
}

// portsBetween is the distance between the ports of two nodes. Clients use the first port
// of a node, and the controller uses the next one.
const portsBetween = 10

// StartKafkaNodes is like StartKafka, for a cluster of up to three nodes. Their ids begin
// at 1, and each is a broker and a controller.
func StartKafkaNodes(t testing.TB, nodes int, props ...string) *Kafka {
	t.Helper()
	return startKafka(t, t.TempDir(), nodes, props...)
}

// StartKafkaOn starts an Apache Kafka node on the data directory dir/1/data, which may be
// one of Tidemark.
func StartKafkaOn(t testing.TB, dir string, props ...string) *Kafka {
	t.Helper()
	return startKafka(t, dir, 1, props...)
}

func startKafka(t testing.TB, dir string, nodes int, props ...string) *Kafka {
	t.Helper()
	NeedJava(t)
	k := &Kafka{T: t, Dir: dir, Port: FreePorts(t, (nodes-1)*portsBetween+2), Nodes: nodes}
	args := append([]string{"start", "-n", fmt.Sprint(nodes), "-p", fmt.Sprint(k.Port), "-d", k.Dir}, props...)
	k.stopAtEnd()
	if out, err := k.script(args...); err != nil {
		t.Fatalf("start Apache Kafka: %v\n%s", err, out)
	}
	return k
}

// stopAtEnd kills the node when the test ends, even if the test process is killed or
// panics. Another process then notices the end, because it reads a pipe that this
// process holds open.
func (k *Kafka) stopAtEnd() {
	k.T.Helper()
	watcher := exec.Command("bash", "-c", `read -r _; exec bash "$0" stop -9 -d "$1"`, PeerScript(), k.Dir)
	watcher.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C in the terminal must not end it first
	alive, err := watcher.StdinPipe()
	if err == nil {
		err = watcher.Start()
	}
	if err != nil {
		k.T.Fatal(err)
	}
	k.T.Cleanup(func() {
		alive.Close()
		_ = watcher.Wait()
	})
}

// Bootstrap returns host:port of all nodes for clients, separated by commas.
func (k *Kafka) Bootstrap() string {
	all := make([]string, k.Nodes)
	for i := range all {
		all[i] = fmt.Sprintf("127.0.0.1:%d", k.Port+i*portsBetween)
	}
	return strings.Join(all, ",")
}

// Restart stops a single node cleanly and starts it again.
func (k *Kafka) Restart() {
	k.T.Helper()
	k.Stop()
	k.Up(1)
}

// Stop stops all nodes cleanly.
func (k *Kafka) Stop() { k.T.Helper(); k.must("stop", "-d", k.Dir) }

// Kill ends a node with SIGKILL.
func (k *Kafka) Kill(node int) { k.T.Helper(); k.must("kill", "-d", k.Dir, fmt.Sprint(node)) }

// Up starts a node that was killed, and waits until it answers.
func (k *Kafka) Up(node int) { k.T.Helper(); k.must("up", "-d", k.Dir, fmt.Sprint(node)) }

func (k *Kafka) must(args ...string) {
	k.T.Helper()
	if out, err := k.script(args...); err != nil {
		k.T.Fatalf("kafka %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func (k *Kafka) script(args ...string) (string, error) {
	// The node keeps running after the script and inherits its output. With a pipe we
	// would wait forever for its end, so the output goes to a file.
	f, err := os.CreateTemp(k.Dir, "script-*.log")
	if err != nil {
		return "", err
	}
	defer f.Close()
	cmd := exec.Command("bash", append([]string{PeerScript()}, args...)...)
	cmd.Env = append(os.Environ(), "KAFKA_JVM_OPTS="+briefJVM)
	cmd.Stdout, cmd.Stderr = f, f
	err = cmd.Run()
	b, _ := os.ReadFile(f.Name())
	return string(b), err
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
