package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

const notMeasured = "-"

func (c cell) String() string {
	if c.Stuck {
		return "stuck"
	}
	return fmt.Sprint(c.downtime())
}

// worst returns the longest downtime among some cells of a run.
func (rs results) worst(k key, p placement, among ...column) string {
	var worst cell
	for _, c := range among {
		got, ok := rs.cell(k, p, c)
		if !ok {
			return notMeasured
		}
		if got.downtime() > worst.downtime() {
			worst = got
		}
	}
	return worst.String()
}

func row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func header(titles ...string) string {
	return row(titles...) + strings.Repeat("|---", len(titles)) + "|\n"
}

func titlesOf(columns []column) (titles []string) {
	for _, c := range columns {
		titles = append(titles, c.String())
	}
	return titles
}

// details has every cell of every run, and the findings.
func (rs results) details() string {
	var b strings.Builder
	b.WriteString("# Recovery\n\nSeconds without progress after a failure of node 3. `make bench-recovery` writes this file.\n")
	for runs := rs; len(runs) > 0; {
		n := slices.IndexFunc(runs, func(r run) bool { return r.Victim != runs[0].Victim || r.Failure != runs[0].Failure })
		if n < 0 {
			n = len(runs)
		}
		b.WriteString(runs[:n].oneFailure())
		runs = runs[n:]
	}
	fmt.Fprintf(&b, "\n## Findings\n\n")
	findings := rs.findings()
	for _, f := range findings {
		fmt.Fprintf(&b, "- %s\n", f)
	}
	switch {
	case len(findings) > 0:
	case slices.ContainsFunc(rs, func(r run) bool { return r.System == judged }):
		fmt.Fprintf(&b, "None in these runs.\n")
	default:
		fmt.Fprintf(&b, "No record was lost. No cell was judged, because no run is of the system %q.\n", judged)
	}
	return b.String()
}

// oneFailure compares runs that differ only in their system.
func (rs results) oneFailure() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n## %s, %s\n\n", rs[0].Failure, rs[0].Victim)
	b.WriteString(header(slices.Concat([]string{"node 3 is", "system"}, titlesOf(columns))...))
	for _, p := range placements {
		for _, r := range rs {
			cells := []string{fmt.Sprint(p.Role, " of ", p.Replicas), r.System}
			for _, c := range columns {
				cells = append(cells, rs.worst(r.key, p, c))
			}
			b.WriteString(row(cells...))
		}
	}
	b.WriteString("\n")
	for _, r := range rs {
		fmt.Fprintf(&b, "- %s (%s), %s: %.0f s, %d cores %d%% busy, %d of %d acknowledged records lost\n",
			r.System, r.Version, r.Date, r.Seconds, r.Cores, r.BusyPercent, r.Lost, r.Acknowledged)
	}
	return b.String()
}

// summary is the generated part of the manual's page. It has the clients at their defaults, and a standby victim.
func (rs results) summary() string {
	shown := slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return c.library == ideal || c.kind == idempotent })
	both := func(f failure, p placement, among ...column) string {
		return fmt.Sprintf("**%s** (%s)", rs.worst(key{judged, standby, f.name}, p, among...), rs.worst(key{kafka, standby, f.name}, p, among...))
	}
	var b strings.Builder
	for _, table := range []struct {
		title    string
		replicas int
	}{{"A leader fails, with three replicas", 3}, {"A leader fails, with two replicas", 2}} {
		fmt.Fprintf(&b, "\n## %s\n\n%s", table.title, header(slices.Concat([]string{"failure"}, titlesOf(shown))...))
		for _, f := range failures {
			cells := []string{f.title}
			for _, c := range shown {
				cells = append(cells, both(f, placement{leader, table.replicas}, c))
			}
			b.WriteString(row(cells...))
		}
	}
	fmt.Fprintf(&b, "\n## A follower fails\n\n%s", header("failure", "slowest client, three replicas", "slowest client, two replicas"))
	for _, f := range failures {
		b.WriteString(row(f.title, both(f, placement{follower, 3}, shown...), both(f, placement{follower, 2}, shown...)))
	}
	return b.String() + rs.footnote()
}

func (rs results) footnote() string {
	rs = slices.DeleteFunc(slices.Clone(rs), func(r run) bool { return r.Victim != standby || r.System != judged && r.System != kafka })
	if len(rs) == 0 {
		return ""
	}
	var acknowledged, lost int
	for _, r := range rs {
		acknowledged, lost = acknowledged+r.Acknowledged, lost+r.Lost
	}
	clients := rs[0].Clients
	return fmt.Sprintf("\nThese runs lost %d of %d acknowledged records. They ran on one machine with %d cores.\nThe clients are Java %s, librdkafka %s and franz-go %s.\n",
		lost, acknowledged, rs[0].Cores, clients[peer.Java], clients[peer.Librdkafka], strings.TrimPrefix(clients[franzGo], "v"))
}

// The generated part of the manual's page lies between these lines.
const (
	beginMark = "<!-- begin: written by make bench-recovery -->\n"
	endMark   = "\n<!-- end -->\n"
)

func (rs results) fillPage(page string) (string, error) {
	before, rest, hasBegin := strings.Cut(page, beginMark)
	_, after, hasEnd := strings.Cut(rest, endMark)
	if !hasBegin || !hasEnd {
		return "", fmt.Errorf("%s lacks %q or %q", manualPage, beginMark, endMark)
	}
	return before + beginMark + rs.summary() + endMark + after, nil
}

func (rs results) updatePage(path string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	filled, err := rs.fillPage(string(page))
	if err != nil {
		return err
	}
	return replaceFile(path, filled)
}
