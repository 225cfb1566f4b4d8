package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// goal is a limit for the ratio of two series. bench/README.md lists the goals.
type goal struct {
	label      string
	ours, base *Series
	bound      bound
	limit      float64
}

type bound string

const (
	atLeast bound = "at least"
	atMost  bound = "at most"
	below   bound = "below"
)

// judge returns the ratio of a goal, and whether it keeps the limit.
func (r *Results) judge(g goal) (ratio float64, held, measured bool) {
	s, measured := r.Ratio(g.ours, g.base)
	switch g.bound {
	case atLeast:
		held = s.Median >= g.limit
	case atMost:
		held = s.Median <= g.limit
	case below:
		held = s.Median < g.limit
	}
	return s.Median, held && measured, measured
}

func shortName(system string) string { return "`" + strings.TrimPrefix(system, "Tidemark ") + "`" }

// timesKafka is a goal for the ratio of a system to Apache Kafka.
func (r *Results) timesKafka(what string, k key, system string, b bound, limit float64) goal {
	label := fmt.Sprintf("%s, %s, times Kafka", what, shortName(system))
	return goal{label: label, ours: r.series(k, system), base: r.series(k, peer.Kafka), bound: b, limit: limit}
}

// fixedGoal is a goal for the figure itself.
func fixedGoal(label string, ours *Series, b bound, limit float64) goal {
	g := goal{label: label, ours: ours, bound: b, limit: limit}
	if ours != nil {
		g.base = &Series{Values: slices.Repeat([]float64{1}, len(ours.Values))}
	}
	return g
}

func (r *Results) goals() []goal {
	if r.Volume {
		return r.volumeGoals()
	}
	evenCPU := key{EvenFlow, EvenLoad, ProductionCPU}
	return slices.Concat(r.toolsGoals(), []goal{
		r.timesKafka("compaction", compactionRate, peer.Strict, atLeast, 1.5),
		r.timesKafka("p99 "+Deleting, key{"tail", Deleting, "p99"}, peer.Replicated, atMost, 1),
		r.timesKafka("CPU at an even "+EvenLoad, evenCPU, peer.Replicated, atMost, 0.45),
		r.timesKafka("CPU at an even "+EvenLoad, evenCPU, peer.Strict, atMost, 0.6),
		fixedGoal("memory of an idle node, MiB", r.series(idleMemory, peer.Strict), atMost, 32),
	}, r.leads())
}

// leads are the figures in which Tidemark is to stay ahead.
func (r *Results) leads() (all []goal) {
	for _, system := range []string{peer.Replicated, peer.Strict} {
		for _, q := range slices.Concat(productionQuotes(ProductionCPU), productionQuotes("p99")) {
			all = append(all, r.timesKafka(q.metric+" in production, "+q.what, q.key, system, atMost, 1))
		}
		for _, what := range []string{LargeToOne, LargeToSix} {
			zones := key{ToolsZones, what, Produced}
			all = append(all,
				r.timesKafka("three zones, "+what, zones, system, atLeast, 1),
				r.timesKafka("three zones, "+what+BrokerCPU, zones.cost(BrokerCPU), system, atMost, 1),
				r.timesKafka("one node, "+what+BrokerCPU, key{Tools, what, Produced}.cost(BrokerCPU), system, atMost, 1),
			)
		}
		for _, rate := range []int{1000, 20_000} {
			all = append(all, r.timesKafka("p99 of three nodes with distance, "+AtRate(rate), distant(rate, "p99"), system, atMost, 1))
		}
		all = append(all,
			r.timesKafka("sustained throughput", lastingRate, system, atLeast, 1),
			r.timesKafka("throughput of a growing topic", growingRate, system, atLeast, 1),
			r.timesKafka("p99 with "+ManyActive, manyLatency, system, atMost, 1),
		)
	}
	for _, s := range r.Series {
		if s.Row == "produce" && s.System == peer.Replicated {
			all = append(all, r.timesKafka("burst of "+s.Case, key{s.Row, s.Case, s.Metric}, s.System, atLeast, 1))
		}
	}
	return append(all,
		r.timesKafka("throughput at equal durability", promiseRate, peer.Strict, atLeast, 1),
		r.timesKafka("start in an empty directory", firstStart, peer.Strict, atMost, 1),
		r.timesKafka("burst of "+smallBurst.what, smallBurst, peer.Strict, atLeast, 1),
		r.timesKafka("fetch", fetchRate, peer.Replicated, atLeast, 1),
		r.timesKafka("fetch", fetchRate, peer.Strict, atLeast, 1),
		r.timesKafka("p99 at 1,000 records a second", slowLatency, peer.Replicated, atMost, 1),
		r.timesKafka("p99 at 20,000 records a second", fastLatency, peer.Replicated, atMost, 1),
		r.timesKafka("accepts of a share group", queueRate, peer.Strict, atLeast, 1),
		r.timesKafka("burst with three replicas", clusterRate, peer.Replicated, atLeast, 1),
		r.timesKafka("burst with three replicas", clusterRate, peer.Strict, atLeast, 1),
	)
}

// markdownGoals lists the goals of which the run has a figure on either side.
func (r *Results) markdownGoals(b *strings.Builder) {
	goals := slices.DeleteFunc(r.goals(), func(g goal) bool { return g.ours == nil && g.base == nil })
	if len(goals) > 0 {
		b.WriteString("\n## Goals\n\n| goal | limit | figure | met |\n|---|---|---|---|\n")
	}
	for _, g := range goals {
		r.writeGoal(b, g)
	}
}

func (r *Results) writeGoal(b *strings.Builder, g goal) {
	ratio, held, measured := r.judge(g)
	figure := Figure(ratio)
	verdict := "**no**"
	switch {
	case !measured:
		figure = ""
		verdict = "not measured"
	case held:
		verdict = "yes"
	}
	fmt.Fprintf(b, "| %s | %s %g | %s | %s |\n", g.label, g.bound, g.limit, figure, verdict)
}
