package replica

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/storage/log"
	"github.com/tidemark-io/tidemark/internal/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/types"
)

// highWatermarkFile is the checkpoint file in each data directory. The name is Kafka's.
const highWatermarkFile = "replication-offset-checkpoint"

// checkpoints remembers the content of each checkpoint file, so that only changed files
// are written.
type checkpoints struct {
	mu      sync.Mutex
	written map[*logdir.Dir]map[types.TopicPartition]int64
	// unsaved has the partitions whose high watermark may have changed. With recount, there may be other
	// logs than the files have, or a write has failed.
	unsaved worklist
	recount atomic.Bool
}

// load gives every log the high watermark from the checkpoint of its data directory. A
// missing or unreadable file is not fatal, because a leader determines its high watermark
// again.
func (c *checkpoints) load(dirs []*logdir.Dir, logs *log.Manager, logger *slog.Logger) {
	c.written = map[*logdir.Dir]map[types.TopicPartition]int64{}
	for _, d := range dirs {
		if d.IsOffline() {
			continue
		}
		offsets, err := checkpoint.ReadOffsets(d.FS(), d.Join(highWatermarkFile))
		if err != nil {
			logger.Warn("high watermark checkpoint is unreadable, starting from the log start", "dir", d.Path, "err", err)
			continue
		}
		c.written[d] = offsets
	}
	for _, l := range logs.All() {
		if hw, ok := c.written[l.Dir()][l.TopicPartition()]; ok {
			l.SetHighWatermark(hw)
		}
	}
}

// CheckpointHighWatermarks writes the high watermarks of every data directory in which
// one has changed. If a write fails, the next checkpoint tries again.
func (m *Manager) CheckpointHighWatermarks() {
	c := &m.checkpoints
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recount.Store(false)
	c.unsaved.each(func(*Partition) bool { return false })
	byDir := map[*logdir.Dir]map[types.TopicPartition]int64{}
	for _, l := range m.logs.All() {
		d := l.Dir()
		if byDir[d] == nil {
			byDir[d] = map[types.TopicPartition]int64{}
		}
		byDir[d][l.TopicPartition()] = l.HighWatermark()
	}
	for _, d := range m.dirs() {
		if !maps.Equal(byDir[d], c.written[d]) {
			m.writeHighWatermarks(d, byDir[d])
		}
	}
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
	changed := map[*logdir.Dir]bool{}
	c.unsaved.each(func(p *Partition) bool {
		if v := p.view.Load(); v.check() == kerrors.None {
			offsets, tp, hw := c.written[v.log.Dir()], p.tp.TopicPartition(), v.log.HighWatermark()
			if old, ok := offsets[tp]; ok && old != hw { // a new one is left to the recount
				offsets[tp], changed[v.log.Dir()] = hw, true
			}
		}
		return false
	})
	for d := range changed {
		m.writeHighWatermarks(d, c.written[d])
	}
}

// writeHighWatermarks is called with m.checkpoints.mu held.
func (m *Manager) writeHighWatermarks(d *logdir.Dir, offsets map[types.TopicPartition]int64) {
	c := &m.checkpoints
	if d.IsOffline() {
		return
	}
	c.written[d] = offsets
	if err := checkpoint.WriteOffsets(d.FS(), d.Join(highWatermarkFile), offsets); err != nil {
		m.checkpointFailed(d, err)
		delete(c.written, d)
		c.recount.Store(true)
	}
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
