package replica

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
)

// maxFetcherPartitions keeps a fetch well within the limits of a session, and of the tagged
// fields in a request.
const maxFetcherPartitions = 4000

// source is where a fetcher gets its records.
type source struct {
	leader int32
	// lane is catchingUp, moving, comparing, viaBucket, or the number of a fetcher of the replicas in sync.
	lane int
}

// The replicas that nobody waits for have lanes of their own, because their responses are large and come from the leader's disk.
// On a connection of the replicas in sync, they would delay every acknowledgement. Those that a reassignment adds or a
// throttle names may also wait for that throttle.
const (
	catchingUp = -1
	moving     = -2
	// comparing has the replicas that the leader waits for, but that cannot be streamed to: they are about to join the ISR,
	// or must do something else than append. It uses Fetch, and a truncation there delays no stream.
	comparing = -3
)

// A fetcher takes about a tenth of the CPU of a loaded broker, and can use one core.
const coresPerFetcher, maxUnaskedFetchers = 4, 4

// fetchersFor returns how many fetchers copy the replicas in sync from one leader.
func fetchersFor(setting, cores int) int {
	return max(1, min(setting, cores), min(cores/coresPerFetcher, maxUnaskedFetchers))
}

// SetFetchers changes num.replica.fetchers.
func (m *Manager) SetFetchers(setting int) {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	lanes := int32(fetchersFor(setting, runtime.GOMAXPROCS(0)))
	if m.fetchers.lanes.Swap(lanes) != lanes {
		m.follow(m.table.Load().all())
	}
}

func (m *Manager) laneOf(p *Partition) int {
	switch awaited, moves := p.standing(); {
	case moves:
		return moving
	case !awaited:
		return catchingUp
	case !p.view.Load().InSync || p.needsFetch.Load():
		return comparing
	case p.readsPacks():
		return viaBucket
	}
	// The partitions that one broker leads have numbers at even distances, so those are mixed first.
	mixed := crc32.ChecksumIEEE(binary.BigEndian.AppendUint32(slices.Clone(p.tp.TopicID[:]), uint32(p.tp.Partition)))
	return int(mixed % uint32(m.fetchers.lanes.Load()))
}

// fetchers runs a fetcher for each source, and more if one is full.
type fetchers struct {
	lanes atomic.Int32 // for the replicas in sync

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
	m.assignFetchers(parts)
}

func (m *Manager) assignFetchers(parts []*Partition) {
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
			f = m.fetcherOf(p, source{leader: v.Leader, lane: m.laneOf(p)})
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
	if f := p.fetcher.Load(); f != nil && f.source == from && !f.isBlocked {
		return f
	}
	for _, f := range m.fetchers.all {
		if f.source == from && !f.isBlocked && !f.full() {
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
