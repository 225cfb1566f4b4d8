package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// columns are the systems in the main table, in order. Rows with other systems (rabbitmq, the
// ceilings) name them in the same columns.
var columns = []string{peer.Replicated, peer.Strict, peer.Kafka}

// Markdown returns the table, and everything needed to understand it.
func (r *Results) Markdown() string {
	var b strings.Builder
	kind := "published run"
	if r.Quick {
		kind = "quick run"
	}
	if r.Volume {
		kind = "on models of cloud volumes"
	}
	fmt.Fprintf(&b, "# Side by side, %s, %s\n\n", r.Date.Format("2006-01-02 15:04"), kind)
	for _, k := range slices.Sorted(maps.Keys(r.Box)) {
		fmt.Fprintf(&b, "- %s: %s\n", k, r.Box[k])
	}
	for _, k := range slices.Sorted(maps.Keys(r.Versions)) {
		fmt.Fprintf(&b, "- %s: %s\n", k, r.Versions[k])
	}
	for _, k := range slices.Sorted(maps.Keys(r.Settings)) {
		if len(r.Settings[k]) > 0 {
			fmt.Fprintf(&b, "- %s runs with its defaults and %s\n", k, strings.Join(r.Settings[k], ", "))
		}
	}
	for _, k := range slices.Sorted(maps.Keys(r.Absent)) {
		fmt.Fprintf(&b, "- %s was not measured: %s\n", k, r.Absent[k])
	}
	for _, f := range r.Failed {
		fmt.Fprintf(&b, "- failed: %s\n", f)
	}
	b.WriteString("\nMedians of n rounds, measured in turn. " + ratioRule + " In brackets are the smallest and the largest ratio of a round. ")
	b.WriteString("× Kafka is Tidemark's figure divided by Apache Kafka's. For the ceiling see `bench/README.md`.\n")
	for _, row := range r.rows() {
		r.markdownRow(&b, row)
	}
	r.markdownGoals(&b)
	return b.String()
}

const ratioRule = "A ratio is Tidemark's median divided by Kafka's."

func (r *Results) rows() []string {
	var out []string
	for _, s := range r.Series {
		if !slices.Contains(out, s.Row) {
			out = append(out, s.Row)
		}
	}
	return out
}

// line selects the figure for one line of the table.
type line struct{ what, metric, unit string }

func (r *Results) markdownRow(b *strings.Builder, row string) {
	fmt.Fprintf(b, "\n## %s\n\n", rows[row].title)
	var lines []line
	var others []string // systems besides the three in columns
	for _, s := range r.Series {
		if s.Row != row {
			continue
		}
		if l := (line{s.Case, s.Metric, s.Unit}); !slices.Contains(lines, l) {
			lines = append(lines, l)
		}
		if !slices.Contains(columns, s.System) && !slices.Contains(others, s.System) {
			others = append(others, s.System)
		}
	}
	systems := append(slices.Clone(columns), others...)
	against := measuringSticks(others)
	fmt.Fprintf(b, "| | %s | replicated × Kafka | strict × Kafka |", strings.Join(systems, " | "))
	for _, pair := range against {
		fmt.Fprintf(b, " %s × %s |", strings.TrimPrefix(pair[0], "Tidemark "), pair[1])
	}
	b.WriteString(" n |\n" + strings.Repeat("|---", len(systems)+4+len(against)) + "|\n")
	for _, l := range lines {
		get := func(system string) *Series { return r.Find(row, l.what, l.metric, system) }
		fmt.Fprintf(b, "| %s: %s |", l.what, strings.TrimSuffix(l.metric+", "+l.unit, ", "))
		n := 0
		for _, name := range systems {
			s := get(name)
			if s == nil {
				b.WriteString(" |")
				continue
			}
			n = max(n, len(s.Values))
			if s.varies() {
				fmt.Fprintf(b, " %s |", s.extremes(Figure))
				continue
			}
			fmt.Fprintf(b, " %s |", Figure(Median(s.Values)))
		}
		fmt.Fprintf(b, " %s | %s |", r.ratioCell(get(peer.Replicated), get(peer.Kafka)), r.ratioCell(get(peer.Strict), get(peer.Kafka)))
		for _, pair := range against {
			fmt.Fprintf(b, " %s |", r.ratioCell(get(pair[0]), get(pair[1])))
		}
		fmt.Fprintf(b, " %d |\n", n)
	}
}

// measuringSticks returns the columns of ratios to systems besides Kafka: ours, and the other one.
func measuringSticks(systems []string) (pairs [][2]string) {
	for _, s := range systems {
		switch s {
		case peer.Ceiling, peer.Open, peer.FloorInMemory:
			pairs = append(pairs, [2]string{peer.Replicated, s})
		case peer.Other, peer.Floor, peer.Volume:
			pairs = append(pairs, [2]string{peer.Replicated, s}, [2]string{peer.Strict, s})
		}
	}
	return pairs
}

func (r *Results) ratioCell(a, b *Series) string {
	s, ok := r.Ratio(a, b)
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s (%s–%s)", Figure(s.Median), Figure(s.Min), Figure(s.Max))
}
