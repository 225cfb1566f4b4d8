package replica

import (
	"errors"
	"io/fs"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
)

// Strays counts the logs that lie aside in each data directory, by its path. It looks at the
// disk, because operators delete them while the broker runs. A directory that cannot be read is
// left out.
func (m *Manager) Strays() map[string]strayreport.Strays {
	all := map[string]strayreport.Strays{}
	for _, dir := range m.dirs() {
		if dir.IsOffline() {
			continue
		}
		if strays, err := straysIn(dir); err == nil {
			all[dir.Path] = strays
		}
	}
	return all
}

func straysIn(dir *logdir.Dir) (strays strayreport.Strays, err error) {
	names, err := dir.FS().List(dir.Path)
	if err != nil {
		return strays, err
	}
	for _, name := range names {
		if !log.IsStray(name) {
			continue
		}
		files, err := dir.FS().List(dir.Join(name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		strays.Count++
		for _, file := range files {
			if info, err := dir.FS().Stat(dir.Join(name, file)); err == nil {
				strays.SizeBytes += info.Size()
			}
		}
	}
	return strays, nil
}
