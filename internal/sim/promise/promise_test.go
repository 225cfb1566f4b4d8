package promise

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/sim/overlay"
)

func TestTheManualNamesThePromisesWithoutACheck(t *testing.T) {
	page, err := os.ReadFile("../../../docs/development/simulator.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(strings.ToLower(string(page)), "## promises without a check")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, p := range All {
		if isNamed := strings.Contains(section, "- "+p.Says+"."); isNamed != (p.Check == "") {
			t.Errorf("%q: its check is %q, and the page lists it as unchecked: %v", p.Says, p.Check, isNamed)
		}
	}
	for _, item := range strings.Split(section, "\n- ")[1:] {
		if !slices.ContainsFunc(All, func(p Promise) bool { return strings.HasPrefix(item, p.Says+".") }) {
			t.Errorf("the page lists a promise that the table lacks: %s", item)
		}
	}
}

func TestEachCheckHasASabotageThatExists(t *testing.T) {
	names := map[string]bool{}
	for _, s := range overlay.Sabotages {
		if names[s.Name] {
			t.Errorf("two sabotages have the name %q", s.Name)
		}
		names[s.Name] = true
	}
	for _, p := range All {
		if names[p.Sabotage] != (p.Check != "") {
			t.Errorf("%q has the check %q and the sabotage %q; it needs both or neither, and the sabotage must exist", p.Says, p.Check, p.Sabotage)
		}
	}
}

// test/sabotage tries only the sabotages that name their ingredients. Any other may have no effect, and so show nothing.
func TestTheSabotageOfEachCheckIsTried(t *testing.T) {
	for _, s := range overlay.Sabotages {
		if len(ShownBy(s.Name)) > 0 && len(s.Needs()) == 0 {
			t.Errorf("the sabotage %q names no ingredients, so no test tries it", s.Name)
		}
	}
}
