package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/sim/overlay"
)

// fittingToolchain returns the installed Go if the overlay fits it, and otherwise overlay.PinnedGo, which the go command
// finds in the PATH or downloads. So the simulator does not keep the product from a newer Go.
func fittingToolchain(ctx context.Context, repository string) (overlay.Toolchain, error) {
	installed, err := findToolchain(ctx, repository, "local")
	if err == nil && installed.Check() == nil {
		return installed, nil
	}
	pinned, err := findToolchain(ctx, repository, overlay.PinnedGo)
	if err != nil {
		return overlay.Toolchain{}, fmt.Errorf("%w: %w", overlay.ErrOtherGo, err)
	}
	if pinned.IsDownloaded() {
		return copyToolchain(pinned)
	}
	return pinned, nil
}

// findToolchain asks the go command which Go it runs for a value of GOTOOLCHAIN.
func findToolchain(ctx context.Context, repository, name string) (toolchain overlay.Toolchain, err error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE")
	cmd.Dir = repository
	cmd.Env = append(os.Environ(), "GOROOT=", "GOTOOLCHAIN="+name)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return toolchain, fmt.Errorf("GOTOOLCHAIN=%s go env: %w: %s", name, err, bytes.TrimSpace(stderr.Bytes()))
	}
	err = json.Unmarshal(out, &toolchain)
	return toolchain, err
}

// copyToolchain copies a downloaded Go into the user's cache directory, unless an earlier run has.
func copyToolchain(downloaded overlay.Toolchain) (overlay.Toolchain, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return overlay.Toolchain{}, err
	}
	copied := downloaded
	copied.GOROOT = filepath.Join(cache, "tidemark-simulator", filepath.Base(downloaded.GOROOT))
	if _, err := os.Stat(copied.GOROOT); err == nil {
		return copied, nil
	}
	unfinished := fmt.Sprintf("%s.%d", copied.GOROOT, os.Getpid())
	defer os.RemoveAll(unfinished)
	if err := os.CopyFS(unfinished, os.DirFS(downloaded.GOROOT)); err != nil {
		return overlay.Toolchain{}, err
	}
	err = os.Rename(unfinished, copied.GOROOT)
	if os.IsExist(err) {
		return copied, nil // another process has finished first
	}
	return copied, err
}
