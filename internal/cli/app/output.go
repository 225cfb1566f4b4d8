package app

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Table collects rows and prints them in columns.
type Table struct {
	head []string
	rows [][]string
}

// NewTable returns a table with column titles. If a title starts with ">", its column is
// aligned to the right, as for numbers.
func NewTable(titles ...string) *Table { return &Table{head: titles} }

// Row adds a row; values are printed with fmt.
func (t *Table) Row(values ...any) {
	row := make([]string, len(values))
	for i, v := range values {
		row[i] = strings.ReplaceAll(Harmless(fmt.Sprint(v)), "\n", `\n`)
	}
	t.rows = append(t.rows, row)
}

// Len returns the number of rows.
func (t *Table) Len() int { return len(t.rows) }

// Print writes the table to Out.
func (a *App) Print(t *Table) {
	right := make([]bool, len(t.head))
	head := make([]string, len(t.head))
	for i, h := range t.head {
		head[i] = strings.TrimPrefix(h, ">")
		right[i] = head[i] != h
	}
	widths := make([]int, len(head))
	all := append([][]string{head}, t.rows...)
	for _, row := range all {
		for i, c := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(c))
		}
	}
	var b strings.Builder
	for _, row := range all {
		var line strings.Builder
		for i, c := range row {
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(c))
			if right[i] {
				c, pad = pad+c, ""
			}
			line.WriteString(c + pad + "  ")
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	fmt.Fprint(a.Out, b.String())
}

// Printf writes text to Out. Do not call it if the output is JSON.
func (a *App) Printf(format string, args ...any) {
	fmt.Fprint(a.Out, Harmless(fmt.Sprintf(format, args...)))
}

// Harmless writes control characters other than newline and tab as \xNN. Any client can put
// them into a record, the name of a group or its own id, and a terminal would obey them.
func Harmless(text string) string {
	control := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	if !strings.ContainsFunc(text, control) {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if control(r) {
			fmt.Fprintf(&b, `\x%02x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// Data is a key or a value in JSON: a string if it is valid UTF-8, otherwise an object
// {"base64": "..."}. So null always means that there is none, as in a tombstone.
type Data []byte

// MarshalJSON implements json.Marshaler.
func (d Data) MarshalJSON() ([]byte, error) {
	switch {
	case d == nil:
		return []byte("null"), nil
	case utf8.Valid(d):
		return json.Marshal(string(d))
	}
	return json.Marshal(map[string][]byte{"base64": d})
}

// Emit writes v to Out as indented JSON.
func (a *App) Emit(v any) error {
	enc := json.NewEncoder(a.Out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return Failed("write the result: %w", err)
	}
	return nil
}

// Ints formats ids as "1,2,3", or "-" if there are none.
func Ints(ids []int32) string {
	if len(ids) == 0 {
		return "-"
	}
	parts := make([]string, len(ids))
	for i, id := range ids {
		parts[i] = fmt.Sprint(id)
	}
	return strings.Join(parts, ",")
}
