package config

import (
	"fmt"
	"go/format"
	"maps"
	"slices"
	"strings"
)

const sectionsHead = `// Code generated from the tables of this package by "make docs". DO NOT EDIT.

package config

import "github.com/tidemark-io/tidemark/internal/extension/mirroring"

// Sections has a field for every broker setting that goes to one. Sizes are in bytes and
// times in milliseconds, unless a name says otherwise.
type Sections struct {
`

// writeSections returns the Go source of the fields that the tables name.
func writeSections() ([]byte, error) {
	top, sections := []string(nil), map[string][]string{}
	for _, k := range Broker() {
		for _, f := range k.fields {
			section, name, ok := strings.Cut(f.path, ".")
			if !ok {
				top = append(top, k.declare(section, f))
				continue
			}
			sections[section] = append(sections[section], k.declare(name, f))
		}
	}
	var b strings.Builder
	b.WriteString(sectionsHead)
	names := slices.Sorted(maps.Keys(sections))
	for _, name := range names {
		fmt.Fprintf(&b, "%s %sConfig\n", name, name)
	}
	fmt.Fprintf(&b, "\n%s}\n", strings.Join(top, ""))
	for _, name := range names {
		fmt.Fprintf(&b, "\n// %sConfig is the type of ServerConfig.%s.\ntype %sConfig struct {\n%s}\n", name, name, name, strings.Join(sections[name], ""))
	}
	b.WriteString("\n// TopicConfig holds the settings of one topic.\ntype TopicConfig struct {\n")
	for _, k := range Topic() {
		for _, f := range k.fields {
			b.WriteString(k.declare(f.path, f))
		}
	}
	b.WriteString("}\n")
	return format.Source([]byte(b.String()))
}

func (k Key) declare(name string, f field) string {
	return fmt.Sprintf("%s %s // %s\n", name, strings.ReplaceAll(k.goType(f).String(), "config.", ""), k.Name)
}
