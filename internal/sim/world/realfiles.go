package world

import (
	"os"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/cli/app/contexts"
)

// realFiles is the directory for what the product does not read from a simulated disk: keys, client files and contexts.
// Each run has an empty working directory of its own. The path is relative, so that it is the same in each run.
const realFiles = "."

// writeRealFile returns the path of the file.
func (w *world) writeRealFile(name, content string) string {
	path := filepath.Join(realFiles, name)
	w.must(os.Setenv(contexts.EnvDir, realFiles))
	w.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}
