package lines

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// show prints a reading as text. Only partitions that need attention have their own row,
// unless whole is true.
func show(a *app.App, all reading, whole bool) {
	var silent []string // the groups that do not report what is done
	gap := false
	shown := byUrgency(all.Groups)
	if !whole {
		shown = slices.DeleteFunc(shown, func(v survey.View) bool { return v.Forbidden() })
	}
	for i, v := range shown {
		var text bytes.Buffer
		showView(&app.App{Out: &text}, v, whole)
		long := bytes.Count(text.Bytes(), []byte("\n")) > 1
		if i > 0 && (gap || long) {
			a.Printf("\n")
		}
		gap = long
		a.PrintLines(text.String())
		if slices.ContainsFunc(v.Lines, func(l line.Line) bool { return l.NotReported != "" && !l.Effect.Present() && l.Queue == nil }) {
			silent = append(silent, v.Group)
		}
	}
	if len(silent) > 0 && !slices.ContainsFunc(all.Groups, hasSource) {
		a.Printf("\n%s\n", notReported(silent, len(shown)))
	}
	if all.unlisted {
		a.Printf("\n%s\n", all.Missing)
	} else if len(all.Groups) == 0 && all.Missing == "" {
		a.Note("no group has committed an offset")
	}
}

// hasSource reports whether a source of effects has told something about a group.
func hasSource(v survey.View) bool {
	return slices.ContainsFunc(v.Lines, func(l line.Line) bool { return l.EffectSource == "effects" })
}

// byUrgency returns the groups with the worst first.
func byUrgency(groups []survey.View) []survey.View {
	var levels [line.Bad + 1][]survey.View
	for _, v := range groups {
		level := v.Summary().Level
		levels[line.Bad-level] = append(levels[line.Bad-level], v)
	}
	return slices.Concat(levels[:]...)
}

// notReported tells how to get what a consumer does not report. It names a silent group unless all that are shown are
// silent, because it would otherwise contradict a group that does report.
func notReported(silent []string, shown int) string {
	who := ""
	if len(silent) < shown {
		who = " for " + silent[0]
		if len(silent) > 1 {
			who += " and " + words.Of(len(silent)-1, "more group")
		}
	}
	return "What is done is not reported" + who + ". See --effects, or docs/operations/lines.md."
}

func showView(a *app.App, v survey.View, whole bool) {
	if v.Error != "" {
		a.Printf("%s: not read: %s\n", v.Group, v.Error)
		return
	}
	a.Printf("%s: %s (%s)\n", v.Group, v.Summary(), state(v))
	lines := slices.Clone(v.Lines)
	line.Sort(lines)
	quiet := slices.IndexFunc(lines, func(l line.Line) bool { return v.NoAlert || l.Summary().Level < line.Warning })
	if whole || quiet < 0 {
		quiet = len(lines)
	}
	if v.IsQueue() {
		showQueues(a, lines[:quiet])
	} else {
		showLines(a, lines[:quiet])
	}
	if rest := lines[quiet:]; len(rest) > 0 && quiet > 0 {
		a.Printf("  %s: %s\n", words.Of(len(rest), "more partition"), line.Summarize(rest))
	}
	for _, topic := range leftTopics(v.Lines) {
		a.Printf("  no member reads %s any more\n", topic)
	}
	for _, p := range problems(v.Lines) {
		a.Printf("  not seen: %s\n", p)
	}
}

func state(v survey.View) string {
	n, known := v.Members.Get()
	switch {
	case known && v.IsQueue():
		return "share group, " + words.Of(n, "worker")
	case known && v.State != "":
		return v.State + ", " + words.Of(n, "member")
	case known:
		return words.Of(n, "member") // offsets of a consumer that is in no group
	}
	return cmp.Or(v.State, "state not known")
}

// showLines prints a table. It has columns for what is read and done only if a consumer
// reports them.
func showLines(a *app.App, lines []line.Line) {
	if len(lines) == 0 {
		return
	}
	columns := []struct {
		title string
		value func(l *line.Line) string
		need  func(l *line.Line) bool
	}{
		{"  PARTITION", func(l *line.Line) string { return fmt.Sprintf("  %s/%d", l.Topic, l.Partition) }, nil},
		{">START", func(l *line.Line) string { return read(l.LogStart) }, func(l *line.Line) bool { return l.Verdict.Has(line.Expired) }},
		{">COMMITTED", committed, nil},
		{">DONE", func(l *line.Line) string { return reported(l.Effect) }, func(l *line.Line) bool { return l.Effect.Present() }},
		{">READ", func(l *line.Line) string { return reported(l.Position) }, func(l *line.Line) bool { return l.Position.Present() && !l.Stopped() }},
		{">END", func(l *line.Line) string { return read(l.HighWatermark) }, nil},
		{">QUARANTINED", func(l *line.Line) string { return reported(l.Quarantined) }, func(l *line.Line) bool { n, _ := l.Quarantined.Get(); return n > 0 }},
		{">IN-QUARANTINE", inQuarantine, func(l *line.Line) bool { return l.Ledger != nil && l.Ledger.InQuarantine > 0 }},
		{"VERDICT", func(l *line.Line) string { return l.Summary().String() }, nil},
	}
	var titles []string
	for i := len(columns) - 1; i >= 0; i-- {
		need := columns[i].need
		if need != nil && !slices.ContainsFunc(lines, func(l line.Line) bool { return need(&l) }) {
			columns = slices.Delete(columns, i, i+1)
		}
	}
	for _, c := range columns {
		titles = append(titles, c.title)
	}
	t := app.NewTable(titles...)
	for i := range lines {
		row := make([]any, len(columns))
		for j, c := range columns {
			row[j] = c.value(&lines[i])
		}
		t.Row(row...)
	}
	a.Print(t)
	if slices.Contains(titles, ">QUARANTINED") {
		a.Printf("  QUARANTINED counts since the last assignment, redriven records too; \"tidemark quarantine list\" has what waits\n")
	}
}

// read returns an offset that a broker tells.
func read(o boundary.Offset) string {
	if !o.Present() {
		return "not read"
	}
	return o.String()
}

// reported returns an offset that only the consumer knows.
func reported(o boundary.Offset) string {
	if !o.Present() {
		return "not reported"
	}
	return o.String()
}

func inQuarantine(l *line.Line) string {
	if l.Ledger == nil {
		return "not reported"
	}
	return words.Count(l.Ledger.InQuarantine)
}

func committed(l *line.Line) string {
	if l.NoCommit {
		return "none"
	}
	return read(l.Committed)
}

// leftTopics returns the topics that the group has committed and does not read any more.
func leftTopics(lines []line.Line) []string {
	var out []string
	for _, l := range lines {
		if l.Left && !slices.Contains(out, l.Topic) {
			out = append(out, l.Topic)
		}
	}
	return out
}

// maxProblems bounds the problems below a table. "tidemark why" shows all of them for one
// partition.
const maxProblems = 5

// problems returns the values that could not be read, each once.
func problems(lines []line.Line) []string {
	var out []string
	for _, l := range lines {
		for _, p := range l.Problems {
			if !slices.Contains(out, p) && len(out) < maxProblems {
				out = append(out, strings.TrimSpace(p))
			}
		}
	}
	return out
}
