package consumer

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// goal is the target of one member, with what its heartbeat reported.
type goal struct {
	epoch  int32 // the assignment epoch
	target assignor.Assignment
	// subscribed holds the ids of the topics that the member subscribes to, ascending.
	subscribed []types.UUID
	// changed is set if this request changes the subscription.
	changed bool
	// owned holds the partitions that the member reports to own. It counts only if says
	// is set: a member leaves them out of a heartbeat when nothing has changed.
	owned []Owned
	says  bool
	// ownedByOthers reports whether another member still owns a partition.
	ownedByOthers func(types.UUID, int32) bool
}

// reconcile moves a member one step towards its target assignment, at one of its
// heartbeats (CurrentAssignmentBuilder). It returns m itself if there is nothing to do.
//
// A member always gives up partitions first, and gets new ones afterwards:
//
//   - Stable: it has the target of its epoch. If there is a newer one, next finds out
//     which partitions the member has to give up. With some, it becomes
//     UnrevokedPartitions. With none, it enters the new epoch immediately.
//   - UnrevokedPartitions: the response has told it to give up the partitions in
//     Revoking. It still owns them and stays in its old epoch, so that it can commit what
//     it has processed. To confirm that it has stopped reading them, it reports in a later
//     heartbeat what it owns, without them. Then it enters the new epoch.
//   - UnreleasedPartitions: it is in the new epoch, but other members still own partitions
//     of its target. Each of its heartbeats gives it those that have become free.
//
// An example. A owns partitions 0 to 3 in epoch 5. B joins, and the target of epoch 6
// gives 2 and 3 to B:
//
//  1. B's first heartbeat: B enters epoch 6 without partitions (UnreleasedPartitions).
//  2. A's next heartbeat: A has to give up 2 and 3. It stays in epoch 5
//     (UnrevokedPartitions).
//  3. A's next heartbeat reports only 0 and 1, so 2 and 3 are free. A enters epoch 6
//     (Stable).
//  4. B's next heartbeat: B gets 2 and 3 (Stable).
//
// It would be wrong to give 2 and 3 to B as soon as A has been told to give them up, in
// step 2. A may still be processing their records, and both would read them. If A never
// confirms, its rebalance timeout removes it from the group (watchRevocation), and this
// frees its partitions.
//
// Members do not wait for each other's steps. If the target changes again while a member
// gives up partitions, it goes directly to the newest one afterwards.
func reconcile(m *Member, g *goal) (*Member, error) {
	switch m.State {
	case Stable:
		switch {
		case m.Epoch != g.epoch:
			return next(m, g, m.Epoch), nil
		case g.changed:
			return shrink(m, g), nil
		}
		return m, nil
	case UnrevokedPartitions:
		// Wait until the member reports what it owns, without the partitions to give up.
		// A heartbeat that reports nothing confirms nothing.
		if !g.owns(m.Revoking) {
			return next(m, g, m.Epoch), nil
		}
		if g.changed {
			return shrink(m, g), nil
		}
		return m, nil
	case UnreleasedPartitions:
		return next(m, g, m.Epoch), nil
	}
	// A newer version wrote a state that this one does not know. The member has to give
	// up everything and start again.
	if !g.says || len(g.owned) > 0 {
		return nil, kerrors.New(kerrors.FencedMemberEpoch, "The member is in an unknown state. It must give up all partitions and rejoin.")
	}
	return next(m, g, g.epoch), nil
}

// owns reports whether the member may still own one of the partitions in revoked: it
// reports one, or it does not report what it owns.
func (g *goal) owns(revoked []Owned) bool {
	if !g.says {
		return true
	}
	for _, o := range g.owned {
		for _, p := range o.Partitions {
			if _, ok := epochOf(revoked, o.TopicID, p); ok {
				return true
			}
		}
	}
	return false
}

func (g *goal) mayRead(topic types.UUID) bool {
	_, ok := slices.BinarySearchFunc(g.subscribed, topic, assignor.CompareIDs)
	return ok
}

