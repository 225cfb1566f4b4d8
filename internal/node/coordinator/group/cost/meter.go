package cost

import "github.com/tidemark-io/tidemark/internal/node/coordinator"

// Meter follows one group, whose units of work have the type U. The zero value is ready to use.
type Meter[U comparable] struct {
	ended Stats // without what is stopped or away now

	startedMs int64               // when the present rebalance started; 0: there is none
	behind    map[string]struct{} // members that have not reached the target yet
	stopped   map[U]int64         // when each unit stopped
	away      map[string]int64    // when each static member left to come back
}

// Stats is what a group's rebalances have cost since this coordinator loaded it.
type Stats struct {
	Rebalances  int64 // completed: every member has reached the target
	RebalanceMs int64
	// StoppedMs is the time without an owner, summed over all units.
	StoppedMs int64
	// StaticWaitMs is the time for which static members were away that left to come back,
	// summed over these members.
	StaticWaitMs int64
	// Stopped is the number of units without an owner now.
	Stopped int
}

// Stats returns the counters. They include units that are stopped and members that are away now.
func (m *Meter[U]) Stats(now coordinator.Now) Stats {
	out := m.ended
	out.Stopped = len(m.stopped)
	for _, since := range m.stopped {
		out.StoppedMs += max(0, now.TickMs-since)
	}
	for _, since := range m.away {
		out.StaticWaitMs += max(0, now.TickMs-since)
	}
	return out
}

// Started records that the group has a new epoch.
func (m *Meter[U]) Started(now coordinator.Now) {
	if m.startedMs == 0 {
		m.startedMs = max(1, now.TickMs)
	}
}

// Retargeted records that there is a new target, which all members have to reach.
func (m *Meter[U]) Retargeted(members []string) {
	m.behind = make(map[string]struct{}, len(members))
	for _, id := range members {
		m.behind[id] = struct{}{}
	}
}

// Arrived records that a member has reached the target, or is gone.
func (m *Meter[U]) Arrived(now coordinator.Now, member string) {
	if len(m.behind) == 0 {
		return
	}
	if delete(m.behind, member); len(m.behind) == 0 {
		m.end(now)
	}
}

// Replaced records that a static member has a successor, who has to reach the target in its place.
func (m *Meter[U]) Replaced(member, successor string) {
	if _, ok := m.behind[member]; ok {
		delete(m.behind, member)
		m.behind[successor] = struct{}{}
	}
}

func (m *Meter[U]) end(now coordinator.Now) {
	if m.startedMs != 0 {
		m.ended.Rebalances++
		m.ended.RebalanceMs += max(0, now.TickMs-m.startedMs)
		m.startedMs = 0
	}
}

// Stop records that a unit has had no owner since a time, unless it has stopped before.
func (m *Meter[U]) Stop(u U, sinceMs int64) {
	if m.stopped == nil {
		m.stopped = map[U]int64{}
	}
	if _, ok := m.stopped[u]; !ok {
		m.stopped[u] = sinceMs
	}
}

// Start records that a unit has an owner.
func (m *Meter[U]) Start(u U, now coordinator.Now) {
	if since, ok := m.stopped[u]; ok {
		m.ended.StoppedMs += max(0, now.TickMs-since)
		delete(m.stopped, u)
	}
}

// Settled records that a member has reached the newest target. If all members have, no unit counts as
// stopped any more. Those without an owner do not need one: their topic was deleted, or no member reads it.
func (m *Meter[U]) Settled(now coordinator.Now) {
	if len(m.behind) == 0 {
		for u := range m.stopped {
			m.Start(u, now)
		}
	}
}

// Emptied records that the last member was removed. The application has been shut down, so no unit
// counts as stopped.
func (m *Meter[U]) Emptied(now coordinator.Now) {
	m.behind = nil
	m.Settled(now)
	m.end(now)
}

// Paused records that a static member left and will come back.
func (m *Meter[U]) Paused(now coordinator.Now, member string) {
	if m.away == nil {
		m.away = map[string]int64{}
	}
	m.away[member] = now.TickMs
}

// Returned ends the absence of a static member.
func (m *Meter[U]) Returned(now coordinator.Now, member string) {
	if since, ok := m.away[member]; ok {
		m.ended.StaticWaitMs += max(0, now.TickMs-since)
		delete(m.away, member)
	}
}
