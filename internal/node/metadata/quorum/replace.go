package quorum

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// A node whose log is damaged need not repair it, if the others have elected a leader without it: that leader has all
// that was ever committed. The node sets its log aside and is formatted again. From there on it is a node with a new
// disk, which votes only when it has caught up (catchup.go). Package server asks the others, and takes those steps.

// replacedSuffix ends the name of a log that waits for its removal. Apache Kafka passes it over too.
const replacedSuffix = "-delete"

// replaceableError marks a refusal of Open or ReadBootstrap.
type replaceableError struct{ error }

func (e replaceableError) Unwrap() error { return e.error }

// IsReplaceable reports whether err refuses damaged files, of which other controllers may have a good copy.
func IsReplaceable(err error) bool { return errors.As(err, new(replaceableError)) }

// SetAside takes the metadata log of dir out of service, so that Format makes a new one. With keep it becomes a stray,
// and otherwise Replaced lists it. The caller has locked dir.
func SetAside(fsys vfs.FS, dir string, keep bool) error {
	if err := removeDurably(fsys, dir, bootstrapFile); err != nil { // or an interrupted Format would pass for a whole one
		return errorf("set the metadata log aside: %w", err)
	}
	suffix := replacedSuffix
	if keep {
		suffix = segments.StraySuffix
	}
	err := fsys.Rename(filepath.Join(dir, logDirName), filepath.Join(dir, segments.RetiredName(logDirName, suffix)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errorf("set the metadata log aside: %w", err)
	}
	return fsys.SyncDir(dir)
}

// Replaced returns the paths of the logs that SetAside has left to be removed, when the new log has caught up.
func Replaced(fsys vfs.FS, dir string) (paths []string, err error) {
	names, err := fsys.List(dir)
	for _, name := range names {
		if strings.HasPrefix(name, logDirName+".") && strings.HasSuffix(name, replacedSuffix) {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths, err
}
