package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// Page is a page with figures of the published run. Each of its parts stands between a line
// "<!-- bench:NAME -->" and a line "<!-- bench:end -->".
type Page struct {
	Path  string // from the root of the repository
	parts []part
}

// part is a table, a text, or a table and then a text.
type part struct {
	name  string
	table *table
	// run is the name of the results that fill the part. Empty means briefRun.
	run string
	// text gets the link to the run's own page.
	text func(r *Results, link string) string
}

const (
	endMark  = "<!-- bench:end -->"
	briefRun = "published"
)

// publishedRuns are the names of the results that the pages quote. Each is measured and published on its own.
var publishedRuns = []string{briefRun, "volume", Tools, Features, Rabbit, Compaction}

// Fill returns the text of the page with the figures of a run, whose own page is runPage. A line of which the run has
// no figure is left out, and its label is in missing.
func (p Page) Fill(text, runPage string, r *Results) (filled string, missing []string, err error) {
	run := strings.TrimSuffix(filepath.Base(runPage), ".md")
	if !slices.Contains(publishedRuns, run) {
		return "", nil, fmt.Errorf("no page quotes a run named %q; use -name with one of %s", run, strings.Join(publishedRuns, ", "))
	}
	link, err := filepath.Rel(filepath.Dir(p.Path), runPage)
	if err != nil {
		return "", nil, err
	}
	for _, part := range p.parts {
		if cmp.Or(part.run, briefRun) != run {
			continue
		}
		mark := "<!-- bench:" + part.name + " -->\n"
		head, rest, begins := strings.Cut(text, mark)
		old, foot, ends := strings.Cut(rest, endMark)
		if !begins || !ends || strings.Contains(old, "<!-- bench:") {
			return "", nil, fmt.Errorf("%s needs the lines %s and %s", p.Path, strings.TrimSpace(mark), endMark)
		}
		var pieces []string
		if part.table != nil {
			lines, absent := part.table.write(r)
			pieces = append(pieces, lines)
			missing = append(missing, absent...)
		}
		if part.text != nil && len(r.Series) > 0 {
			pieces = append(pieces, part.text(r, link))
		}
		pieces = slices.DeleteFunc(pieces, func(piece string) bool { return piece == "" })
		text = head + mark + strings.Join(pieces, "\n") + endMark + foot
	}
	return text, missing, nil
}

// table has a column for each system. Apache Kafka is the first if it has one.
type table struct {
	head    string
	systems []string
	// unmarked leaves out the mark of a figure with few rounds.
	unmarked bool
	quotes   []quote
}

// quote is a line of a table.
type quote struct {
	label string
	key
	// perCore converts CPU seconds per GB to MB/s per core.
	perCore bool
}

func (t *table) write(r *Results) (text string, missing []string) {
	for _, q := range t.quotes {
		var cells []string
		for _, system := range t.systems {
			cells = append(cells, t.cell(r, q, system))
		}
		if strings.Join(cells, "") == "" {
			missing = append(missing, q.label)
			continue
		}
		text += "| " + q.label + " | " + strings.Join(cells, " | ") + " |\n"
	}
	if text == "" {
		return "No figures are published for this table yet.\n", missing
	}
	return t.head + "\n" + strings.Repeat("|---", len(t.systems)+1) + "|\n" + text, missing
}

func isTidemark(system string) bool { return system == peer.Strict || system == peer.Replicated }

// cell returns one figure, or nothing. Tidemark's is bold if a peer in the table is better.
func (t *table) cell(r *Results, q quote, system string) string {
	s := r.series(q.key, system)
	if s == nil {
		return ""
	}
	if s.varies() {
		return s.extremes(grouped)
	}
	figure := q.value(s)
	isBetter := func(other string) bool {
		o := r.series(q.key, other)
		if isTidemark(other) || o == nil || o.varies() {
			return false
		}
		return s.Less && q.value(o) < figure || !s.Less && q.value(o) > figure
	}
	mark := fewRounds(s)
	if t.unmarked {
		mark = ""
	}
	if isTidemark(system) && slices.ContainsFunc(t.systems, isBetter) {
		return "**" + grouped(figure) + "**" + mark
	}
	return grouped(figure) + mark
}

// fewRounds returns the mark of a figure with fewer than LeastRounds, or nothing.
func fewRounds(s *Series) string {
	if len(s.Values) >= LeastRounds {
		return ""
	}
	return fmt.Sprintf(" (%d of %d rounds)", len(s.Values), LeastRounds)
}

func (q quote) value(s *Series) float64 {
	if q.perCore {
		return 1000 / Median(s.Values)
	}
	return Median(s.Values)
}

// grouped is Figure with commas between the thousands.
func grouped(v float64) string {
	text := Figure(v)
	if strings.Contains(text, ".") {
		return text
	}
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// QuotedRows returns the rows of the brief run of which a page has a figure.
func QuotedRows() []string {
	var all []string
	for _, p := range Pages {
		for _, part := range p.parts {
			if part.table == nil || part.run != "" {
				continue
			}
			for _, q := range part.table.quotes {
				all = append(all, q.row)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