// next computes the member's next assignment on the way to the target
// (computeNextAssignment). If it has to give up partitions, its epoch becomes
// revokingEpoch.
func next(m *Member, g *goal, revokingEpoch int32) *Member {
	kept, revoking := split(m.Assigned, func(t types.UUID, p int32) bool { return g.mayRead(t) && g.target.Has(t, p) })
	if len(revoking) > 0 && g.owns(revoking) {
		// Give up partitions first. The member does not enter the new epoch before that.
		n := *m
		n.State, n.Epoch, n.PrevEpoch = UnrevokedPartitions, revokingEpoch, m.Epoch
		n.Assigned, n.Revoking = kept, revoking
		return &n
	}
	assigned, withheld := g.grant(m, kept)
	n := *m
	n.State, n.Epoch, n.PrevEpoch = Stable, g.epoch, m.Epoch
	if withheld {
		n.State = UnreleasedPartitions
	}
	n.Assigned, n.Revoking = assigned, nil
	if n.samePlace(m) {
		return m
	}
	return &n
}

// grant returns kept and the other partitions of the target that no other member owns.
// withheld is true if some are still owned by others.
func (g *goal) grant(m *Member, kept []Owned) (assigned []Owned, withheld bool) {
	for _, t := range g.target {
		if !g.mayRead(t.TopicID) {
			continue
		}
		have, _ := find(kept, t.TopicID)
		o := Owned{TopicID: t.TopicID}
		grew := false
		for _, p := range t.Partitions {
			epoch := g.epoch
			if i, ok := slices.BinarySearch(have.Partitions, p); ok {
				epoch = have.Epochs[i]
			} else if _, mine := epochOf(m.Revoking, t.TopicID, p); !mine && g.ownedByOthers(t.TopicID, p) {
				withheld = true
				continue
			} else {
				grew = true
			}
			o.Partitions, o.Epochs = append(o.Partitions, p), append(o.Epochs, epoch)
		}
		if !grew && len(have.Partitions) == len(o.Partitions) {
			o = have
		}
		if len(o.Partitions) > 0 {
			assigned = append(assigned, o)
		}
	}
	return assigned, withheld
}

// shrink takes away the topics that the member does not subscribe to any more, without
// waiting for a new target (updateCurrentAssignment). The member stays in its epoch.
func shrink(m *Member, g *goal) *Member {
	kept, more := split(m.Assigned, func(t types.UUID, _ int32) bool { return g.mayRead(t) })
	if len(more) == 0 {
		return m
	}
	n := *m
	n.Epoch, n.PrevEpoch = m.Epoch, m.Epoch
	n.Assigned = kept
	if revoking := union(m.Revoking, more); g.owns(revoking) {
		n.State, n.Revoking = UnrevokedPartitions, revoking
	}
	return &n
}

// split divides owned into the partitions for which keep returns true, and the rest.
func split(owned []Owned, keep func(types.UUID, int32) bool) (kept, rest []Owned) {
	for _, o := range owned {
		yes, no := Owned{TopicID: o.TopicID}, Owned{TopicID: o.TopicID}
		for i, p := range o.Partitions {
			to := &no
			if keep(o.TopicID, p) {
				to = &yes
			}
			to.Partitions, to.Epochs = append(to.Partitions, p), append(to.Epochs, o.Epochs[i])
		}
		if len(no.Partitions) == 0 {
			kept = append(kept, o) // unchanged, so no copy is needed
			continue
		}
		rest = append(rest, no)
		if len(yes.Partitions) > 0 {
			kept = append(kept, yes)
		}
	}
	return kept, rest
}

// union merges two sets of partitions that have none in common.
func union(a, b []Owned) []Owned {
	out := slices.Clone(a)
	for _, o := range b {
		i, ok := slices.BinarySearchFunc(out, o.TopicID, func(x Owned, id types.UUID) int { return assignor.CompareIDs(x.TopicID, id) })
		if !ok {
			out = slices.Insert(out, i, o)
			continue
		}
		m := Owned{
			TopicID:    o.TopicID,
			Partitions: append(slices.Clone(out[i].Partitions), o.Partitions...),
			Epochs:     append(slices.Clone(out[i].Epochs), o.Epochs...),
		}
		sortOwned(&m)
		out[i] = m
	}
	return out
}
