package containers

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestWorkflowsPassActionlint(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(testkit.Root(), ".github", "workflows", "*.yml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no workflow: %v", err)
	}
	// With shellcheck, it checks the commands of each step too. It does not say so if that is missing.
	testkit.Run(t, program(t, "shellcheck"), "--version")
	args := append([]string{"-shellcheck", program(t, "shellcheck")}, files...)
	if out, err := exec.Command(program(t, "actionlint"), args...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
