package log

import (
	"errors"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// keepRowsOfCompleteCopies keeps a checkpoint from dropping the log start and the cleaner's offset of a copy that
// settleFutures may still put into service.
func (d *dataDir) keepRowsOfCompleteCopies(inv *inventory.Inventory) {
	for _, left := range inv.Futures {
		if strings.HasSuffix(left.Path, completeSuffix) && inv.Logs[left.Partition] == nil {
			d.keepRow(left.Partition, inv.Known.Partitions.Get(left.Partition))
		}
	}
}

// settleFutures deals with the copies that the last process has left, when all logs are loaded.
// Future.Switch lists the states that it may find. A lack of descriptors ends the start, as in loadAll.
func (m *Manager) settleFutures() error {
	m.background.Wait() // the logs of failed data directories leave the table
	for _, complete := range []bool{true, false} {
		for _, d := range m.dirs {
			for _, left := range d.futures {
				if d.err() == nil && strings.HasSuffix(left.Path, completeSuffix) == complete {
					if err := d.settleFuture(*left, complete); vfs.IsNotOpened(err) {
						return err
					} else if err != nil {
						d.offline(err)
					}
				}
			}
		}
	}
	for _, d := range m.dirs {
		d.futures = nil
	}
	m.background.Wait() // the same for those that have failed just now
	return nil
}

func (d *dataDir) settleFuture(left inventory.Log, complete bool) error {
	m, tp := d.m, left.Partition
	current, ok := m.Get(tp)
	switch {
	case ok:
		if complete {
			d.releaseRow(tp)
		}
		// The source may have been truncated or cleaned without this copy, so only the wish counts.
		if current.home != d && current.Future() == nil {
			if _, err := m.BeginFuture(tp, d.dir.ID); err != nil {
				d.logger.Warn("a move between data directories cannot begin again; the log stays where it is", "partition", tp.String(), "error", err)
			}
		}
		to := d.dir.Join(retiredName(tp, deleteSuffix))
		if err := m.o.FS.Rename(left.Path, to); err != nil && !complete {
			_ = d.storage(err, "remove a copy of "+tp.String()) // after a shortage, the next start tries again
			return nil
		} else if err != nil {
			return err
		}
		d.removeTree(tp, to)
		return d.syncNames()
	case complete:
		d.logger.Info("finishing a move between data directories", "partition", tp.String())
		if _, err := d.checkName(tp); err != nil {
			return err
		}
		to := d.dir.Join(tp.String())
		if err := errors.Join(m.o.FS.Rename(left.Path, to), d.syncNames()); err != nil {
			return err
		}
		left.Path = to
		if err := errors.Join(d.loadOne(&left, make(chan struct{}, 1)), d.lost.Save()); err != nil {
			return err
		}
		d.releaseRow(tp)
		d.mu.Lock()
		delete(d.stale, tp)
		d.mu.Unlock()
		d.checkpointWithin(0)
		return nil
	}
	// The controller may have been told already that the replica is in this directory. It must not
	// take a new, empty log here for the complete one.
	d.logger.Warn("a log was being moved here, and the data directory that has it is offline or gone", "partition", tp.String(), "copy", left.Path)
	m.mu.Lock()
	m.stranded = append(m.stranded, strandedFuture{d, tp, left.Path})
	m.mu.Unlock()
	return d.markLoss(tp)
}

// strandedFuture is a part of a log whose source the start has not found.
type strandedFuture struct {
	home *dataDir
	tp   types.TopicPartition
	path string
}

// Stranded reports whether the start has found an unfinished copy of a partition, and no log. It returns
// the id of the copy's data directory.
func (m *Manager) Stranded(tp types.TopicPartition) (types.UUID, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	i := slices.IndexFunc(m.stranded, func(s strandedFuture) bool { return s.tp == tp })
	if i < 0 {
		return types.UUID{}, false
	}
	return m.stranded[i].home.dir.ID, true
}

// SetStrandedAside turns those copies into strays. Call it if no data directory has failed, so that
// their sources are gone for good. They may be all that is left of a partition.
func (m *Manager) SetStrandedAside() {
	m.mu.Lock()
	stranded := m.stranded
	m.stranded = nil
	m.mu.Unlock()
	for _, s := range stranded {
		d, path := s.home, s.home.dir.Join(retiredName(s.tp, straySuffix))
		err := d.forget(s.tp) // a start takes a recovery point without its log for a loss
		if err == nil {
			err = m.o.FS.Rename(s.path, path)
		}
		if d.storage(err, "set a copy of "+s.tp.String()+" aside") != nil {
			path = s.path
		}
		m.mu.Lock()
		m.strays = append(m.strays, path)
		m.mu.Unlock()
	}
}
