package sabotage

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestEachSabotageFits builds nothing. It tells the author of a change what the soak would find only at night: that a
// patch matches no more, or that its guard is gone. Package sim/overlay does the same for the simulator's patches.
func TestEachSabotageFits(t *testing.T) {
	for _, s := range sabotages {
		t.Run(s.name, func(t *testing.T) { s.overlay(t) })
	}
	switchedOverlay(t, filepath.Join(testkit.Root(), "internal", remotePackage))
	for _, s := range slices.Concat(sabotages, tieringSabotages) {
		if !s.by.exists(t) {
			t.Errorf("the sabotage %q names %s, which %s does not have", s.name, s.by.test, s.by.pkg)
		}
	}
}

func (g guard) exists(t *testing.T) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(testkit.Root(), "internal", g.pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	function, _, _ := strings.Cut(g.test, "/")
	declaration := regexp.MustCompile(`\nfunc ` + function + `\(`)
	return slices.ContainsFunc(files, func(path string) bool { return declaration.MatchString(readSource(t, path)) })
}
