package sim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/sim/overlay"
)

// newerGo stands in for the go command of a later release. Its arguments are the pinned version and the module cache.
const newerGo = `#!/bin/sh
if [ "$GOTOOLCHAIN" != %[1]s ]; then
  echo '{"GOROOT": "/newer", "GOVERSION": "go1.99.0", "GOMODCACHE": "%[2]s"}'
elif [ -d "%[2]s/toolchain" ]; then
  echo '{"GOROOT": "%[2]s/toolchain", "GOVERSION": "%[1]s", "GOMODCACHE": "%[2]s"}'
else
  echo "toolchain not available" >&2
  exit 1
fi
`

func TestANewerGoBuildsThePlayerWithThePinnedOne(t *testing.T) {
	path, modules := t.TempDir(), t.TempDir()
	writeProgram(t, filepath.Join(path, "go"), fmt.Sprintf(newerGo, overlay.PinnedGo, modules))
	t.Setenv("PATH", path)
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")

	_, err := fittingToolchain(t.Context(), ".")
	if !errors.Is(err, overlay.ErrOtherGo) || !strings.Contains(err.Error(), "toolchain not available") {
		t.Fatalf("without a download, the error is %v", err)
	}

	writeProgram(t, filepath.Join(modules, "toolchain", "bin", "go"), "")
	for _, run := range []string{"first", "second"} {
		got, err := fittingToolchain(t.Context(), ".")
		if err != nil || got.GOVERSION != overlay.PinnedGo || got.IsDownloaded() {
			t.Fatalf("the %s run takes %+v: %v", run, got, err)
		}
		program, err := os.Stat(filepath.Join(got.GOROOT, "bin", "go"))
		if err != nil || program.Mode()&0o100 == 0 {
			t.Fatalf("the %s run cannot execute the copy: %v", run, err)
		}
	}
}

func writeProgram(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}
