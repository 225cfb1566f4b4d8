package sim

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/sim/overlay"
)

// Player is the path of the binary that plays one seed.
type Player string

// Build compiles the player from the sources in repository. The first build takes some minutes, because every package
// depends on the changed runtime. If no Go can be had that the changes fit, the error is overlay.ErrOtherGo.
func Build(ctx context.Context, repository string, player Player) error {
	toolchain, err := fittingToolchain(ctx, repository)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "sim-overlay")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	index, err := overlay.Write(toolchain, repository, dir)
	if err != nil {
		return err
	}
	goCommand := filepath.Join(toolchain.GOROOT, "bin", "go")
	build := exec.CommandContext(ctx, goCommand, "build", "-overlay", index, "-trimpath", "-buildvcs=false",
		"-gcflags=all=-dwarf=false", "-ldflags=-w", "-o", string(player), "./internal/sim/cmd/player")
	build.Dir = repository
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOROOT="+toolchain.GOROOT, "GOTOOLCHAIN=local")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the simulator: %w\n%s", err, out)
	}
	return nil
}
