package suite

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/report"
)

// costliestPackages is how many packages the row build names.
const costliestPackages = 10

// buildAction is one step of "go build", as its flag -debug-actiongraph describes it.
type buildAction struct {
	Mode    string
	Package string
	CmdUser time.Duration
	CmdSys  time.Duration
}

func (a buildAction) cpu() time.Duration { return a.CmdUser + a.CmdSys }

// build measures the build of "make run" with an empty build cache.
func (r *Run) build() error {
	r.down()
	dir, err := os.MkdirTemp(r.o.Dir, "build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	graphFile := filepath.Join(dir, "actions.json")
	cmd := exec.Command("bash", "scripts/quick.sh", "go", "build", "-debug-actiongraph", graphFile, "-o", dir, "./cmd/tidemark")
	cmd.Dir = r.o.Root
	cmd.Env = append(cmd.Environ(), "GOCACHE="+filepath.Join(dir, "cache"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	graph, err := os.ReadFile(graphFile)
	if err != nil {
		return err
	}
	costliest, err := costliestCompilations(graph)
	if err != nil {
		return err
	}
	r.addBuildCPU("the whole build", cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	for _, action := range costliest {
		r.addBuildCPU(strings.TrimPrefix(action.Package, "github.com/tidemark-io/tidemark/"), action.cpu())
	}
	return nil
}

func (r *Run) addBuildCPU(what string, cpu time.Duration) {
	r.addLess(report.Series{Row: "build", Case: what, System: "go build"}, "CPU", "s", cpu.Seconds())
}

// costliestCompilations returns the packages of an action graph that took the most CPU time, the costliest first.
func costliestCompilations(graph []byte) ([]buildAction, error) {
	var actions []buildAction
	if err := json.Unmarshal(graph, &actions); err != nil {
		return nil, fmt.Errorf("read the action graph of go build: %w", err)
	}
	compiled := slices.DeleteFunc(actions, func(a buildAction) bool { return a.Mode != "build" || a.cpu() == 0 })
	if len(compiled) < costliestPackages {
		return nil, fmt.Errorf("the action graph of go build has times for only %d packages", len(compiled))
	}
	slices.SortFunc(compiled, func(a, b buildAction) int { return cmp.Compare(b.cpu(), a.cpu()) })
	return compiled[:costliestPackages], nil
}
