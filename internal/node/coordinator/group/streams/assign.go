package streams

import (
	"cmp"
	"slices"
)

// Assignor is the name of the only assignor.
const Assignor = "sticky"

// maxLooks limits among how many processes the assignor looks for the place of one standby task.
const maxLooks = 64

// candidate is a member as the assignor sees it.
type candidate struct {
	process string
	// places has the member's value of each rack-aware tag, or "".
	places []string
	// now is what it has, and before is its last target.
	now, before tasks
	// offsets says how far the copies of state on its disk are.
	offsets map[task]int64

	gets tasks
	in   *process
}

// process is the members that share a disk, and fail together.
type process struct {
	members []*candidate
	holds   map[task]bool
}

// lighter compares two processes by their tasks for each member.
func lighter(a, b *process) int {
	return cmp.Compare(len(a.holds)*len(b.members), len(b.holds)*len(a.members))
}

func fewerTasks(a, b *candidate) int { return cmp.Compare(len(a.gets), len(b.gets)) }

// dealer computes one assignment.
type dealer struct {
	members   []*candidate
	processes []*process
	// familiar lists for each task the members that know it, with the best claim first.
	familiar map[task][]*candidate
	copies   map[task][]*candidate // who has got each task
	cursor   int                   // the process that is looked at next
}

// assign fills in what each member gets. The numbers of active tasks differ by one at most, and as many as
// possible stay where they are. Each stateful task gets standbys in other processes, as far as there are any.
// The result depends only on the arguments and their order.
func assign(members []*candidate, all, stateful []task, standbys int) {
	d := &dealer{members: members, familiar: map[task][]*candidate{}, copies: map[task][]*candidate{}}
	byID := map[string]*process{}
	for _, m := range members {
		if byID[m.process] == nil {
			byID[m.process] = &process{holds: map[task]bool{}}
			d.processes = append(d.processes, byID[m.process])
		}
		m.gets, m.in = tasks{}, byID[m.process]
		m.in.members = append(m.in.members, m)
		d.introduce(m)
	}
	for t, list := range d.familiar {
		slices.SortStableFunc(list, func(a, b *candidate) int {
			return cmp.Or(cmp.Compare(b.claim(t), a.claim(t)), cmp.Compare(b.offsets[t], a.offsets[t]))
		})
	}
	d.dealActive(all)
	d.dealStandbys(stateful, min(standbys, len(d.processes)-1), len(all))
}

func (d *dealer) introduce(m *candidate) {
	note := func(t task) {
		if list := d.familiar[t]; len(list) == 0 || list[len(list)-1] != m {
			d.familiar[t] = append(list, m)
		}
	}
	for _, ts := range []tasks{m.now, m.before} {
		for t := range ts {
			note(t)
		}
	}
	for t := range m.offsets {
		note(t)
	}
}

// Reasons to give a task to a member, from the weakest to the strongest.
const (
	noClaim = iota
	wasPromised
	hasOldState
	hasCopy
	runsIt
)

func (m *candidate) claim(t task) int {
	h, holds := m.now[t]
	_, onDisk := m.offsets[t]
	_, promised := m.before[t]
	switch {
	case holds && h.role == active:
		return runsIt
	case holds:
		return hasCopy
	case onDisk:
		return hasOldState
	case promised:
		return wasPromised
	}
	return noClaim
}

func (d *dealer) give(m *candidate, t task, r role) {
	m.gets[t], m.in.holds[t] = hold{role: r}, true
	d.copies[t] = append(d.copies[t], m)
}

func (d *dealer) dealActive(all []task) {
	share, extra := len(all)/len(d.members), len(all)%len(d.members)
	take := func(m *candidate, t task) bool {
		if len(m.gets) == share && extra > 0 {
			extra--
		} else if len(m.gets) >= share {
			return false
		}
		d.give(m, t, active)
		return true
	}
	// A member that has too much keeps the low partitions of all subtopologies. So it gives away some of each,
	// and not all of the one that may be the most work.
	rest := slices.SortedStableFunc(slices.Values(all), func(a, b task) int { return cmp.Compare(a.partition, b.partition) })
	for claim := runsIt; claim > noClaim; claim-- {
		rest = slices.DeleteFunc(rest, func(t task) bool {
			return slices.ContainsFunc(d.familiar[t], func(m *candidate) bool { return m.claim(t) == claim && take(m, t) })
		})
	}
	slices.SortFunc(rest, compareTasks)
	order := d.inTurns()
	for level := 0; len(rest) > 0; level++ {
		for _, m := range order {
			if len(rest) > 0 && len(m.gets) == level && take(m, rest[0]) {
				rest = rest[1:]
			}
		}
	}
}

// inTurns returns the members in an order in which the processes take turns, each as often as its size says.
// Members that have got more than the others of their process use up its first turns.
func (d *dealer) inTurns() []*candidate {
	turn := map[*candidate]float64{}
	for _, p := range d.processes {
		for i, m := range slices.SortedStableFunc(slices.Values(p.members), func(a, b *candidate) int { return fewerTasks(b, a) }) {
			turn[m] = (float64(i) + 0.5) / float64(len(p.members))
		}
	}
	return slices.SortedStableFunc(slices.Values(d.members), func(a, b *candidate) int { return cmp.Compare(turn[a], turn[b]) })
}

// dealStandbys first leaves copies where they are, so that new ones do not take their room.
func (d *dealer) dealStandbys(stateful []task, each, actives int) {
	share := (actives + each*len(stateful) + len(d.members) - 1) / len(d.members)
	for _, onlyFamiliar := range []bool{true, false} {
		for _, t := range stateful {
			for len(d.copies[t]) <= each {
				best, known := d.freshPlace(t), d.familiarPlace(t, share)
				if known != nil && d.crowding(known, t) <= d.crowding(best, t) {
					best = known
				} else if onlyFamiliar {
					break
				}
				d.give(best, t, standby)
			}
		}
	}
}

// crowding counts how often m is in the same place as a copy of t, such as a zone.
func (d *dealer) crowding(m *candidate, t task) (n int) {
	for _, other := range d.copies[t] {
		for i, place := range m.places {
			if place == other.places[i] || place == "" {
				n++
			}
		}
	}
	return n
}

// familiarPlace returns the best of the members that know t and have room for it, or nil.
func (d *dealer) familiarPlace(t task, share int) (best *candidate) {
	for _, m := range d.familiar[t] {
		if !m.in.holds[t] && len(m.gets) < share && (best == nil || d.crowding(m, t) < d.crowding(best, t)) {
			best = m
		}
	}
	return best
}

// freshPlace returns the least busy member of the least busy process that lacks t. There must be one.
func (d *dealer) freshPlace(t task) *candidate {
	var best *process
	for looks := 0; looks < min(maxLooks, len(d.processes)) || best == nil; looks++ {
		p := d.processes[d.cursor]
		d.cursor = (d.cursor + 1) % len(d.processes)
		if !p.holds[t] && (best == nil || cmp.Or(cmp.Compare(d.crowding(p.members[0], t), d.crowding(best.members[0], t)), lighter(p, best)) < 0) {
			best = p
		}
	}
	return slices.MinFunc(best.members, fewerTasks)
}
