package quorum

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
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

// BeginReplacing reports whether the node is to be a voter with its new log: it is one now, or was about to become one.
// Its next step removes the old voter, after which the cluster cannot tell it from a controller that a person has
// removed. So the answer is kept in a directory that Replaced lists. The caller has locked dir.
func BeginReplacing(fsys vfs.FS, dir string, isVoter bool) (wantsVote bool, err error) {
	note := filepath.Join(dir, logDirName+"."+strings.Repeat("0", 32)+replacedSuffix)
	wantsVote = isVoter
	for _, path := range []string{note, filepath.Join(dir, logDirName)} {
		wished, _ := exists(fsys, filepath.Join(path, joinFile)) // the old log may be damaged in any way
		wantsVote = wantsVote || wished
	}
	err = fsys.MkdirAll(note)
	if err == nil && wantsVote {
		err = checkpoint.WriteFile(fsys, filepath.Join(note, joinFile), nil)
	}
	if err != nil {
		return false, errorf("replace the metadata log: %w", err)
	}
	return wantsVote, fsys.SyncDir(dir)
}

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
