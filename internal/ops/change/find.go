package change

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// MayBeIn reports whether dir has the plan of a change, or cannot be looked into.
func MayBeIn(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, planFile))
	return !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}
