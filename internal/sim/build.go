package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	"github.com/tidemark-io/tidemark/internal/sim/overlay"
)

// Player is the path of the binary that plays one seed.
type Player string

// Build compiles the player from the sources in repository. The first build takes some minutes, because every package
// depends on the changed runtime. If the changes do not fit this Go, the error is overlay.ErrOtherGo.
func Build(ctx context.Context, repository string, player Player) error {
	env := exec.CommandContext(ctx, "go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE")
	env.Dir = repository
	out, err := env.Output()
	if err != nil {
		return fmt.Errorf("go env: %w", err)
	}
	var toolchain overlay.Toolchain
	if err := json.Unmarshal(out, &toolchain); err != nil {
		return fmt.Errorf("go env: %w", err)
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
	build := exec.CommandContext(ctx, "go", "build", "-overlay", index, "-trimpath", "-buildvcs=false",
		"-gcflags=all=-dwarf=false", "-ldflags=-w", "-o", string(player), "./internal/sim/cmd/player")
	build.Dir = repository
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the simulator: %w\n%s", err, out)
	}
	return nil
}
