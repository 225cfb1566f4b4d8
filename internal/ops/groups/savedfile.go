package groups

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/pattern"
	"github.com/tidemark-io/tidemark/internal/text/textfile"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// maxSaved bounds the commits of a file.
const maxSaved = 1_000_000

// ErrOtherGroup says that a file has only the commits of other groups.
var ErrOtherGroup = errors.New("it has no offset of group")

// ParseSaved reads the commits of a group from the content of a file, whose name is for errors. That
// is our JSON, the CSV of kafka-consumer-groups with or without the column of the group, or a table
// with a header, such as the one that its --describe prints. A file that names no group is for any.
func ParseSaved(name string, content []byte, group string) (Saved, error) {
	text, err := textfile.ReadAll(name, bytes.NewReader(content))
	if err != nil {
		return Saved{}, err
	}
	f := savedFile{want: group, passed: map[string]bool{}, at: map[cluster.TopicPartition]int64{}}
	if trimmed := bytes.TrimSpace(text); len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[') {
		err = f.readJSON(name, text)
	} else {
		err = f.readTable(name, string(text))
	}
	f.others = slices.Sorted(maps.Keys(f.passed))
	switch others := f.others; {
	case err != nil:
		return Saved{}, err
	case len(f.Offsets) == 0 && len(others) > 0:
		return Saved{}, fmt.Errorf("%s: %w %q, only of %.200q", name, ErrOtherGroup, group, others[:min(len(others), 5)])
	case len(f.Offsets) == 0:
		return Saved{}, fmt.Errorf("%s has no offset; a line must look like orders,0,1200", name)
	}
	return f.Saved, nil
}

// savedFile collects the commits of one group.
type savedFile struct {
	Saved
	want   string
	passed map[string]bool // other groups
	at     map[cluster.TopicPartition]int64
}

var topicName = pattern.Lazy(`^[a-zA-Z0-9._-]{1,249}$`)

func (f *savedFile) add(group string, o SavedOffset) error {
	place := cluster.TopicPartition{Topic: o.Topic, Partition: o.Partition}
	earlier, twice := f.at[place]
	switch {
	case !topicName().MatchString(o.Topic):
		return fmt.Errorf("%.80q is no name of a topic", o.Topic)
	case o.Partition < 0 || o.Committed < 0:
		return fmt.Errorf("%s: a partition or an offset is negative", place)
	case len(f.Offsets)+len(f.passed) >= maxSaved:
		return fmt.Errorf("there are more than %s", words.Of(maxSaved, "offset"))
	case group != "" && group != f.want:
		f.passed[group] = true
	case twice && earlier != o.Committed:
		return fmt.Errorf("%s has two offsets, %d and %d", place, earlier, o.Committed)
	case !twice:
		f.at[place], f.Offsets, f.Group = o.Committed, append(f.Offsets, o), group
	}
	return nil
}

func (f *savedFile) readJSON(name string, text []byte) error {
	var file struct {
		Group     string          `json:"group"`
		ClusterID string          `json:"cluster_id"`
		At        json.RawMessage `json:"saved_at"`
		Offsets   []struct {
			Topic     string `json:"topic"`
			TopicID   string `json:"topic_id"`
			Partition *int32 `json:"partition"`
			Committed *int64 `json:"committed"`
			Metadata  string `json:"metadata"`
		} `json:"offsets"`
	}
	if err := textfile.DecodeJSON(name, text, &file); err != nil {
		return err
	}
	f.ClusterID = file.ClusterID
	if f.At.UnmarshalJSON(file.At) != nil {
		f.At = time.Time{} // it is only shown, and no offset depends on it
	}
	for i, o := range file.Offsets {
		err := errors.New(`it needs "partition" and "committed"`)
		if o.Partition != nil && o.Committed != nil {
			err = f.add(file.Group, SavedOffset{o.Topic, o.TopicID, *o.Partition, *o.Committed, LastingMetadata(o.Metadata)})
		}
		if err != nil {
			return fmt.Errorf("%s: entry %d of \"offsets\": %w", name, i+1, err)
		}
	}
	return nil
}

// columns tells where the fields of a row are. group is -1 without such a column.
type columns struct {
	group, topic, partition, offset int
	count                           int
	delimiter                       rune
}

// delimiters are tried in this order. A space stands for any number of them.
const delimiters = ",;\t| "

