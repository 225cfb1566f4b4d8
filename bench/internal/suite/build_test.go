package suite

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheBuildRowNamesTheCostliestCompilations(t *testing.T) {
	actions := []string{`{"Mode": "link", "Package": "main", "CmdUser": 1000}`, `{"Mode": "build", "Package": "cached"}`}
	graph := func() []byte { return []byte("[" + strings.Join(actions, ",") + "]") }
	if got, err := costliestCompilations(graph()); err == nil {
		t.Errorf("a build that compiled nothing has the packages %v", got)
	}
	for i := 1; i <= 12; i++ {
		actions = append(actions, fmt.Sprintf(`{"Mode": "build", "Package": "p%d", "CmdUser": %d, "CmdSys": %d}`, i, 20-i, 2*i))
	}
	got, err := costliestCompilations(graph())
	if err != nil || len(got) != 10 || got[0].Package != "p12" || got[9].Package != "p3" {
		t.Errorf("got %v, %v, want p12 to p3", got, err)
	}
}
