package streams

// States of a member, as its record has them.
const (
	stable     int8 = 1 // it has the target of its epoch
	unrevoked  int8 = 2 // it has to confirm that it has given up tasks
	unreleased int8 = 3 // it waits until others have given up tasks
)

// goal is the target of one member, with what its heartbeat has reported.
type goal struct {
	epoch  int32
	target tasks
	owned  tasks // nil if the member does not say
	// taken reports whether another member keeps this one from having a task in a role.
	taken func(task, role) bool
}

// mayOwn reports whether the member may still have one of the tasks. Silence confirms nothing.
func (g *goal) mayOwn(ts tasks) bool {
	return len(ts) > 0 && (g.owned == nil || ts.countIn(g.owned) > 0)
}

// reconcile moves a member one step towards its target (CurrentAssignmentBuilder). As in a consumer group, it
// first gives up tasks and stays in its epoch, and then gets those that are free.
func reconcile(m member, g *goal) member {
	switch {
	case m.state != unrevoked:
		return g.next(m, m.epoch)
	case g.mayOwn(m.revoking):
		return m
	}
	return g.next(m, min(m.epoch+1, g.epoch))
}

// next returns the member after its next step. If it has to give up tasks, its epoch becomes revokingEpoch.
func (g *goal) next(m member, revokingEpoch int32) member {
	n := m
	n.previousEpoch = m.epoch
	if n.assigned, n.revoking = g.split(m.assigned); g.mayOwn(n.revoking) {
		n.state, n.epoch = unrevoked, revokingEpoch
		return n
	}
	n.state, n.epoch, n.revoking = stable, g.epoch, nil
	for t, want := range g.target {
		switch {
		case n.assigned.has(t, want.role):
		case g.taken(t, want.role):
			n.state = unreleased
		case want.role == active:
			n.assigned[t] = hold{active, g.epoch}
		default:
			n.assigned[t] = hold{role: want.role}
		}
	}
	return n
}

// split divides a member's tasks into those that it keeps and those that it gives up. A task that only changes
// its role is kept throughout, because the client would otherwise close it and lose state that is in memory.
func (g *goal) split(assigned tasks) (kept, revoking tasks) {
	kept, revoking = tasks{}, tasks{}
	for t, h := range assigned {
		switch want, wanted := g.target[t]; {
		case !wanted:
			revoking[t] = h
		case want.role == active: // a copy stays one until the task is free
			kept[t] = h
		case h.role == active: // the next owner waits for the confirmation
			kept[t], revoking[t] = hold{role: want.role}, h
		default:
			kept[t] = hold{role: want.role}
		}
	}
	return kept, revoking
}
