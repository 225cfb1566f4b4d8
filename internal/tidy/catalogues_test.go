package tidy

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// catalogues are the pages that explain ids which code, tests and other pages mention.
// An explanation has the heading "### C011: …".
var catalogues = []struct {
	page    string
	mention *regexp.Regexp // of one id or several
	id      *regexp.Regexp // in a mention
	hints   []string       // one is in every mention; they spare most files the slow pattern
}{
	// In the name of a test two letters come before the id; they tell caseC001 from the number 0xC001.
	{"test/cases.md", regexp.MustCompile(`(?:\b|[a-z]{2})C0\d\d`), regexp.MustCompile(`C0\d\d`), []string{"C0"}},
	// The ids of fault scenarios are so short that other things have them, too.
	{
		"test/fault-scenarios.md",
		regexp.MustCompile(`[Ff]ault scenarios? [A-Z]\d+(?:(?:,|,? and|,? or|,? to) [A-Z]\d+)*|func Test[A-Z]\d{1,2}(?:_|[A-Z])`),
		regexp.MustCompile(`[A-Z]\d+`),
		[]string{"scenario", "func Test"},
	},
}

// namedTest finds a test in a catalogue.
var namedTest = regexp.MustCompile("`(\\S+_test\\.go: \\w+)`")

// TestCataloguesAreComplete: each catalogue has every id that the repository mentions,
// and the tests that it names exist.
func TestCataloguesAreComplete(t *testing.T) {
	base, files := loadAll(t)
	functions := map[string]bool{}
	for _, f := range files {
		for _, d := range f.tree.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				functions[f.path+": "+fn.Name.Name] = true
			}
		}
	}
	pages := make([]string, len(catalogues))
	for i, c := range catalogues {
		text, err := os.ReadFile(filepath.Join(base, c.page))
		if err != nil {
			t.Fatal(err)
		}
		pages[i] = string(text)
		named := namedTest.FindAllStringSubmatch(pages[i], -1)
		if n := strings.Count(pages[i], "_test.go"); n == 0 || n != len(named) {
			t.Errorf("%s names %d test files, %d of them as `file: function`, on one line", c.page, n, len(named))
		}
		for _, m := range named {
			if !functions[m[1]] {
				t.Errorf("%s names %s, which does not exist", c.page, m[1])
			}
		}
	}
	eachText(t, base, func(path, text string) {
		for i, c := range catalogues {
			if !containsAny(text, c.hints...) {
				continue
			}
			joined := strings.Join(strings.Fields(strings.ReplaceAll(text, "//", " ")), " ") // a mention may go over two lines
			for _, id := range c.id.FindAllString(strings.Join(c.mention.FindAllString(joined, -1), " "), -1) {
				if !strings.Contains(pages[i], "\n### "+id+": ") {
					t.Errorf("%s mentions %s: explain it in %s", path, id, c.page)
				}
			}
		}
	})
}
