package formats

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table in docs/formats/versions.md")

func TestAFormatIsAllowedFromItsLevelOn(t *testing.T) {
	released, next := table, Newest()+1
	t.Cleanup(func() { table = released })
	table = append(slices.Clone(table), Format{Name: "Next", Level: next})
	for _, c := range []struct {
		level int16
		name  Name
		want  bool
	}{{0, "Journal", true}, {next - 1, "Next", false}, {next, "Next", true}, {next + 1, "Next", true}, {next, "Unlisted", false}} {
		if got := Allows(c.level, c.name); got != c.want {
			t.Errorf("%s at level %d: %v, want %v", c.name, c.level, got, c.want)
		}
	}
}

func TestThePageHasTheTable(t *testing.T) {
	const page, head = "../../../docs/formats/versions.md", "| level | name | where |\n|---|---|---|\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, _, _ := strings.Cut(string(text), head)
	want, seen := before+head, map[Name]bool{}
	for _, f := range table {
		if seen[f.Name] {
			t.Errorf("two formats are called %s", f.Name)
		}
		seen[f.Name] = true
		if f.Level > CurrentLevel {
			t.Errorf("%s has level %d, which no cluster of this release reaches", f.Name, f.Level)
		}
		if f.Level > 0 {
			want += fmt.Sprintf("| %d | %s | %s |\n", f.Level, f.Name, f.Where)
		}
	}
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Errorf("%s is out of date: run go test ./internal/extension/formats -update", page)
	}
}
