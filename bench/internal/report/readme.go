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
	{"produce in 64 KiB batches, MB/s", "produce", "100 B in 64 KiB, 16 p, none", "throughput"},
	{"CPU of the broker for it, s/GB", "cpu", "produce 100 B in 64 KiB, 16 p, none", "CPU"},
	{"end to end at 20,000 messages/s, p99.9, ms", "latency", "20000 msg/s of 100 B", "p99.9"},
	{"idle memory, MiB", "memory", "idle, no topic", "memory"},
	{"start to first acknowledged record, s", "start", "exec to first ack, clean stop", "time"},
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
	b.WriteString("| | Tidemark `replicated` | Tidemark `strict` | Apache Kafka |\n|---|---|---|---|\n")
	for _, h := range highlights {
		find := func(system string) *Series { return r.Find(h.row, h.what, h.metric, system) }
		if replicated := find(peer.Replicated); replicated != nil {
			fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", h.label, median(replicated), median(find(peer.Strict)), median(find(peer.Kafka)))
		}
	}
	fmt.Fprintf(&b, "\nMedians, measured in turn on one machine (%s) on %s, beside Apache Kafka %s. [All results](%s.md), and\n"+
		"[what is slow and why](docs/performance.md). `make bench-quick` measures your machine in eight minutes.\n",
		r.Box["CPU"], r.Date.Format("2006-01-02"), strings.Fields(r.Versions["Apache Kafka"] + " ?")[0], name)
	return b.String()
}

func median(s *Series) string {
	if s == nil {
		return "not measured"
	}
	return Figure(Median(s.Values))
}
