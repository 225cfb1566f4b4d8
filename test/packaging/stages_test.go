package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestMakeTestListsWhatItLeftOut runs the script of "make test" on stages that only pretend.
func TestMakeTestListsWhatItLeftOut(t *testing.T) {
	pretend := filepath.Join(t.TempDir(), "make")
	if err := os.WriteFile(pretend, []byte(`#!/bin/sh
[ "$2" != lacking ] || printf '%s\t%s\t%s\n' root 'be root' 'test/b TestB/x' java 'get it' 'test/a TestA' \
  root 'be root' 'test/b TestB/y' root 'be root' 'test/b TestC' >>"$TESTKIT_LEFT_OUT"
[ "$2" != failing ]
`), 0o755); err != nil {
		t.Fatal(err)
	}
	const list = "  without java (get it):\n    test/a: TestA\n  without root (be root):\n    test/b: TestB TestC\n\n"
	for _, c := range []struct {
		stages, end string
		passes      bool
	}{
		{"whole", "CPU\nall tests passed\n", true},
		{"lacking whole", list + "the tests that this machine can run passed; those above were left out\n", true},
		{"failing lacking", list + "FAILED: failing\n", false},
	} {
		cmd := exec.Command("bash", append([]string{filepath.Join(testkit.Root(), "scripts", "stages.sh")}, strings.Fields(c.stages)...)...)
		cmd.Env = append(os.Environ(), "MAKE="+pretend)
		if out, err := cmd.CombinedOutput(); (err == nil) != c.passes || !strings.HasSuffix(string(out), c.end) {
			t.Errorf("%s: %v\n%s\nwant the end\n%s", c.stages, err, out, c.end)
		}
	}
}

func TestMakeTestEndsWithTheAccessesOfADataRace(t *testing.T) {
	pretend := filepath.Join(t.TempDir(), "make")
	if err := os.WriteFile(pretend, []byte(`#!/bin/sh
path=${GORACE#log_path=}
cat >"${path%% *}.7" <<'END'
WARNING: DATA RACE
Read at 0x01 by goroutine 8:
  main.read()
      read.go:3 +0x1

Previous write at 0x01 by goroutine 9:
  main.write()
      write.go:5 +0x2

Goroutine 8 (running) created at:
  main.main()
      main.go:7 +0x3
END
exit 1
`), 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(testkit.Root(), "scripts", "stages.sh"), "race")
	cmd.Env = append(os.Environ(), "MAKE="+pretend, "GORACE=log_path="+filepath.Join(t.TempDir(), "elsewhere"))
	const end = "main.go:7 +0x3\nRead at 0x01 by goroutine 8:\n  read.go:3\nPrevious write at 0x01 by goroutine 9:\n  write.go:5\n\nrace "
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), end) {
		t.Errorf("%v\n%s\nwant\n%s", err, out, end)
	}
}
