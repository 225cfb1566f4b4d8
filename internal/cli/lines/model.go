package lines

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// model is the state of the live table. It has no clock and no I/O: screen.go feeds it with
// keys and readings, and draws what view returns.
type model struct {
	cluster string // the address that the user gave
	group   string // "" for all groups
	width   int
	height  int

	now    time.Time
	all    reading
	readAt time.Time // when all was read, zero before the first reading
	// problem tells why the last reading failed, and waits that the group is not there yet.
	problem string
	waits   bool
	n, of   int // groups read by the reading that is under way

	order    order
	unfolded bool
	filter   string
	typing   bool    // the user is typing the filter
	entries  []entry // see refresh
	cursor   int     // index in entries
	top      int     // first entry on the screen

	why *explanation
}

// explanation is the open view of one partition.
type explanation struct {
	partition target
	lines     []string // nil until it is read
	top       int
}

// target names a partition of a group.
type target struct {
	group, topic string
	partition    int32
}

// order is how the table is sorted.
type order int

const (
	worstFirst order = iota
	mostFirst
	byName
)

func (o order) String() string { return [...]string{"worst first", "most waiting first", "by name"}[o] }

// item is a partition with its summary, which is used for sorting and drawing.
type item struct {
	line *line.Line
	sum  line.Summary
}

// group is a group with the partitions that match the filter, the first in order first.
type group struct {
	view    *survey.View
	items   []item
	sum     line.Summary
	waiting int64
}

// entry is one row of the table: the title of a group, one partition, or several quiet
// partitions or groups that are folded into one row.
type entry struct {
	title  *group
	item   *item
	folded line.Summary
	count  int      // partitions behind folded
	groups []string // the names of folded groups
	scale  int64    // of the bar: the most records that wait in a partition of the group
}

// refresh computes the rows of the table again, after a reading, or after the user has
// changed what to show. A large cluster has tens of thousands of partitions, so this does
// not happen for every key.
func (m *model) refresh() {
	m.entries = m.entries[:0]
	var hidden []string
	groups := m.groups()
	for i := range groups {
		g := &groups[i]
		if m.group == "" && !m.unfolded && m.filter == "" && g.sum.Level == line.Good {
			name := g.view.Group
			if g.sum.Detail != "" {
				name += " (" + g.sum.Detail + ")"
			}
			hidden = append(hidden, name)
			continue
		}
		m.entries = append(m.entries, entry{title: g})
		m.addPartitions(g)
	}
	if len(hidden) > 0 {
		m.entries = append(m.entries, entry{groups: hidden})
	}
	m.scroll()
}

// addPartitions adds the rows of one group. Quiet partitions are folded, unless there is
// just one.
func (m *model) addPartitions(g *group) {
	var quiet []line.Line
	scale := int64(0)
	for i := range g.items {
		scale = max(scale, waiting(g.items[i].line))
	}
	for i := range g.items {
		it := &g.items[i]
		if !m.unfolded && it.sum.Level == line.Good && len(g.items) > 1 {
			quiet = append(quiet, *it.line)
			continue
		}
		m.entries = append(m.entries, entry{item: it, scale: scale})
	}
	if len(quiet) > 0 {
		m.entries = append(m.entries, entry{folded: line.Summarize(quiet), count: len(quiet)})
	}
}

// groups returns the groups with the partitions that match the filter, in order.
func (m *model) groups() []group {
	var out []group
	for i := range m.all.Groups {
		v := &m.all.Groups[i]
		shown := *v
		if m.filter != "" && !strings.Contains(v.Group, m.filter) {
			shown.Lines = slices.DeleteFunc(slices.Clone(v.Lines), func(l line.Line) bool { return !strings.Contains(name(&l), m.filter) })
			if len(shown.Lines) == 0 {
				continue
			}
		}
		g, lines := group{view: v, sum: shown.Summary()}, shown.Lines
		for j := range lines {
			g.items = append(g.items, item{&lines[j], lines[j].Summary()})
			g.waiting += waiting(&lines[j])
		}
		m.sort(g.items)
		out = append(out, g)
	}
	slices.SortStableFunc(out, func(a, b group) int {
		switch m.order {
		case worstFirst:
			return cmp.Compare(b.sum.Level, a.sum.Level)
		case mostFirst:
			return cmp.Compare(b.waiting, a.waiting)
		}
		return cmp.Compare(a.view.Group, b.view.Group)
	})
	return out
}

