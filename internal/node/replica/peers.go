package replica

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// suspectAfterMs is how much longer than a fetch may wait its leader must be silent until that broker is dialed.
	suspectAfterMs = 3000
	// redialAfter is the pause between the attempts to reach a broker.
	redialAfter = time.Second
)

// peers is what this broker knows of how the others are doing. It implements partition.Peers. The cores call it with
// Partition.mu held, and mu here is the last lock that is taken.
type peers struct {
	m *Manager

	mu   sync.RWMutex
	byID map[int32]*peerState // only registered brokers get an entry
}

type peerState struct {
	fetchedMs int64 // see partition.Link
	health    replicahealth.Report
	// dialing is set while a goroutine tries to reach it, and unreachable from the first failure until a success.
	dialing, unreachable bool
	reachedMs            int64 // when such a goroutine last ended
}

func (ps *peers) update(id int32, change func(*peerState)) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byID[id] == nil {
		ps.byID[id] = &peerState{}
	}
	change(ps.byID[id])
}

func (ps *peers) get(id int32) peerState {
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	if p := ps.byID[id]; p != nil {
		return *p
	}
	return peerState{}
}

// Health implements partition.Peers.
func (ps *peers) Health(broker int32) replicahealth.Report {
	if broker == ps.m.opts.NodeID {
		return ps.m.opts.Health()
	}
	return ps.get(broker).health
}

// Link implements partition.Peers. While this broker was paused, it could not notice a fetch.
func (ps *peers) Link(broker int32) partition.Link {
	p := ps.get(broker)
	return partition.Link{FetchedMs: max(p.fetchedMs, ps.m.paces.absentMs()), Unreachable: p.unreachable}
}

// noteFetchOf believes only a broker that names the epoch of its registration, as checkFollower does.
func (m *Manager) noteFetchOf(in *FetchInput) {
	if b := m.broker(in.ReplicaID); !b.Known || b.Epoch != in.ReplicaEpoch {
		return
	}
	nowMs := m.opts.SteadyMs()
	m.peers.update(in.ReplicaID, func(p *peerState) {
		p.fetchedMs = max(p.fetchedMs, nowMs+int64(in.MaxWaitMs))
		p.health = in.Health
	})
}

// Unreachable returns the brokers that this one has failed to fetch from, and has not reached since.
func (m *Manager) Unreachable() []int32 {
	m.peers.mu.RLock()
	defer m.peers.mu.RUnlock()
	ids := slices.Sorted(maps.Keys(m.peers.byID))
	return slices.DeleteFunc(ids, func(id int32) bool { return !m.peers.byID[id].unreachable })
}

// dialSilentLeaders finds out whether the leaders that answer no fetch can be reached at all. The attempts go on when such
// a broker has lost its partitions, because nothing else would show that it may have them back.
func (m *Manager) dialSilentLeaders(nowMs int64) {
	silentSinceMs := nowMs - m.opts.Config.FetchWaitMaxMs - suspectAfterMs
	m.fetchers.mu.Lock()
	defer m.fetchers.mu.Unlock()
	for _, f := range m.fetchers.all {
		if m.fetchers.closed || f.heardMs.Load() > silentSinceMs {
			continue
		}
		m.peers.update(f.leader, func(p *peerState) {
			if !p.dialing && p.reachedMs <= silentSinceMs {
				p.dialing = true
				m.fetchers.running.Go(func() { m.dialUntilReached(m.menders.ctx, f.leader) })
			}
		})
	}
}

func (m *Manager) dialUntilReached(ctx context.Context, broker int32) {
	conn := leaderConn{m: m, leader: broker}
	for m.broker(broker).Known && conn.dial(ctx) != nil {
		m.peers.update(broker, func(p *peerState) { p.unreachable = true })
		if wait.Sleep(ctx, redialAfter) != nil {
			return
		}
	}
	conn.close()
	nowMs := m.opts.SteadyMs()
	m.peers.update(broker, func(p *peerState) {
		p.dialing, p.unreachable = false, false
		p.reachedMs = nowMs
	})
}
