package fleet

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/prometheus"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/wait"
)

var (
	only     = flag.String("fleet.only", "", "run only the groups that match")
	baseline = flag.Duration("fleet.baseline", 16*time.Minute, "how long all groups behave")
	watch    = flag.Duration("fleet.watch", 18*time.Minute, "how long the run goes on after the onset")
)

// lagThreshold is the alert that most clusters have today.
const lagThreshold = "LagThreshold"

// possiblyLost pages nobody, so it is logged, but counts as neither a hit nor a false alarm.
const possiblyLost = "RecordsPossiblyLost"

const lagRule = `groups:
  - name: comparison
    rules:
      - alert: ` + lagThreshold + `
        expr: sum by (consumergroup) (kafka_consumergroup_lag) > 100
        for: 5m
`

// fleet is what all groups share.
type fleet struct {
	t        *testing.T
	ctx      context.Context
	binary   string
	cluster  *testkit.Cluster
	producer *kgo.Client
	programs map[client][]string
	onset    time.Time
}

func TestAlertsFindFailingConsumersAndSpareHealthyOnes(t *testing.T) {
	healthy, failing := chosen(healthy), chosen(failing)
	f := startFleet(t)
	var groups []*group
	for _, s := range slices.Concat(healthy, failing) {
		f.cluster.CreateTopic(s.name, s.partitions, s.configs...)
		groups = append(groups, &group{scenario: s, fleet: f})
	}
	monitor := prometheus.Start(t, f.cluster, 15*time.Second, testkit.WriteFile(t, "lag.yml", []byte(lagRule)))
	t.Logf("brokers %s, Prometheus %s", f.cluster.Bootstrap(), monitor.Addr)

	f.onset = time.Now().Add(*baseline)
	ctx, cancel := context.WithDeadline(t.Context(), f.onset.Add(*watch))
	f.ctx = ctx
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for i, g := range groups {
		running.Go(func() { g.run(time.Duration(i) * 500 * time.Millisecond) })
	}
	var shipped, threshold firstAlerts
	running.Go(func() { shipped, threshold = f.collect(monitor) })
	f.restartNodes()
	running.Wait()

	got := shipped.score(healthy, failing)
	t.Logf("checked: %d healthy and %d failing groups", len(healthy), len(failing))
	t.Logf("checked: shipped rules: %v", got)
	t.Logf("checked: lag above 100 for 5 min: %v", threshold.score(healthy, failing))
	if len(got.missed) > 0 || len(got.falseAlarms) > 1 {
		t.Errorf("want no miss and at most one false alarm: %v", got)
	}
	for _, g := range groups {
		if slices.Contains(got.missed, g.name) || slices.Contains(got.falseAlarms, g.name) {
			t.Logf("%s\n%s", f.ask("why", g.name), f.ask("history", "--group", g.name))
			for _, m := range g.members {
				t.Logf("a member of %s: %s", g.name, m.Tail(5))
			}
		}
	}
	t.Logf("%s", f.ask("history"))
}

func chosen(all []scenario) []scenario {
	pattern := regexp.MustCompile(*only)
	return slices.DeleteFunc(slices.Clone(all), func(s scenario) bool { return !pattern.MatchString(s.name) })
}

func startFleet(t *testing.T) *fleet {
	testkit.NeedJava(t)
	python := []string{
		"env", "PYTHONPATH=" + filepath.Join(testkit.Root(), "reporters", "python"), "PYTHONDONTWRITEBYTECODE=1",
		filepath.Join(testkit.Libraries(t, "reporter", "Python 3.15"), "bin", "python"),
	}
	testkit.Run(t, testkit.PeerScript(), "install")
	nodes := rig.Combined(3)
	for i := range nodes {
		nodes[i].Settings = []string{fmt.Sprint("broker.rack=rack", i+1)}
	}
	c := testkit.Start(t, rig.Spec{Nodes: nodes, Settings: []string{
		"default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.num.partitions=6",
		"transaction.state.log.num.partitions=3", "log.retention.check.interval.ms=10000",
		"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}})
	c.AwaitCoordinator()
	c.CreateTopic("output", 1)
	return &fleet{
		t: t, binary: testkit.Binary(t), cluster: c,
		producer: c.Client(testkit.Superuser, producerOptions()...),
		programs: map[client][]string{
			java:       {"env", "KAFKA_TOOL_OPTS=" + testkit.ToolOpts, testkit.PeerScript(), "run", "testdata/Member.java"},
			librdkafka: append(slices.Clone(python), "testdata/librdkafka.py"),
			aiokafka:   append(slices.Clone(python), "testdata/asynchronous.py"),
		},
	}
}

// producerOptions leave out compression, for which aiokafka needs more libraries.
func producerOptions() []kgo.Opt {
	return []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())}
}

// run plays the scenario after a delay, which keeps fifty programs from starting at once.
func (g *group) run(delay time.Duration) {
	g.sleep(delay)
	var feeding sync.WaitGroup
	if g.every > 0 {
		feeding.Go(func() { g.feed(g.partitions, g.every, always) })
	}
	g.play(g)
	for _, m := range g.members {
		g.t.Cleanup(m.Kill)
	}
	feeding.Wait()
}

// restartNodes changes leaders and coordinators, once during the baseline and once while groups fail.
func (f *fleet) restartNodes() {
	for i, at := range []time.Time{f.onset.Add(-*baseline / 2), f.onset.Add(*watch / 2)} {
		if wait.Sleep(f.ctx, time.Until(at)) == nil {
			f.cluster.Nodes[i].Restart()
		}
	}
}

// collect watches Prometheus until the run ends.
func (f *fleet) collect(monitor prometheus.Server) (shipped, threshold firstAlerts) {
	shipped, threshold = firstAlerts{}, firstAlerts{}
	seen := map[string]bool{}
	for wait.Sleep(f.ctx, 5*time.Second) == nil {
		alerts, err := monitor.Alerts(f.ctx)
		if err != nil && f.ctx.Err() == nil {
			f.t.Errorf("Prometheus: %v", err)
		}
		for _, a := range alerts {
			group := cmp.Or(a.Labels["group"], a.Labels["consumergroup"], a.Labels["topic"])
			name := a.Name() + " " + group
			if a.State != "firing" || seen[name] {
				continue
			}
			seen[name] = true
			after, first := time.Since(f.onset), shipped
			if a.Name() == lagThreshold {
				first = threshold
			}
			if _, known := first[group]; !known && a.Name() != possiblyLost {
				first[group] = after
			}
			f.t.Logf("%+5.1f min  %s", after.Minutes(), name)
		}
	}
	return shipped, threshold
}

// ask returns what a command prints, whatever its exit code.
func (f *fleet) ask(args ...string) []byte {
	out, _ := exec.CommandContext(f.t.Context(), f.binary, append(args, "-b", f.cluster.Bootstrap())...).CombinedOutput()
	return out
}
