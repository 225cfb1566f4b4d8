package log

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
)

// TakeLoad is scheduler.Scheduler.TakeLoad for a data directory.
func (m *Manager) TakeLoad(dir *logdir.Dir) (waited, throttling, work time.Duration) {
	for _, d := range m.dirs {
		if d.dir == dir {
			return d.disk.TakeLoad()
		}
	}
	return 0, 0, 0
}