func cells(line string, delimiter rune) []string {
	if delimiter == ' ' {
		return strings.Fields(line)
	}
	rows := csv.NewReader(strings.NewReader(line))
	rows.Comma, rows.TrimLeadingSpace = delimiter, delimiter != '\t'
	row, err := rows.Read()
	if err != nil {
		return []string{line}
	}
	for i := range row {
		row[i] = strings.TrimSpace(row[i])
	}
	for len(row) > 0 && row[len(row)-1] == "" {
		row = row[:len(row)-1]
	}
	return row
}

// header returns the columns that a line names.
func header(line string) (columns, bool) {
	for _, delimiter := range delimiters {
		titles := cells(strings.ToLower(line), delimiter)
		find := func(names ...string) int {
			return slices.IndexFunc(titles, func(title string) bool {
				return slices.Contains(names, strings.NewReplacer("-", "", "_", "", " ", "").Replace(title))
			})
		}
		c := columns{find("group", "groupid"), find("topic"), find("partition"), find("offset", "currentoffset", "newoffset", "committed"), len(titles), delimiter}
		if min(c.topic, c.partition, c.offset) >= 0 {
			return c, true
		}
	}
	return columns{}, false
}

// bare returns the columns of Kafka's CSV, which has no header, by its first line.
func bare(line string) (columns, bool) {
	for _, delimiter := range delimiters {
		if n := len(cells(line, delimiter)); n == 3 || n == 4 {
			return columns{n - 4, n - 3, n - 2, n - 1, n, delimiter}, true
		}
	}
	return columns{}, false
}

// remark matches the lines that are no data: empty rows, comments, and what Kafka's tool says beside its output.
var remark = pattern.Lazy(`^([\s,;|"]*$|#|sep=.$|WARN: |Warning: |Consumer group '.*' (has no active members|is rebalancing))`)

var beginsJSON = pattern.Lazy(`^\s*\{\s*("\w+"\s*:|$)`)

func (f *savedFile) readTable(name, text string) error {
	var c columns
	lines := strings.Split(strings.ReplaceAll(text, "\r", "\n"), "\n")
	if i := slices.IndexFunc(lines[:min(len(lines), 30)], beginsJSON().MatchString); i > 0 {
		return fmt.Errorf("%s: JSON has no comments or titles; delete the lines above the first {", name)
	}
	// The lines above a header are a title, unless they are data.
	first := slices.IndexFunc(lines[:min(len(lines), 30)], func(line string) bool { _, ok := header(line); return ok })
	for i, line := range lines {
		line = strings.TrimPrefix(line, "\ufeff") // where files were joined
		if named, ok := header(line); ok {
			c = named
			continue
		}
		if remark().MatchString(line) {
			continue
		}
		var err error
		if c.count > 0 {
			err = f.readRow(c, cells(line, c.delimiter))
		} else if guess, ok := bare(line); !ok {
			err = fmt.Errorf("%.80q is not TOPIC,PARTITION,OFFSET or GROUP,TOPIC,PARTITION,OFFSET", line)
		} else if err = f.readRow(guess, cells(line, guess.delimiter)); err == nil {
			c = guess
		} else if guess.delimiter == ' ' { // any three or four words
			err = fmt.Errorf("%.80q is no row of offsets (%w); a comment begins with #", line, err)
		}
		if err != nil && (i > first || c.count > 0) {
			return &textfile.Error{File: name, Line: i + 1, Err: err}
		}
	}
	return nil
}

func (f *savedFile) readRow(c columns, row []string) error {
	if len(row) <= max(c.group, c.topic, c.partition, c.offset) || len(row) > c.count && c.delimiter != ' ' {
		return fmt.Errorf("the rows have %d columns, and this one has %d: it is cut off, or a number has a %q in it", c.count, len(row), c.delimiter)
	}
	if c.delimiter == ' ' && len(row) != c.count {
		return fmt.Errorf("the rows have %d columns, and this one has %d: it is cut off, or a name has a space", c.count, len(row))
	}
	if row[c.offset] == "-" { // as Kafka writes that there is no commit
		return nil
	}
	partition, err := strconv.ParseInt(strings.TrimSuffix(row[c.partition], ".0"), 10, 32)
	if err != nil {
		return fmt.Errorf("the partition %.40q is no whole number", row[c.partition])
	}
	offset, err := strconv.ParseInt(strings.TrimSuffix(row[c.offset], ".0"), 10, 64) // as data frames write it
	if err != nil {
		return fmt.Errorf("the offset %.40q is no whole number in plain digits; a spreadsheet may have rewritten it", row[c.offset])
	}
	group := ""
	if c.group >= 0 {
		if group = row[c.group]; group == "" {
			return errors.New("the group is missing")
		}
	}
	return f.add(group, SavedOffset{Topic: row[c.topic], Partition: int32(partition), Committed: offset})
}
