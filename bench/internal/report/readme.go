package report

import (
	"errors"
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// These marks enclose the part of README.md that the bench writes.
const (
	readmeBegin = "<!-- bench:begin -->\n"
	readmeEnd   = "<!-- bench:end -->"
)

// highlights are the lines of the table in README.md, and the series that each one shows.
var highlights = []struct{ label, row, what, metric string }{
	{"produce in 16 KiB batches to 16 partitions, one in each request", "produce", "100 B in 16 KiB, 16 p, none", "throughput"},
	{"the same, all 16 in each request", "produce", "100 B in 16 KiB, 16 p, none, 16 a request", "throughput"},
	{"produce in 64 KiB batches", "produce", "100 B in 64 KiB, 16 p, none", "throughput"},
	{"produce in 1 KiB batches to 1,000 partitions, 50 in each request", "produce", "100 B in 1 KiB, 1000 p, none, 50 a request", "throughput"},
	{"fetch, 1 MiB a partition", "fetch", "warm, 1024 KiB a partition", "throughput"},
	{"p99 from producer to consumer at 1,000 records a second (lower is better)", "latency", "1000 msg/s of 100 B", "p99"},
	{"the same at 20,000 a second", "latency", "20000 msg/s of 100 B", "p99"},
}

// IntoReadme returns text with a new table between the marks. name is the path of the
// run's files without extension.
func IntoReadme(text, name string, run *Results) (string, error) {
	head, rest, ok := strings.Cut(text, readmeBegin)
	_, foot, ok2 := strings.Cut(rest, readmeEnd)
	if !ok || !ok2 {
		return "", errors.New("README.md has no marks for the benchmark")
	}
	return head + readmeBegin + run.summary(name) + readmeEnd + foot, nil
}

func (r *Results) summary(name string) string {
	var b strings.Builder
	b.WriteString("| load | Apache Kafka | `replicated` × Kafka | `strict` × Kafka |\n|---|---|---|---|\n")
	for _, h := range highlights {
		find := func(system string) *Series { return r.Find(h.row, h.what, h.metric, system) }
		kafka, figure := find(peer.Kafka), notMeasured
		if kafka != nil {
			figure = Figure(Median(kafka.Values)) + " " + kafka.Unit
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", h.label, figure, timesKafka(find(peer.Replicated), kafka), timesKafka(find(peer.Strict), kafka))
	}
	b.WriteString("\n")
	if strings.Contains(b.String(), "**") {
		b.WriteString("Kafka is faster where a figure is bold.\n")
	}
	cores, _, _ := strings.Cut(r.Box["CPU"], " ")
	fmt.Fprintf(&b, "These are medians of [one run](%s.md) on a machine with %s cores,\nat %s, beside a warm Kafka %s.\n"+
		"[Performance](docs/performance.md) has all figures, and what is slow. `make bench-quick` measures your machine.\n",
		name, cores, r.Versions["Tidemark"], strings.Fields(r.Versions["Apache Kafka"] + " ?")[0])
	return b.String()
}

const notMeasured = "not measured"

// timesKafka returns the median of the rounds' ratios, in bold if Kafka is better.
func timesKafka(ours, kafka *Series) string {
	s, ok := Ratio(ours, kafka)
	switch {
	case !ok:
		return notMeasured
	case ours.Less && s.Median > 1, !ours.Less && s.Median < 1:
		return "**" + Figure(s.Median) + "**"
	}
	return Figure(s.Median)
}
