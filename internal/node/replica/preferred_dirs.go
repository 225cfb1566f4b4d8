package replica

import (
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// maxPreferredDirs limits the wishes for replicas that may never come. One that is forgotten only costs a move.
const maxPreferredDirs = 10_000

// preferredDirs has the data directories that were asked for before this broker had the replicas (KIP-113).
type preferredDirs struct {
	mu          sync.Mutex // no other lock is taken while it is held
	byPartition map[types.TopicPartition]*logdir.Dir
}

func (p *preferredDirs) put(tp types.TopicPartition, dir *logdir.Dir) {
	if !types.ValidTopicName(tp.Topic) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byPartition == nil || len(p.byPartition) >= maxPreferredDirs {
		p.byPartition = map[types.TopicPartition]*logdir.Dir{}
	}
	p.byPartition[tp] = dir
}

// take returns a wish and forgets it. It returns nil if there is none.
func (p *preferredDirs) take(tp types.TopicPartition) *logdir.Dir {
	p.mu.Lock()
	defer p.mu.Unlock()
	dir := p.byPartition[tp]
	delete(p.byPartition, tp)
	return dir
}

// dirForNewLog returns the assigned directory, or if that names none, a preferred one that can still take the log. No wish
// counts while a directory is away: a log in a named directory supersedes one that comes back with it.
func (m *Manager) dirForNewLog(tp types.TopicPartition, assigned types.UUID) types.UUID {
	dir := m.dirMoves.preferred.take(tp)
	if dir == nil || !assigned.Reserved() || slices.Contains(m.CordonedDirs(), dir.ID) {
		return assigned
	}
	if m.dirFailed() || len(m.opts.AbsentDirs) > 0 || len(m.opts.LeftOutDirs) > 0 {
		return assigned
	}
	return dir.ID
}

// CordonedDirs returns the ids of the data directories that get no new replicas.
func (m *Manager) CordonedDirs() []types.UUID { return m.logs.Cordoned() }
