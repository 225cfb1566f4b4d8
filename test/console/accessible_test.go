package console

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// accessible checks the page with axe-core, that nobody has to scroll sideways, and that no tile is empty.
// rules are some rules of axe-core; without any it checks all: contrast, names, landmarks, headings.
func (t *tab) accessible(rules ...string) {
	t.t.Helper()
	if !t.checked {
		return
	}
	modules, ok := testkit.Browser(t.t)
	if !ok {
		return
	}
	axe, err := os.ReadFile(filepath.Join(modules, "axe-core", "axe.min.js"))
	if err != nil {
		t.t.Fatal(err)
	}
	t.eval("if (!window.axe) {"+string(axe)+"}", nil)
	var problems []string
	options := map[string]any{"resultTypes": []string{"violations"}}
	if len(rules) > 0 {
		options["runOnly"] = rules
	}
	text, err := json.Marshal(options)
	t.must(err)
	t.eval(`axe.run(document, `+string(text)+`).then((r) => r.violations.flatMap((v) => v.nodes.map((n) => v.id + ": " + n.html + "\n  " + n.failureSummary)))`, &problems)
	var where string
	t.eval(`location.pathname + location.search + " at " + innerWidth`, &where)
	if len(problems) > 0 {
		t.t.Errorf("%s:\n%s", where, strings.Join(problems, "\n"))
	}
	var wide int
	if t.eval(`document.documentElement.scrollWidth - innerWidth`, &wide); wide > 0 {
		t.t.Errorf("%s is %d pixels too wide", where, wide)
	}
	var cut int
	if t.eval(`Math.max(0, ...[...document.querySelectorAll(".top nav")].map((nav) => nav.scrollWidth - nav.clientWidth))`, &cut); cut > 0 {
		t.t.Errorf("%s lacks %d pixels of its navigation", where, cut)
	}
	var empty int
	if t.eval(`Math.round(Math.max(0, ...[...document.querySelectorAll(".numbers:not(.small)")].map((row) =>
		row.getBoundingClientRect().right - row.lastElementChild.getBoundingClientRect().right)))`, &empty); empty > 2 {
		t.t.Errorf("%s has an empty tile of %d pixels", where, empty)
	}
}
