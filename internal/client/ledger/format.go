package ledger

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// Format says which fields are read from a ledger, and what they are called there.
type Format struct {
	fields []Field
	names  map[Field]string // of the fields that the user has named
}

// NewFormat returns the format that reads some fields. names gives fields other names than
// their own; a dot in a name leads into a nested object. A field with an empty name is not read.
func NewFormat(fields []Field, names map[Field]string) Format {
	unwanted := func(f Field) bool {
		name, named := names[f]
		return named && name == ""
	}
	return Format{slices.DeleteFunc(slices.Clone(fields), unwanted), names}
}

// Name returns what a field is called.
func (f Format) Name(field Field) string {
	if name, ok := f.names[field]; ok {
		return name
	}
	return string(field)
}

// Parse reads a JSON object. Unknown names are ignored.
func (f Format) Parse(text []byte) (Entry, error) {
	if len(f.names) == 0 {
		if e, ok := scan(text); ok {
			if e.Group != "" && !slices.Contains(f.fields, FieldGroup) {
				e.Group = ""
			}
			return e, nil
		}
	}
	return f.decode(text)
}

func (f Format) decode(text []byte) (Entry, error) {
	e := Blank()
	var o object
	if err := textfile.Unmarshal(text, &o); err != nil {
		return e, err
	}
	for _, field := range f.fields {
		raw := o.find(f.Name(field), true)
		value, ok := Scalar(raw)
		if !ok && field == FieldValue {
			value, ok = string(raw), true
		}
		// Programs note errors as objects too, and only people read them. An object that is
		// called group is one of the program's own.
		if _, named := f.names[field]; !ok && field != FieldError && (field != FieldGroup || named) {
			return e, fmt.Errorf("%q must be a text or a number; name a field within it, as in #%s=%s.NAME", f.Name(field), field, f.Name(field))
		}
		if err := e.Set(field, value); err != nil {
			return e, err
		}
	}
	return e, nil
}

type object map[string]json.RawMessage

// find returns the value at a path, or nil. A name with dots goes before a nested one.
func (o object) find(path string, anyCase bool) json.RawMessage {
	if raw, ok := o[path]; ok {
		return raw
	}
	if first, rest, nested := strings.Cut(path, "."); nested {
		var inner object
		if json.Unmarshal(o.find(first, anyCase), &inner) != nil {
			return nil
		}
		return inner.find(rest, anyCase)
	}
	found := ""
	for name := range o {
		if anyCase && strings.EqualFold(name, path) {
			found = max(found, name) // whatever the order of the map
		}
	}
	if found == "" {
		return nil
	}
	return o[found]
}

// Find returns the value at a path such as order.id in a JSON object, or nil.
func Find(text []byte, path string) json.RawMessage {
	var o object
	if textfile.Unmarshal(text, &o) != nil {
		return nil
	}
	return o.find(path, false)
}

// Scalar returns a JSON value as a text, which is empty for null and for no value. ok is false
// for an object or a list.
func Scalar(raw json.RawMessage) (text string, ok bool) {
	switch {
	case len(raw) == 0 || string(raw) == "null":
		return "", true
	case raw[0] == '{' || raw[0] == '[':
		return "", false
	case raw[0] == '"':
		err := json.Unmarshal(raw, &text)
		return text, err == nil
	}
	return Number(string(raw)), true
}

// shortNames are what columns are called where SQL has reserved the name of their field.
var shortNames = map[Field]string{FieldPartition: "part", FieldOffset: "off"}

var separators = strings.NewReplacer(" ", "", "_", "", "-", "")

func fold(title string) string { return separators.Replace(strings.ToLower(strings.TrimSpace(title))) }

// Column returns which title of a table is that of a field, or -1. Case, spaces, dashes and
// underscores do not matter. It refuses two such titles.
func (f Format) Column(titles []string, field Field) (int, error) {
	names := []string{f.Name(field)}
	if _, named := f.names[field]; !named {
		names = append(names, shortNames[field])
	}
	for _, name := range names {
		is := func(title string) bool { return name != "" && fold(title) == fold(name) }
		if i := slices.IndexFunc(titles, is); i >= 0 {
			if slices.ContainsFunc(titles[i+1:], is) {
				return i, fmt.Errorf("two columns are called %s", name)
			}
			return i, nil
		}
	}
	return -1, nil
}

// Columns returns the field of each column of a table, or "" for one that is not read. A partition or an offset
// may have two columns, by its name and by its short name.
func (f Format) Columns(titles []string) ([]Field, error) {
	columns := make([]Field, len(titles))
	for _, field := range f.fields {
		i, err := f.Column(titles, field)
		_, named := f.names[field]
		switch {
		case err != nil:
			return nil, err
		case i < 0 && named:
			return nil, fmt.Errorf("there is no column %s, only %.200s", f.Name(field), strings.Join(titles, ", "))
		case i >= 0 && (named || columns[i] == ""):
			columns[i] = field
		}
	}
	for field, short := range shortNames {
		if _, named := f.names[field]; named || !slices.Contains(columns, field) {
			continue
		}
		for i, title := range titles {
			if columns[i] == "" && fold(title) == short {
				columns[i] = field
			}
		}
	}
	return columns, nil
}
