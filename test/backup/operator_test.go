package backup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/testkit/seaweed"
)

const (
	nodes = 3
	// portsPerNode are the four of "cluster init", and that of the schema registry.
	portsPerNode = 5
)

// soon lets slices, packs and cleanings come within seconds, and keeps the internal topics small.
var soon = []string{
	"remote.log.slice.bytes=16384", "remote.log.upload.interval.ms=500", "remote.log.manager.task.interval.ms=200",
	"log.cleaner.backoff.ms=200", "log.segment.delete.delay.ms=0", "group.initial.rebalance.delay.ms=0",
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
}

// operator runs the nodes and the commands of one cluster.
type operator struct {
	t         *testing.T
	dir       string
	firstPort int
	processes []*rig.Process
}

// initCluster writes the files of a secured cluster that has a bucket and a schema registry.
func initCluster(t *testing.T, bucket *seaweed.Bucket) *operator {
	o := &operator{t: t, dir: t.TempDir(), firstPort: testkit.FreePorts(t, nodes*portsPerNode)}
	var addrs []string
	for node := 1; node <= nodes; node++ {
		addrs = append(addrs, fmt.Sprint("localhost:", o.port(node)))
	}
	o.run("cluster", "init", "--nodes", strings.Join(addrs, ","))
	for node := 1; node <= nodes; node++ {
		own, err := os.ReadFile(o.config(node))
		must(t, err)
		lines := slices.Concat([]string{string(own), "schema.registry.listener=" + o.registry(node)}, bucket.Settings(), soon)
		must(t, os.WriteFile(o.config(node), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	}
	t.Cleanup(func() {
		for i, p := range o.processes {
			if p.Kill(); t.Failed() {
				t.Logf("log of node %d:\n%s", i+1, p.Tail(60))
			}
		}
	})
	return o
}

func (o *operator) port(node int) int { return o.firstPort + (node-1)*portsPerNode }

func (o *operator) registry(node int) string {
	return fmt.Sprint("127.0.0.1:", o.port(node)+portsPerNode-1)
}

func (o *operator) home(node int) string {
	return filepath.Join(o.dir, "cluster", fmt.Sprint("node", node))
}

func (o *operator) config(node int) string { return filepath.Join(o.home(node), "server.properties") }

// try returns what a command has printed. Its error has that too.
func (o *operator) try(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, testkit.Binary(o.t), args...)
	cmd.Dir = o.dir
	cmd.Env = append(os.Environ(), seaweed.Env()...)
	if admin := filepath.Join(o.dir, "cluster", "admin.properties"); o.processes != nil {
		cmd.Env = append(cmd.Env, "TIDEMARK_COMMAND_CONFIG="+admin)
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("tidemark %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// run ends the test unless a command succeeds at once.
func (o *operator) run(args ...string) string {
	o.t.Helper()
	out, err := o.try(o.t.Context(), append(args, "--timeout", testkit.Patience.String())...)
	must(o.t, err)
	o.t.Logf("$ tidemark %s\n%s", strings.Join(args, " "), out)
	return out
}

// repeat runs a command until it succeeds.
func (o *operator) repeat(args ...string) (out string) {
	o.t.Helper()
	testkit.Await(o.t, strings.Join(args, " "), func(ctx context.Context) (err error) {
		out, err = o.try(ctx, args...)
		return err
	})
	o.t.Logf("$ tidemark %s\n%s", strings.Join(args, " "), out)
	return out
}

var threeVoters = regexp.MustCompile(`voters \d,\d,\d,`)

// start returns when all nodes are brokers and voters.
func (o *operator) start() {
	o.processes = nil
	for node := 1; node <= nodes; node++ {
		p := new(rig.Process)
		o.processes = append(o.processes, p)
		must(o.t, p.Exec(testkit.Binary(o.t), "server", "--config", o.config(node)))
	}
	testkit.Await(o.t, "three nodes", func(ctx context.Context) error {
		for i, p := range o.processes {
			if !p.Running() {
				o.t.Fatalf("node %d has ended", i+1)
			}
		}
		out, err := o.try(ctx, "cluster", "describe")
		if err == nil && (!threeVoters.MatchString(out) || strings.Count(out, "broker,") < nodes) {
			err = fmt.Errorf("some are missing:\n%s", out)
		}
		return err
	})
}

// loseAllDisks stops all nodes before it kills any, so that none hands its partitions on.
func (o *operator) loseAllDisks() {
	for _, p := range o.processes {
		must(o.t, p.Pause())
	}
	for i, p := range o.processes {
		p.Kill()
		must(o.t, os.RemoveAll(filepath.Join(o.home(i+1), "data")))
	}
	o.processes = nil
}

// complaints returns the warnings and errors of the nodes since their start.
func (o *operator) complaints() (lines []string) {
	for i, p := range o.processes {
		for line := range strings.Lines(p.Log()) {
			if strings.Contains(line, "WARN") || strings.Contains(line, "ERROR") {
				lines = append(lines, fmt.Sprint("node ", i+1, ": ", strings.TrimSpace(line)))
			}
		}
	}
	return lines
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
