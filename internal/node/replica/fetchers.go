package replica

import (
	"context"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
)

// maxFetcherPartitions keeps a fetch well within the limits of a session, and of the tagged
// fields in a request.
const maxFetcherPartitions = 4000

// source is where a fetcher gets its records.
type source struct {
	leader int32
	// moves is set for the replicas that a reassignment adds or a throttle names, until they are in
	// sync. Their responses are large and may wait for a throttle. On the connection of the in-sync
	// replicas, they could hold those up for the one second that takes them out of the ISR.
	moves bool
}

// fetchers runs a fetcher for each source, and more if one is full.
type fetchers struct {
	mu      sync.Mutex
	all     []*fetcher
	closed  bool
	running sync.WaitGroup
}

// follow gives each partition to the fetcher of its current leader, or to none. It does not
// wait for a fetch that is under way: a fetcher drops the answers for partitions that it has lost.
// The leaders of mirrors follow their sources instead.
func (m *Manager) follow(parts []*Partition) {
	m.mirrors.note(parts)
	fs := &m.fetchers
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.closed {
		return
	}
	for _, p := range parts {
		var f *fetcher
		v := p.view.Load()
		if v.Role == partition.RoleFollower && v.Leader != partition.NoLeader {
			f = m.fetcherOf(p, source{leader: v.Leader, moves: p.moving()})
		}
		old := p.fetcher.Swap(f)
		if f != nil {
			f.add(p, v.LeaderEpoch)
		}
		if old != nil && old != f && old.remove(p) == 0 {
			old.stop()
			fs.all = slices.DeleteFunc(fs.all, func(f *fetcher) bool { return f == old })
		}
	}
}

// fetcherOf finds or starts the fetcher for p. The caller holds m.fetchers.mu.
func (m *Manager) fetcherOf(p *Partition, from source) *fetcher {
	if f := p.fetcher.Load(); f != nil && f.source == from {
		return f
	}
	for _, f := range m.fetchers.all {
		if f.source == from && !f.full() {
			return f
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	f := newFetcher(m, from, stop)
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
