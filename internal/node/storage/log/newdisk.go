package log

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// MarkIfUnused makes the next start report lost records, if no broker has kept logs in dir yet.
// It is for a new disk that may have got the id of the one it replaces: the controller would
// take it for the old one, with all its records.
func MarkIfUnused(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(filepath.Join(dir, checkpoint.RecoveryPointFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return checkpoint.WriteFile(fsys, filepath.Join(dir, lostFile), nil)
}
