package logdir

import (
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// AnyIgnoresCase reports whether one of the directories is on a case-insensitive file system, as is the default on macOS.
// It only reads. A directory that cannot be read does not count.
func (s *Set) AnyIgnoresCase(fsys vfs.FS) bool {
	shouted := strings.ToUpper(MetaPropertiesFile)
	return slices.ContainsFunc(s.Dirs, func(d *Dir) bool {
		if _, err := fsys.Stat(d.Join(shouted)); err != nil {
			return false
		}
		listed, err := fsys.List(d.Path)
		return err == nil && !slices.Contains(listed, shouted)
	})
}
