package cluster

import (
	"bufio"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/platform"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// library is a row of the manual's table of tested clients.
type library struct {
	name   string
	writes delivery
	// command returns the program and its way to the cluster, or false if this machine cannot run it.
	command func(*launcher) ([]string, bool)
}

var libraries = []library{
	{"Java", writtenOnce, javaCommand},
	{"kcat", writtenOnce, kcatCommand},
	{"confluent-kafka-python", writtenOnce, pythonCommand("confluent.py")},
	{"confluent-kafka-javascript", writtenOnce, nodeCommand("confluent.js")},
	{"franz-go", writtenOnce, goCommand("franz-go")},
	{"kafka-python", writtenOnce, pythonCommand("kafkapython.py")},
	{"Sarama", writtenAtLeastOnce, goCommand("sarama")},
	{"kafka-go", writtenAtLeastOnce, goCommand("kafka-go")},
	{"KafkaJS", writtenAtLeastOnce, nodeCommand("kafkajs.js")},
}

// launcher has what the programs share. Those that read a client file log in over TLS, and the others are anonymous.
type launcher struct {
	*cluster
	dir       string // of the programs
	goProgram string
	anonymous string // the addresses that need no login
}

func javaCommand(l *launcher) ([]string, bool) {
	ok := testkit.HasProgram(l.t, "javac", "JDK 25") && testkit.HasProgram(l.t, "mvn", "Maven 3.10")
	return []string{"env", "KAFKA_TOOL_OPTS=" + testkit.ToolOpts, "bash", testkit.PeerScript(), "run", "Ledger.java", l.kit.ConfigOf(loadUser)}, ok
}

func kcatCommand(l *launcher) ([]string, bool) {
	file := testkit.WriteProperties(l.t, l.kit.Login(loadUser).Librdkafka()...)
	return []string{"bash", "kcat.sh", file}, testkit.HasProgram(l.t, "kcat", "kcat")
}

func pythonCommand(script string) func(*launcher) ([]string, bool) {
	return func(l *launcher) ([]string, bool) {
		python, ok := testkit.Python(l.t)
		return []string{python, script, l.anonymous}, ok
	}
}

func nodeCommand(script string) func(*launcher) ([]string, bool) {
	return func(l *launcher) ([]string, bool) {
		env, ok := testkit.Node(l.t)
		return []string{"env", env, "node", script, l.anonymous}, ok
	}
}

func goCommand(name string) func(*launcher) ([]string, bool) {
	return func(l *launcher) ([]string, bool) { return []string{l.goProgram, name, l.anonymous}, true }
}

func newLauncher(c *cluster) *launcher {
	var addresses []string
	for _, n := range c.nodes {
		addresses = append(addresses, n.Node.Addr(outside))
	}
	l := &launcher{
		cluster:   c,
		dir:       filepath.Join(testkit.Root(), "test", "conformance", "clients", "ledger"),
		goProgram: filepath.Join(c.t.TempDir(), "ledger"),
		anonymous: strings.Join(addresses, ","),
	}
	if out, err := exec.Command("go", "build", "-C", l.dir, "-o", l.goProgram).CombinedOutput(); err != nil {
		c.t.Fatalf("build %s: %v\n%s", l.dir, err, out)
	}
	return l
}

// clientApp is the running program of a library.
type clientApp struct {
	name   string
	ledger *clientLedger
	ended  atomic.Bool
}

// startClientApps gives each library a topic and a group of its name, and runs its program until the test ends.
func (c *cluster) startClientApps() (apps []*clientApp) {
	l := newLauncher(c)
	for _, user := range []string{loadUser, "ANONYMOUS"} {
		c.kit.Allow(user, kmsg.ACLResourceTypeTopic, "*", kadm.OpWrite, kadm.OpRead)
		c.kit.Allow(user, kmsg.ACLResourceTypeGroup, "*", kadm.OpRead)
	}
	c.kit.AwaitCoordinator()
	for _, lib := range libraries {
		c.createTopic(lib.name, ledgerPartitions)
	}
	for _, lib := range libraries {
		if command, ok := lib.command(l); ok {
			apps = append(apps, l.launch(lib, append(command, lib.name)))
		}
	}
	return apps
}

func (l *launcher) launch(lib library, command []string) *clientApp {
	app := &clientApp{name: lib.name, ledger: newClientLedger(lib.writes)}
	var log rig.Output
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Stderr = l.dir, &log
	cmd.SysProcAttr = platform.EndWithParent(syscall.SIGKILL)
	cmd.SysProcAttr.Setpgid = true
	printed, err := cmd.StdoutPipe()
	l.must(err)
	l.must(cmd.Start())
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(printed); lines.Scan(); {
			if !app.ledger.enter(lines.Text()) {
				fmt.Fprintln(&log, lines.Text())
			}
		}
		app.ended.Store(true)
	})
	l.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // with its children
		reading.Wait()
		_ = cmd.Wait()
		if l.t.Failed() {
			l.t.Logf("%s: %s\n%s", lib.name, app.ledger.summary(), log.Tail(60))
		}
	})
	// The programs start one after the other, because a JVM that has to share a busy machine with all takes minutes.
	testkit.Until(l.t, "the start of "+lib.name, func() bool { return app.ledger.highestNumber() > 0 || app.ended.Load() })
	return app
}
