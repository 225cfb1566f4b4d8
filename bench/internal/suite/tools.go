package suite

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/disk"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

const (
	// toolTime is about how long a tool takes for the records of a case. -time scales their number.
	toolTime = 6 * time.Second
	// joinAtOnce saves 3 s per consumer, which no figure includes.
	joinAtOnce = "group.initial.rebalance.delay.ms=0"
)

// tool is one of Kafka's performance tools.
type tool struct {
	name string
	// flags are the required ones besides the broker, the topic and the number of records. SIZE is that of a record.
	flags string
	// result matches the tool's summary, and captures the figure.
	result *regexp.Regexp
	series report.Series
	// onlyProduces is set for a tool that a floor can serve.
	onlyProduces bool
	// own measures instead, for what Kafka has no tool.
	own func(s *site, topic string, c toolCase) (float64, error)
}

// What the tools call MB is MiB.
var (
	producerTool = tool{
		name: "producer-perf-test", flags: "--record-size SIZE --throughput -1", onlyProduces: true,
		result: regexp.MustCompile(`\(([\d.]+) MB/sec\).* 99th`),
		series: report.Series{Metric: report.Produced, Unit: "MiB/s"},
	}
	consumerTool = tool{
		name:   "consumer-perf-test",
		result: regexp.MustCompile(`(?m)^\d[^,]*(?:, [^,]+){7}, ([\d.]+), [\d.]+$`), // fetch.MB.sec, which excludes the rebalance
		series: report.Series{Metric: report.Consumed, Unit: "MiB/s"},
	}
	latencyTool = tool{
		name: "e2e-latency", flags: "--record-size SIZE --producer-acks all",
		result: regexp.MustCompile(`Avg latency: ([\d.]+) ms`), // its percentiles are whole milliseconds
		series: report.Series{Metric: report.MeanLatency, Unit: "ms", Less: true},
	}
)

// figure reads the output of the tool. A consumer that times out still prints a summary and exits with 0.
func (t tool) figure(out []byte) (float64, error) {
	match := t.result.FindSubmatch(out)
	if match == nil || strings.Contains(string(out), "Exiting before consuming") {
		return 0, fmt.Errorf("no complete result in: %s", tail(out))
	}
	return strconv.ParseFloat(string(match[1]), 64)
}

// toolCase is a new topic, on which the tools run in order.
type toolCase struct {
	name                             string
	recordBytes, partitions, records int
	tools                            []tool
}

var (
	// The first two cases of a row cover all tools.
	localToolCases = []toolCase{
		{report.LargeToOne, 1024, 1, 300_000, []tool{producerTool, consumerTool}},
		{report.EndToEnd, 1024, 1, 2000, []tool{latencyTool}},
		{report.LargeToSix, 1024, 6, 300_000, []tool{producerTool}},
		{report.SmallToOne, 100, 1, 1_500_000, []tool{producerTool}},
		{report.SmallToSix, 100, 6, 1_500_000, []tool{producerTool}},
	}
	volumeToolCases = localToolCases[:2]
)

// kafkaTools runs Kafka's own tools at their defaults against one node on the local disk.
func (r *Run) kafkaTools() error {
	return r.toolsRow(report.Tools, localToolCases, func(p peer.Peer) (*site, error) {
		s, err := r.newLocalSite(p, joinAtOnce)
		if err != nil || peer.IsFloor(p) {
			return s, err
		}
		return s, r.warm(s.Cluster)
	})
}

// kafkaToolsOnVolume does the same on a model of a gp3.
func (r *Run) kafkaToolsOnVolume() error {
	if err := volume.Check(gp3.options.FileSystem); err != nil {
		r.Out.Absent[report.ToolsVolume] = err.Error()
		return nil
	}
	m := r.modelFor(report.ToolsVolume, gp3)
	return r.toolsRow(report.ToolsVolume, volumeToolCases, func(p peer.Peer) (*site, error) {
		s, err := r.newSite(p, m, 1, joinAtOnce)
		if err == nil && p.Name() == peer.Kafka { // Tidemark would learn the speed of a volume without limits
			err = r.warm(s.Cluster)
		}
		if err != nil {
			return s, err
		}
		return s, s.limit(m.limits)
	})
}

func (r *Run) toolsRow(row string, cases []toolCase, start func(peer.Peer) (*site, error)) error {
	if why, absent := r.Out.Absent[peer.Kafka]; absent {
		r.Out.Absent[row] = why
		return nil
	}
	cases = slices.DeleteFunc(slices.Clone(cases), func(c toolCase) bool { return !strings.Contains(c.name, r.o.Case) })
	if len(cases) == 0 {
		r.Out.Absent[row] = fmt.Sprintf("none of its cases has %q in its name", r.o.Case)
		return nil
	}
	r.Out.Settings["Each broker of the row "+row] = []string{joinAtOnce}
	for i, c := range cases {
		cases[i].records = int(float64(c.records) * r.length(toolTime).Seconds() / toolTime.Seconds())
		r.Out.Settings[fmt.Sprintf("Each tool of %s (%s)", row, c.name)] = []string{fmt.Sprint("--num-records ", cases[i].records)}
	}
	sites, stop := r.startSites(row, slices.Concat(r.brokers, r.floors), start)
	defer stop()
	for _, s := range sites {
		r.failIf(row+", warm-up of "+s.Name(), r.warmTools(row, s, cases[:min(2, len(cases))]))
	}
	for range r.rounds(row, r.o.Pairs) {
		for _, c := range cases {
			for _, s := range sites {
				if what := row + ", " + c.name + " on " + s.Name(); !r.over(what) {
					r.failIf(what, r.runTools(row, s, c, r.add))
				}
			}
		}
	}
	return nil
}

