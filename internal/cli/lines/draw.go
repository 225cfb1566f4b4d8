package lines

import (
	"fmt"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// style is how a piece of text looks. screen.go knows the colours.
type style int

const (
	plain style = iota
	bold
	dim
	good
	note
	warning
	bad
	committedPart // the parts of a bar
	donePart
	readPart
	unreadPart
	openPart
	finishedPart // those of a queue
	heldPart
	retryPart
	waitPart
	unfinishedPart
)

// piece is text at a place of a row. Later pieces cover earlier ones.
type piece struct {
	x     int
	text  string
	style style
}

// row is one row of the screen.
type row struct {
	pieces   []piece
	selected bool
}

func (r *row) add(x int, text string, s style) { r.pieces = append(r.pieces, piece{x, text, s}) }

// parts are the kinds of offsets in a bar, from the log start to the log end. They differ
// in their character too, for those who see no colours.
var parts = []struct {
	style style
	char  string
	name  string
}{
	{committedPart, "━", "committed"}, {donePart, "█", "done"}, {readPart, "▓", "read"}, {openPart, "▒", "not committed"}, {unreadPart, "░", "not read"},
	{finishedPart, "━", "finished"}, {heldPart, "▓", "held"}, {retryPart, "█", "retrying"}, {unfinishedPart, "▒", "unfinished"}, {waitPart, "░", "waiting"},
}

// queueParts is the index of the first part of a queue's bar.
const queueParts = 5

// view returns the rows of the screen.
func (m *model) view() []row {
	rows := make([]row, 0, m.height)
	rows = append(rows, m.title(), row{})
	if m.why != nil {
		rows = append(rows, m.whyRows()...)
	} else {
		rows = append(rows, m.table()...)
	}
	for len(rows) < m.height-2 {
		rows = append(rows, row{})
	}
	rows = append(rows[:max(0, m.height-2)], row{}, m.keys())
	for _, r := range rows {
		for i := range r.pieces {
			p := &r.pieces[i]
			p.x = max(0, p.x)
			p.text = clip(words.Name(p.text), m.width-p.x)
		}
	}
	return rows
}

func (m *model) title() row {
	var r row
	r.add(1, "tidemark lines", bold)
	text, s := m.cluster, dim
	switch {
	case m.problem != "" && m.readAt.IsZero():
		text, s = m.problem, bad
	case m.problem != "":
		text, s = "not read for "+words.Time(m.now.Sub(m.readAt))+": "+m.problem, bad
	case m.all.unlisted:
		text, s = m.all.Missing, warning
	case m.all.forbidden() != "":
		text = m.all.forbidden()
	case m.of > 1 && m.n < m.of && m.readAt.IsZero():
		text = fmt.Sprintf("%s, %s of %s groups read", m.cluster, words.Count(m.n), words.Count(m.of))
	}
	right := m.order.String()
	if !m.readAt.IsZero() {
		right = m.readAt.Format(time.TimeOnly) + "  " + right
	}
	r.add(17, clip(text, m.width-17-len(right)-2), s)
	r.add(m.width-len(right)-1, right, dim)
	return r
}

func (m *model) keys() row {
	var r row
	text := "↑↓ select  ⏎ why  / filter  s sort  f unfold  q quit"
	switch {
	case m.typing:
		r.add(1, "filter: "+m.filter+"▏", plain)
		return r
	case m.why != nil:
		text = "↑↓ scroll  esc back"
	case m.filter != "":
		text = "filter: " + m.filter + "  esc clear  ⏎ why  q quit"
	case m.unfolded:
		text = strings.Replace(text, "unfold", "fold", 1)
	}
	r.add(1, clip(text, m.width-2), dim)
	return r
}

func (m *model) table() []row {
	entries := m.entries
	switch {
	case m.waits:
		return message("waiting for group " + m.group + ": it has no offsets and no members yet")
	case m.readAt.IsZero():
		return message("reading ...")
	case len(m.all.Groups) == 0 && m.all.Missing != "":
		return message("no group was seen")
	case len(m.all.Groups) == 0:
		return message("no group has committed an offset")
	case len(entries) == 0:
		return message("nothing matches the filter")
	}
	var rows []row
	bar, where := m.columns()
	for i := m.top; i < min(len(entries), m.top+m.rows()); i++ {
		r := m.entry(&entries[i], bar, where)
		r.selected = i == m.cursor
		rows = append(rows, r)
	}
	return append(rows, m.legend(entries[m.top:min(len(entries), m.top+m.rows())]))
}

func message(text string) []row {
	var r row
	r.add(3, text, plain)
	return []row{{}, r}
}

// entry draws one row of the table: the verdict, the partition and its bar.
func (m *model) entry(e *entry, bar, where int) row {
	var r row
	verdict := m.width - bar - where - 6
	switch {
	case e.title != nil:
		v := e.title.view
		group := clip(words.Name(v.Group), m.width/2)
		after := len([]rune(group)) + 3
		r.add(1, group, bold)
		r.add(after, fit(e.title.sum, m.width-after-1), styleOf(e.title.sum.Level))
	case e.item != nil:
		r.add(1, "●", styleOf(e.item.sum.Level))
		r.add(3, fit(e.item.sum, verdict), plain)
		r.add(4+verdict, clip(name(e.item.line), where), plain)
		r.pieces = append(r.pieces, drawBar(e.item.line, m.width-bar-1, bar, e.scale)...)
	case len(e.groups) > 0:
		r.add(1, words.Of(len(e.groups), "group")+" up to date: "+words.Name(strings.Join(e.groups, ", ")), good)
	default:
		r.add(3, fmt.Sprintf("%s: %s", words.Of(e.count, "more partition"), e.folded), dim)
	}
	return r
}

// columns returns the widths of the bar and of the names of the partitions.
func (m *model) columns() (bar, where int) {
	for _, e := range m.entries[m.top:min(len(m.entries), m.top+m.rows())] {
		if e.item != nil {
			where = max(where, len(name(e.item.line)))
		}
	}
	return max(8, min(40, m.width/5)), max(8, min(where, m.width/5))
}

// drawBar draws the offsets from the committed one to the log end, as in the README. All
// bars of a group have the same scale, so that the longest belongs to the partition with
// the most records that wait.
func drawBar(l *line.Line, x, width int, scale int64) []piece {
	if !l.Uncommitted.Present() {
		return []piece{{x, clip("not read", width), dim}}
	}
	cells := func(gap boundary.Offset) int {
		n, _ := gap.Get()
		if n <= 0 || scale <= 0 {
			return 0
		}
		return max(1, int(float64(n)/float64(scale)*float64(width-2)))
	}
	sizes, kinds := make([]int, queueParts), parts
	if l.Queue != nil {
		kinds = parts[queueParts:]
	}
	switch {
	case l.Queue != nil && l.Queue.Begun():
		r := l.Queue.Report
		sizes[1], sizes[2], sizes[4] = cells(boundary.At(r.Held+r.Letters+r.Storing)), cells(boundary.At(r.Retrying)), cells(l.Unread)
	case l.Effect.Present() && l.Position.Present():
		sizes[1], sizes[2], sizes[4] = cells(l.CommitBehind), cells(l.EffectBehind), cells(l.Unread)
	case l.Position.Present():
		n, _ := l.Position.Minus(l.Committed.Or(l.LogStart))
		sizes[2], sizes[4] = cells(boundary.At(n)), cells(l.Unread)
	default:
		sizes[3] = cells(l.Waiting())
	}
	left := width
	for i := len(sizes) - 1; i > 0; i-- {
		sizes[i] = min(sizes[i], left)
		left -= sizes[i]
	}
	sizes[0] = left
	var out []piece
	for i, n := range sizes {
		if n > 0 {
			out = append(out, piece{x, strings.Repeat(kinds[i].char, n), kinds[i].style})
		}
		x += n
	}
	return out
}

// legend explains the parts that the bars have.
func (m *model) legend(entries []entry) row {
	var used [len(styles)]bool
	for _, e := range entries {
		if e.item != nil {
			for _, p := range drawBar(e.item.line, 0, 16, max(1, e.scale)) {
				used[p.style] = true
			}
		}
	}
	var r row
	x := 3
	for _, p := range parts {
		if used[p.style] {
			r.add(x, p.char, p.style)
			r.add(x+2, p.name, dim)
			x += len(p.name) + 4
		}
	}
	return r
}

func (m *model) whyRows() []row {
	w := m.why
	if w.lines == nil {
		return message(fmt.Sprintf("reading %s %s/%d ...", words.Name(w.partition.group), w.partition.topic, w.partition.partition))
	}
	var rows []row
	var wrapped []string
	for _, text := range w.lines {
		wrapped = append(wrapped, wrap(words.Name(text), m.width-4)...)
	}
	for i, text := range wrapped[min(w.top, len(wrapped)):] {
		var r row
		if r.add(1, text, plain); i+w.top == 0 {
			r.pieces[0].style = bold
		}
		rows = append(rows, r)
	}
	return rows
}

// wrap breaks a text at spaces. Further lines are indented by two more.
func wrap(text string, width int) []string {
	indent := strings.Repeat(" ", len(text)-len(strings.TrimLeft(text, " ")))
	var out []string
	now := indent
	for _, word := range strings.Fields(text) {
		if len([]rune(now))+1+len([]rune(word)) > width && strings.TrimSpace(now) != "" {
			out = append(out, now)
			now = indent + "  "
		}
		if strings.TrimSpace(now) != "" {
			now += " "
		}
		now += word
	}
	return append(out, now)
}

func styleOf(l line.Level) style { return [...]style{good, note, warning, bad}[l] }

func name(l *line.Line) string { return fmt.Sprintf("%s/%d", l.Topic, l.Partition) }

// fit returns as much of a summary as has room, up to a comma.
func fit(s line.Summary, width int) string {
	text := s.Text
	if len([]rune(s.String())) > width && strings.HasSuffix(text, " of them read") {
		// The bars show what is read, but not how old it is and whether it grows.
		text = text[:strings.LastIndex(text, ", ")]
	}
	for part := range strings.SplitSeq(s.Detail, ", ") {
		if part == "" || len([]rune(text))+2+len([]rune(part)) > width {
			break
		}
		text += ", " + part
	}
	return clip(text, width)
}

// clip shortens a text to a number of characters.
func clip(text string, width int) string {
	runes := []rune(text)
	switch {
	case width <= 0:
		return ""
	case len(runes) <= width:
		return text
	}
	return string(runes[:width-1]) + "…"
}
