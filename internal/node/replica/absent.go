package replica

import (
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A disk may be left out of log.dirs by mistake, or be mounted over the directory that the node has formatted in its
// place. If an only replica began again empty then, it would give its offsets out a second time, and its log could not
// come back. So it stays offline until a person decides: with "accept-loss", or by formatting a new disk.

// mayBeInAbsentDir reports whether a partition that has no log here has to wait for a directory. That is one of
// Options.AbsentDirs, or assigned, which this broker does not have. A replica that is being added has nothing yet, and a
// partition that this broker gets after its start never was on such a disk.
func (m *Manager) mayBeInAbsentDir(reg *image.Partition, assigned types.UUID) bool {
	hasNewDisk := slices.ContainsFunc(m.dirs(), func(d *logdir.Dir) bool { return d.Unused })
	hasVanished := !assigned.Reserved() && !hasNewDisk && !m.dirFailed()
	if m.caughtUp || len(m.opts.AbsentDirs) == 0 && !hasVanished {
		return false
	}
	holders := slices.DeleteFunc(slices.Clone(reg.Replicas), func(id int32) bool { return slices.Contains(reg.AddingReplicas, id) })
	return slices.Equal(holders, []int32{m.opts.NodeID})
}

func (m *Manager) errAbsentDir(tp types.TopicPartition, assigned types.UUID) error {
	if len(m.opts.AbsentDirs) == 0 {
		return kerrors.New(kerrors.KafkaStorageError, "%s has no other replica, and was in the data directory with the id %s. If a disk was mounted "+
			"over that, stop the node, unmount the disk, start the node, and give the partition a second replica. "+
			"Or give its records up with \"tidemark cluster accept-loss\"", tp, assigned)
	}
	return kerrors.New(kerrors.KafkaStorageError, "%s has no other replica, and may be in %s, which log.dirs no longer names: stop the node and put "+
		"that disk back into log.dirs, or give its records up with \"tidemark cluster accept-loss\"",
		tp, strings.Join(m.opts.AbsentDirs, " or "))
}

// AwaitsAbsentDir reports whether a partition is offline because its log may be in one of Options.AbsentDirs. Call it
// after SetStraysAside.
func (m *Manager) AwaitsAbsentDir() bool {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	for _, p := range m.table.Load().all() {
		if p.awaitsDir {
			return true
		}
	}
	return false
}

// isUnplacedOnlyReplica reports whether the metadata names no directory for an only replica. The controller must learn
// that at once, because nothing else would show that a mount has hidden the log.
func (m *Manager) isUnplacedOnlyReplica(lp image.LocalPartition) bool {
	assigned, _ := lp.After.Directory(m.opts.NodeID)
	return len(lp.After.Replicas) == 1 && assigned.Reserved()
}
