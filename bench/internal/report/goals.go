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
	// or is another way to reach the same goal.
	or *goal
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

func (r *Results) lastingGoal(system string, ofKafka, ofDisk float64) goal {
	g := r.timesKafka("lasting rate", lastingRate, system, atLeast, ofKafka)
	g.or = &goal{label: "or times the disk", ours: g.ours, base: r.series(diskRate, peer.Disk), bound: atLeast, limit: ofDisk}
	return g
}

// plusTwo returns a + 2b for each round.
func plusTwo(a, b *Series) *Series {
	if a == nil || b == nil {
		return nil
	}
	sum := &Series{}
	for i := range min(len(a.Values), len(b.Values)) {
		sum.Values = append(sum.Values, a.Values[i]+2*b.Values[i])
	}
	return sum
}

// fixedGoal is a goal for the ratio to an amount.
func fixedGoal(label string, ours *Series, b bound, amount float64) goal {
	g := goal{label: label, ours: ours, bound: b, limit: 1}
	if ours != nil {
		g.base = &Series{Values: slices.Repeat([]float64{amount}, len(ours.Values))}
	}
	return g
}

func (r *Results) goals() []goal {
	if r.Volume {
		return r.volumeGoals()
	}
	both := []string{peer.Replicated, peer.Strict}
	all := []goal{
		r.timesKafka("lasting rate", lastingRate, peer.Strict, atLeast, 1.3),
		r.lastingGoal(peer.Replicated, 1.6, 0.9),
		r.timesKafka("rate of a growing topic", growingRate, peer.Replicated, atLeast, 1.3),
		r.timesKafka("the same promise", promiseRate, peer.Strict, atLeast, 10),
	}
	for _, s := range r.Series {
		if s.Row == "produce" && s.System == peer.Replicated {
			all = append(all, r.timesKafka("burst of "+s.Case, key{s.Row, s.Case, s.Metric}, s.System, atLeast, 1.3))
		}
	}
	for _, what := range []string{Undisturbed, Deleting, OldReader} {
		all = append(all, r.timesKafka("p99 at half of Kafka's lasting rate, "+what, key{"tail", what, "p99"}, peer.Strict, atMost, 1))
	}
	for _, rate := range []int{1000, 20_000} {
		what := "p99 of three nodes with distance, " + AtRate(rate)
		all = append(all,
			r.timesKafka(what, distant(rate, "p99"), peer.Replicated, atMost, 0.7),
			r.timesKafka(what, distant(rate, "p99"), peer.Strict, atMost, 1),
		)
	}
	for _, system := range both {
		all = append(all, goal{
			label: "longest wait of a producer while retention deletes, " + shortName(system) + ", times that without",
			ours:  r.series(key{"tail", Deleting, LongestWait}, system), base: r.series(key{"tail", Undisturbed, LongestWait}, system),
			bound: atMost, limit: 3,
		})
	}
	all = append(all,
		r.timesKafka("p99 of "+OneAtATime, serialLatency, peer.Replicated, atMost, 0.77), // 1.3 times as fast
		r.timesKafka("p99 with "+ManyActive, manyLatency, peer.Replicated, atMost, 1),
		goal{
			label: "the same, `strict`, times Kafka's plus two fsyncs", ours: r.series(manyLatency, peer.Strict),
			base: plusTwo(r.series(manyLatency, peer.Kafka), r.series(fsyncTime, peer.Disk)), bound: atMost, limit: 1,
		},
		r.timesKafka("p99 at 20,000 records a second", fastLatency, peer.Strict, atMost, 1),
		fixedGoal("memory of an idle node, times 32 MiB", r.series(idleMemory, peer.Strict), atMost, 32),
		fixedGoal("CPU of an idle node with 30,000 partitions, times 2 % of a core", r.series(idleCPU, peer.Strict), below, 2),
	)
	return slices.Concat(r.productionGoals(), all, r.leads())
}

// productionGoals are those of each library and codec.
func (r *Results) productionGoals() (all []goal) {
	for _, library := range []string{peer.Librdkafka, peer.Java} {
		for _, codec := range []string{"lz4", "zstd"} {
			small, large := ProductionCase(library, codec, 16), ProductionCase(library, codec, 256)
			all = append(all, r.productionGoalsOf(peer.Replicated, small, large, 0.33, 0.5)...)
			all = append(all, r.productionGoalsOf(peer.Strict, small, large, 0.45, 0.8)...)
		}
	}
	return all
}

func (r *Results) productionGoalsOf(system, small, large string, cpuLimit, p99Limit float64) []goal {
	largeCPU := key{Production, large, ProductionCPU}
	return []goal{
		r.timesKafka("CPU in production, "+small, key{Production, small, ProductionCPU}, system, atMost, cpuLimit),
		{
			label: fmt.Sprintf("CPU in production, %s, %s, times the floor", large, shortName(system)),
			ours:  r.series(largeCPU, system), base: r.series(largeCPU, peer.Floor), bound: atMost, limit: 1.5,
		},
		r.timesKafka("p99 in production, "+small, key{Production, small, "p99"}, system, atMost, p99Limit),
		r.timesKafka("p99 in production, "+large, key{Production, large, "p99"}, system, atMost, p99Limit),
	}
}

// leads are the figures in which Tidemark is to stay ahead.
func (r *Results) leads() []goal {
	return []goal{
		r.timesKafka("start in an empty directory", firstStart, peer.Strict, atMost, 1),
		r.timesKafka("burst of "+smallBurst.what, smallBurst, peer.Strict, atLeast, 1),
		r.timesKafka("fetch", fetchRate, peer.Replicated, atLeast, 1),
		r.timesKafka("fetch", fetchRate, peer.Strict, atLeast, 1),
		r.timesKafka("p99 at 1,000 records a second", slowLatency, peer.Replicated, atMost, 1),
		r.timesKafka("p99 at 20,000 records a second", fastLatency, peer.Replicated, atMost, 1),
		r.timesKafka("accepts of a share group", queueRate, peer.Strict, atLeast, 1),
		r.timesKafka("burst with three replicas", clusterRate, peer.Replicated, atLeast, 1),
		r.timesKafka("burst with three replicas", clusterRate, peer.Strict, atLeast, 1),
	}
}

func (r *Results) markdownGoals(b *strings.Builder) {
	b.WriteString("\n## Goals\n\n| goal | limit | figure | held |\n|---|---|---|---|\n")
	for _, g := range r.goals() {
		if g.or == nil {
			r.writeGoal(b, g, false)
			continue
		}
		_, first, _ := r.judge(g)
		_, second, _ := r.judge(*g.or)
		r.writeGoal(b, g, second)
		r.writeGoal(b, *g.or, first)
	}
}

func (r *Results) writeGoal(b *strings.Builder, g goal, heldOtherwise bool) {
	ratio, held, measured := r.judge(g)
	figure := Figure(ratio)
	verdict := "**no**"
	switch {
	case !measured:
		figure = ""
		verdict = "not measured"
	case held:
		verdict = "yes"
	case heldOtherwise:
		verdict = "the other way"
	}
	fmt.Fprintf(b, "| %s | %s %g | %s | %s |\n", g.label, g.bound, g.limit, figure, verdict)
}
