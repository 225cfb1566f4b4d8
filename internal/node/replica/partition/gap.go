package partition

import "github.com/tidemark-io/tidemark/internal/protocol/kerrors"

// A start may find records missing or damaged in the middle of a log. The broker reports that as a loss, so the replica
// is neither in sync nor eligible. As a follower it copies the records again:
//
//  1. It fetches as if its log ended at the gap. At its real end it would join the ISR with the gap.
//  2. An answer shows that the leader lives. Only then does the follower cut its log at the gap. It sets the later
//     records aside, because nothing shows that the leader has them all.
//
// A replica that has been elected with its gap is in sync, and the others rely on its later records. It therefore
// follows like any other until its broker starts again.

// Gap is where the first missing or damaged records of a log begin.
type Gap struct {
	Offset    int64
	LastEpoch int32 // of the record before, or -1
}

func (c *Core) mendsGap() bool { return c.gap != nil && !c.hasLed }

// fetchedAtGap is Fetched for a follower that has asked for the records of its gap.
func (c *Core) fetchedAtGap(a FetchAnswer) Step {
	leads := a.Code == kerrors.None || a.Code == kerrors.OffsetOutOfRange || a.Code == kerrors.OffsetMovedToTieredStorage
	if !leads || c.inISR { // the leader takes it out of the ISR, because it falls behind
		return Step{Action: BackOff}
	}
	return Step{Action: Truncate, Offset: c.fetchOffset(), SetAside: true}
}
