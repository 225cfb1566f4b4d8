package partition

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// A leader that was elected cleanly has every committed record, unless its disk has lied, for example because it was
// restored from an old copy. Only a follower can notice that: the leader asks it to cut below its high watermark.
//
//  1. The follower keeps its log (Keep). From then on it fetches as if it had made the cut, appends nothing, and
//     says that it keeps committed records. So it acknowledges only records that both logs have.
//  2. If that position is enough to join the ISR, the follower has all that the leader has committed, and more. The
//     leader then asks the controller to let that follower lead (yieldTo).
//  3. Otherwise each of the two has committed records that the other lacks. The follower stays out of the ISR, and
//     a person has to choose.
//
// After an unclean election the follower does cut, and sets the records aside.

// keptTail describes the end of a follower's log, which it keeps although its leader lacks it.
type keptTail struct {
	from      int64 // the logs may agree only below this offset
	lastEpoch int32 // of the record before that offset
}

// KeptRecords returns the offsets of the committed records that this follower keeps although its leader lacks them.
func (c *Core) KeptRecords() (from, end int64, keeps bool) {
	if c.kept == nil || c.role != RoleFollower {
		return 0, 0, false
	}
	return max(c.kept.from, c.logStart, c.localStart), c.hw, true
}

// cutOrKeep decides about the records from cut.from on, which the leader lacks.
func (c *Core) cutOrKeep(cut keptTail, a FetchAnswer, log Epochs) Step {
	first := max(cut.from, c.logStart, c.localStart, a.LogStart)
	committed := first < c.hw && !a.OnlyGap
	// Compaction may have removed whole epochs from the leader's log. The epoch that it names then ends above all
	// records that this follower knows to be committed, and the leader lacks none of them.
	leaderLacks := committed && a.Diverging.EndOffset < c.hw
	if c.kept != nil || leaderLacks && c.committedSinceUncleanElection(log) {
		c.kept = &cut
		c.leaderHW = UnknownOffset
		return Step{Action: Keep, Offset: cut.from}
	}
	// A follower hears of a commit one fetch later, and its checkpoint later still. After an unclean election, the
	// records above its high watermark may therefore have been acknowledged too.
	afterUnclean := log.LatestEpoch() < c.cleanSince
	return Step{Action: Truncate, Offset: cut.from, SetAside: committed || first < c.logEnd && (afterUnclean || c.yielded)}
}

// committedSinceUncleanElection reports whether the last committed record was written after the last election that
// may have lost records. Every later leader must have that record, and all before it.
func (c *Core) committedSinceUncleanElection(log Epochs) bool {
	if !c.cleanIsComplete {
		return false
	}
	if c.cleanSince == 0 {
		return true
	}
	_, olderEnd := log.EndOffsetForEpoch(c.cleanSince - 1)
	return 0 <= olderEnd && olderEnd < c.hw
}

// fetchedWhileKeeping is Fetched for a follower that keeps committed records, and an answer without a diverging epoch.
func (c *Core) fetchedWhileKeeping(a FetchAnswer) Step {
	switch {
	case a.LogStart >= c.hw: // retention or DeleteRecords has passed all of these offsets
		return Step{Action: Truncate, Offset: c.kept.from, SetAside: true}
	case a.Code != kerrors.None:
		return Step{Action: BackOff}
	}
	return Step{Action: Keep, Offset: c.kept.from}
}

// yieldTo proposes that a follower leads which keeps committed records, if it has all that this leader has committed.
// The other followers leave the ISR, because they have copied this log and lack those records too.
func (c *Core) yieldTo(nowMs int64, r *remote) *AlterPartition {
	if !c.mayJoin(r) {
		return nil
	}
	alter := c.transfer(nowMs, LacksCommitted, []int32{c.cfg.NodeID, r.id})
	if alter == nil {
		return nil
	}
	if !slices.Contains(c.committed, r.id) {
		c.maximal = append(slices.Clone(c.committed), r.id)
	}
	c.yielded = true
	return alter
}
