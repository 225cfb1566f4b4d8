package replica

import (
	"context"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/partition"
)

// maxFetcherPartitions keeps a fetch well within the limits of a session, and of the tagged
// fields in a request.
const maxFetcherPartitions = 4000

// fetchers runs a fetcher for each broker that leads a partition of this one, and more if
// one is full.
type fetchers struct {
	mu      sync.Mutex
	all     []*fetcher
	closed  bool
	running sync.WaitGroup
}

// follow gives each partition to the fetcher of its current leader, or to none. It does not
// wait for a fetch that is under way: the core ignores answers from an earlier epoch.
func (m *Manager) follow(parts []*Partition) {
	fs := &m.fetchers
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.closed {
		return
	}
	for _, p := range parts {
		var f *fetcher
		if v := p.view.Load(); v.Role == partition.RoleFollower && v.Leader != partition.NoLeader {
			f = m.fetcherOf(p, v.Leader)
			f.add(p, v.LeaderEpoch)
		}
		if old := p.fetcher.Swap(f); old != nil && old != f && old.remove(p) == 0 {
			old.stop()
			fs.all = slices.DeleteFunc(fs.all, func(f *fetcher) bool { return f == old })
		}
	}
}

// fetcherOf finds or starts the fetcher for p. A partition keeps its fetcher while the leader
// stays, so two never write to its log in one epoch. The caller holds m.fetchers.mu.
func (m *Manager) fetcherOf(p *Partition, leader int32) *fetcher {
	if f := p.fetcher.Load(); f != nil && f.leader == leader {
		return f
	}
	for _, f := range m.fetchers.all {
		if f.leader == leader && !f.full() {
			return f
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	f := newFetcher(m, leader, stop)
	m.fetchers.all = append(m.fetchers.all, f)
	m.fetchers.running.Go(func() { f.run(ctx) })
	return f
}

// close stops all fetchers, and waits until none writes to a log any more.
func (fs *fetchers) close() {
	fs.mu.Lock()
	for _, f := range fs.all {
		f.stop()
	}
	fs.closed = true
	fs.mu.Unlock()
	fs.running.Wait()
}
