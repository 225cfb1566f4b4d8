package partition

import "slices"

// A log may lack records before its end: a segment is gone or damaged. Such a gap is filled in place, from another
// replica, and the log end never moves for that. So the gap costs no other replica a record, whoever leads.
//
// A follower with a gap does not fetch, so it does not join the ISR. There are three exceptions:
//
//   - Its leader lacks the records too (GapIsShared). The two are equal then. Or the follower only has damaged batches,
//     and no room to replace them.
//   - It is in the ISR already, because it has found the gap while it ran. Producers wait for it.
//   - It keeps committed records that its leader lacks, and has to say so (committed.go).

// AwaitsMend reports whether this follower fetches nothing until its gap is filled.
func (c *Core) AwaitsMend() bool {
	return c.role == RoleFollower && c.hasGap && !c.inISR && c.kept == nil && c.gapSharedIn != c.leaderEpoch
}

// GapIsShared notes that the leader of leaderEpoch cannot fill the gap.
func (c *Core) GapIsShared(leaderEpoch int32) Effects {
	c.gapSharedIn = leaderEpoch
	return c.effects()
}

// LogMended records that a gap has come or gone. The log start may have risen over it.
func (c *Core) LogMended(log LogEnds) Effects {
	c.hasGap, c.hasOnlyGap = log.HasGap, log.HasOnlyGap
	c.localStart = log.Local
	c.logStart = max(c.logStart, log.Start)
	return c.raise(min(max(c.logStart, c.localStart), c.logEnd))
}

// GapSources returns the brokers to ask for missing records, or false while there is no leader. A follower asks only its
// leader, which asks everybody for what it lacks itself. Those in the ISR come first.
func (c *Core) GapSources() ([]int32, bool) {
	if c.role != RoleLeader {
		return []int32{c.leader}, c.role == RoleFollower && c.leader != NoLeader
	}
	var sources []int32
	for _, id := range slices.Concat(c.committed, c.replicas) {
		if id != c.cfg.NodeID && !slices.Contains(sources, id) {
			sources = append(sources, id)
		}
	}
	return sources, true
}