func (m *model) sort(items []item) {
	slices.SortStableFunc(items, func(a, b item) int {
		switch m.order {
		case worstFirst:
			return line.Compare(a.line, a.sum, b.line, b.sum)
		case mostFirst:
			return cmp.Compare(waiting(b.line), waiting(a.line))
		}
		return 0 // by name already
	})
}

func waiting(l *line.Line) int64 {
	n, _ := l.Waiting().Get()
	return n
}

// action is what the shell has to do after a key.
type action int

const (
	nothing action = iota
	quit
	explain // read the explanation of m.why.partition
)

// press changes the model after a key. Runes are given as they are, other keys by name:
// "up", "down", "page up", "page down", "home", "end", "enter", "escape", "backspace".
func (m *model) press(key string) action {
	switch {
	case m.typing:
		m.typeFilter(key)
		return nothing
	case m.why != nil:
		return m.pressWhy(key)
	}
	switch key {
	case "q":
		return quit
	case "escape":
		m.filter = ""
		m.refresh()
	case "/":
		m.typing = true
	case "s":
		m.order = (m.order + 1) % (byName + 1)
		m.refresh()
	case "f":
		m.unfolded = !m.unfolded
		m.refresh()
	case "enter":
		return m.open()
	default:
		m.cursor = move(m.cursor, key, m.rows())
		m.scroll()
	}
	return nothing
}

func (m *model) pressWhy(key string) action {
	switch key {
	case "q", "escape", "enter", "backspace":
		m.why = nil
	default:
		m.why.top = min(move(m.why.top, key, m.rows()), max(0, len(m.why.lines)-m.rows()))
	}
	return nothing
}

func (m *model) typeFilter(key string) {
	switch runes := []rune(m.filter); {
	case key == "escape":
		m.filter, m.typing = "", false
	case key == "enter":
		m.typing = false
	case key == "backspace" && len(runes) > 0:
		m.filter = string(runes[:len(runes)-1])
	case len([]rune(key)) == 1:
		m.filter += key
	}
	m.cursor, m.top = 0, 0
	m.refresh()
}

// move returns the place after a key that moves it. page is how many rows are visible.
func move(at int, key string, page int) int {
	switch key {
	case "up", "k":
		at--
	case "down", "j":
		at++
	case "page up":
		at -= page
	case "page down", " ":
		at += page
	case "home", "g":
		at = 0
	case "end", "G":
		at = 1 << 30
	}
	return max(0, at)
}

// open opens what the cursor is on: the explanation of a partition, or of the worst one of
// a group, or what is folded.
func (m *model) open() action {
	if m.cursor >= len(m.entries) {
		return nothing
	}
	e := m.entries[m.cursor]
	if e.title != nil && len(e.title.items) > 0 {
		e.item = &e.title.items[0]
	}
	if e.item == nil {
		m.unfolded = true
		m.refresh()
		return nothing
	}
	l := e.item.line
	m.why = &explanation{partition: target{l.Group, l.Topic, l.Partition}}
	return explain
}

// rows returns how many rows the table has between its title and its legend.
func (m *model) rows() int { return max(1, m.height-5) }

// scroll keeps the cursor within the table and on the screen.
func (m *model) scroll() {
	n := len(m.entries)
	m.cursor = max(0, min(m.cursor, n-1))
	m.top = max(0, min(m.top, m.cursor, n-1))
	m.top = max(m.top, m.cursor-m.rows()+1)
}
