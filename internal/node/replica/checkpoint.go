package replica

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// highWatermarkFile is the checkpoint file in each data directory. The name is Kafka's.
const highWatermarkFile = "replication-offset-checkpoint"

// checkpoints remembers the content of each checkpoint file, so that only changed files
// are written.
type checkpoints struct {
	mu    sync.Mutex
	files map[*logdir.Dir]*checkpoint.Table
	// unsaved has the partitions whose high watermark may have changed. With recount, the files may
	// have logs that are gone.
	unsaved worklist
	recount atomic.Bool
}

// load gives every log the high watermark from the checkpoint of its data directory. A
// missing or unreadable file is not fatal, because a leader determines its high watermark
// again.
func (c *checkpoints) load(dirs []*logdir.Dir, logs *log.Manager, logger *slog.Logger) {
	c.files = map[*logdir.Dir]*checkpoint.Table{}
	c.recount.Store(true)
	found := map[*logdir.Dir]map[types.TopicPartition]int64{}
	for _, d := range dirs {
		if d.IsOffline() {
			continue
		}
		offsets, err := checkpoint.ReadOffsets(d.FS(), d.Join(highWatermarkFile))
		if err != nil {
			logger.Warn("high watermark checkpoint is unreadable, starting from the log start", "dir", d.Path, "err", err)
			continue
		}
		found[d], c.files[d] = offsets, checkpoint.TableOf(offsets)
	}
	for _, l := range logs.All() {
		hw, ok := found[l.Dir()][l.TopicPartition()]
		for i := 0; !ok && i < len(dirs); i++ { // somebody may have moved the log by hand
			hw, ok = found[dirs[i]][l.TopicPartition()]
		}
		if ok {
			l.SetHighWatermark(hw)
		}
	}
}

// SaveHighWatermarks writes the checkpoint files for logs that no Manager runs, as after a restore.
func SaveHighWatermarks(dirs []*logdir.Dir, logs *log.Manager) error {
	c := checkpoints{files: map[*logdir.Dir]*checkpoint.Table{}}
	for _, l := range logs.All() {
		c.note(l)
	}
	for _, d := range dirs {
		if file := c.files[d]; file != nil {
			if err := file.Save(d.FS(), d.Join(highWatermarkFile)); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckpointHighWatermarks writes the high watermarks of every data directory in which
// one has changed. If a write fails, the next checkpoint tries again.
func (m *Manager) CheckpointHighWatermarks() {
	c := &m.checkpoints
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recount.Store(false)
	c.unsaved.each(func(*Partition) bool { return false })
	for d, file := range c.files {
		for _, tp := range file.Partitions() {
			if l, ok := m.logs.Get(tp); !ok || l.Dir() != d {
				file.Delete(tp)
			}
		}
	}
	for _, l := range m.logs.All() {
		c.note(l)
	}
	m.writeHighWatermarks()
}

// forgetOldHighWatermarks is called before new replicas get records. The files may still have the high watermark of a
// deleted log with the same name, or one that lies above what a power cut has left. After the next crash, a follower
// would take the new records below it for committed ones, and refuse to cut them.
func (m *Manager) forgetOldHighWatermarks() {
	if m.checkpoints.recount.Load() {
		m.CheckpointHighWatermarks()
	}
}

// note puts the high watermark of l into its file's content. The caller holds c.mu.
func (c *checkpoints) note(l *log.Log) {
	if c.files[l.Dir()] == nil {
		c.files[l.Dir()] = &checkpoint.Table{}
	}
	c.files[l.Dir()].Set(l.TopicPartition(), l.HighWatermark())
}

// checkpointChanges is like CheckpointHighWatermarks, but looks only at the partitions that have changed.
func (m *Manager) checkpointChanges() {
	c := &m.checkpoints
	if c.recount.Load() {
		m.CheckpointHighWatermarks()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unsaved.each(func(p *Partition) bool {
		if v := p.view.Load(); v.check() == kerrors.None {
			c.note(v.log)
		}
		return false
	})
	m.writeHighWatermarks()
}

// writeHighWatermarks is called with m.checkpoints.mu held.
func (m *Manager) writeHighWatermarks() {
	for d, file := range m.checkpoints.files {
		if d.IsOffline() {
			continue
		}
		err := file.Save(d.FS(), d.Join(highWatermarkFile))
		if err != nil && file.FileOverstates() {
			err = errors.Join(err, removeHighWatermarks(d))
		}
		if err != nil {
			m.checkpointFailed(d, err)
		}
	}
}

// removeHighWatermarks works on a full disk too. A start can do without the file, but it believes one that says too much.
func removeHighWatermarks(d *logdir.Dir) error {
	if err := d.FS().Remove(d.Join(highWatermarkFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.FS().SyncDir(d.Path)
}

// checkpointFailed logs the error but keeps the data directory online. The checkpoint
// will be written again soon, and a full disk must not take the directory offline. Only a
// failed fsync of a log does that.
func (m *Manager) checkpointFailed(d *logdir.Dir, err error) {
	m.opts.Logger.Error("cannot write the high watermark checkpoint", "dir", d.Path, "err", err)
}

// dirs returns the data directories. Without Options.Dirs, these are the directories that
// contain logs.
func (m *Manager) dirs() []*logdir.Dir {
	if len(m.opts.Dirs) > 0 {
		return m.opts.Dirs
	}
	var out []*logdir.Dir
	for _, l := range m.logs.All() {
		if !slices.Contains(out, l.Dir()) {
			out = append(out, l.Dir())
		}
	}
	return out
}