// warmTools runs the cases once, which makes Tidemark allocate its journal, and Apache Kafka compile the paths of
// idempotence and groups. Three JVMs share the cores with their compilers, so they repeat the first case until they
// get no faster.
func (r *Run) warmTools(row string, s *site, cases []toolCase) error {
	if r.o.Quick || peer.IsFloor(s.Cluster[0]) {
		return nil
	}
	warm := func(c toolCase) (figure float64, err error) {
		err = r.runTools(row, s, c, func(_ report.Series, value float64) { figure = cmp.Or(figure, value) })
		r.stillWorking()
		return figure, err
	}
	if s.Name() == peer.Kafka && len(s.Cluster) > 1 {
		if err := r.untilWarm(s.Cluster[0], jvmWarmTime, func() (float64, error) { return warm(cases[0]) }); err != nil {
			return err
		}
	}
	for _, c := range cases {
		if _, err := warm(c); err != nil {
			return err
		}
	}
	return nil
}

// runTools runs a case once, and passes its figures to add. A floor runs only the producers.
func (r *Run) runTools(row string, s *site, c toolCase, add func(report.Series, float64)) error {
	topic := load.Topic{Name: r.topic(), Partitions: c.partitions}
	if len(s.Cluster) > 1 {
		topic = replicatedTopic(topic.Name, c.partitions)
	}
	if err := s.create(topic); err != nil {
		return err
	}
	defer awaitRemoval(s.Cluster, c.partitions, topic.Name)
	defer func() { _ = load.DeleteTopic(s.Addrs()[0], topic.Name) }() // the site is removed at the end anyway
	for _, t := range c.tools {
		if peer.IsFloor(s.Cluster[0]) && !t.onlyProduces {
			continue
		}
		r.settle()
		awaitProfile := r.profileFor(s.Cluster[0], row+" "+t.name+" "+c.name, r.length(toolTime))
		u, err := r.runTool(t, s, topic, c)
		awaitProfile()
		if err = cmp.Or(err, checkArrived(s.Cluster, topic, c.records)); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		series := t.series
		series.Row, series.Case, series.System = row, c.name, s.Name()
		add(series, u.figure)
		cost := func(suffix, unit string, value float64) {
			add(report.Series{Row: row, Case: c.name, System: s.Name(), Metric: series.Metric + suffix, Unit: unit, Less: true}, value)
		}
		cost(report.BrokerCPU, "s", u.cpuSeconds)
		if series.Metric == report.Produced && row != report.ToolsVolume {
			cost(report.BrokerMemory, "MiB", u.rssMiB)
			cost(report.DiskWrites, "", float64(u.writtenBytes)/float64(c.records*c.recordBytes*len(s.Cluster)))
		}
	}
	return nil
}

// toolUsage is the figure of a tool, and what all brokers used for it.
type toolUsage struct {
	figure, cpuSeconds, rssMiB float64
	writtenBytes               int64 // to the local disk, including a final sync
}

func (r *Run) runTool(t tool, s *site, topic load.Topic, c toolCase) (u toolUsage, err error) {
	diskBefore := disk.StateOf(r.o.Dir)
	cpuBefore, errBefore := s.CPUSeconds()
	if t.own != nil {
		u.figure, err = t.own(s, topic.Name, c)
	} else {
		u.figure, err = t.exec(r.o.Root, s.Addrs()[0], topic.Name, c)
	}
	cpuAfter, errAfter := s.CPUSeconds()
	rssMiB, errRSS := s.RSSMiB()
	r.settle()
	u.cpuSeconds, u.rssMiB, u.writtenBytes = cpuAfter-cpuBefore, rssMiB, disk.StateOf(r.o.Dir).Written-diskBefore.Written
	return u, errors.Join(err, errBefore, errAfter, errRSS)
}

func (t tool) exec(root, addr, topic string, c toolCase) (float64, error) {
	cmd := exec.Command("bash", peer.Script(root), "run", t.name,
		"--bootstrap-server", addr, "--topic", topic, "--num-records", strconv.Itoa(c.records))
	cmd.Args = append(cmd.Args, strings.Fields(strings.Replace(t.flags, "SIZE", strconv.Itoa(c.recordBytes), 1))...)
	cmd.Env = append(os.Environ(), "LC_ALL=C") // for decimal points
	out, err := outputOf(cmd)
	if err != nil {
		return 0, err
	}
	return t.figure(out)
}

// checkArrived returns an error unless the topic has exactly so many records.
func checkArrived(c peer.Cluster, t load.Topic, records int) error {
	total, err := load.CountRecords(c.Addrs(), t)
	if err == nil && total != int64(records) {
		return fmt.Errorf("%d of %d records arrived", total, records)
	}
	return err
}
