package partition

import (
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"

	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
)

// View is what a Core knows about its role, at one moment. It decides which requests the
// replica serves, and when an append is acknowledged.
//
// A View never changes, so many goroutines can ask it while the Core, which only one may
// use at a time, moves on. Take a new one after every input to the Core.
type View struct {
	Role           Role
	Leader         int32 // NoLeader if there is none
	LeaderEpoch    int32 // the newest one, or -1 if there was none
	PartitionEpoch int32 // the newest one, or -1 if there was none
	// Reign is the leader epoch in which this broker's unbroken leadership began. A leader
	// that is elected again does not truncate, so its appends from earlier epochs of the
	// same reign are still in the log.
	Reign int32
	// EpochStart is the log end at which this broker's leader epoch began, or
	// UnknownOffset if it does not lead.
	EpochStart int64
	// Solo is true if there are no other replicas.
	Solo bool
	// InSync is true if the metadata has this replica in the ISR.
	InSync bool
	// AwaitsBucket is true for a leader that may lack records which tiered storage has. It serves nobody until
	// Core.BucketRead.
	AwaitsBucket bool

	retiring   bool // see Core.Retire
	handedOver bool // another broker leads. This one may be too slow to read that in the metadata soon
	leaving    bool // see Core.mayBeReplacedSoon
	strict     bool // acknowledged means fsynced
	enoughISR  bool // the committed ISR is large enough to accept acks=-1
	enoughAcks bool // the maximal ISR is large enough to acknowledge acks=-1
}

// View returns the current state.
func (c *Core) View() View {
	return View{
		Role: c.role, Leader: c.leader, LeaderEpoch: c.leaderEpoch, PartitionEpoch: c.partitionEpoch,
		Reign: c.reign, EpochStart: c.epochStart, Solo: len(c.replicas) <= 1, InSync: c.inISR,
		retiring: c.retiring || c.handedOver, handedOver: c.handedOver, leaving: c.mayBeReplacedSoon(),
		AwaitsBucket: c.awaitsBucket, strict: c.cfg.Strict, enoughISR: !c.underMinISR(), enoughAcks: len(c.maximal) >= c.minISR(),
	}
}

// Serve returns the error for a request. epoch is the leader epoch that the client knows,
// or -1 if it should not be checked. With leaderOnly, only the leader serves the request.
// Otherwise followers do as well (KIP-392). Like Kafka, Serve checks the epoch first, so
// that a client with old metadata learns that its epoch is stale.
func (v *View) Serve(epoch int32, leaderOnly bool) kerrors.Code {
	if epoch != -1 && epoch != v.LeaderEpoch { // KIP-320
		if epoch < v.LeaderEpoch {
			return kerrors.FencedLeaderEpoch
		}
		return kerrors.UnknownLeaderEpoch // this broker has not heard of it yet
	}
	if v.Role == RoleLeader && !v.AwaitsBucket || v.Role == RoleFollower && !leaderOnly {
		return kerrors.None
	}
	return kerrors.NotLeaderOrFollower
}

// Acks returns the acks by which an append is admitted and acknowledged. Strict durability takes acks=1 for acks=-1,
// because a clean election can lose any record that is not committed.
func (v *View) Acks(requested int16) int16 {
	if requested == 1 && v.strict {
		return -1
	}
	return requested
}

// Admit returns the error for an append with these acks, before it is written. With too
// few in-sync replicas, only acks=-1 is refused. Other appends are written but stay
// invisible to consumers until the ISR has grown.
func (v *View) Admit(acks int16) kerrors.Code {
	switch {
	case v.Role != RoleLeader || v.retiring || v.AwaitsBucket:
		return kerrors.NotLeaderOrFollower
	case v.Acks(acks) == -1 && !v.enoughISR:
		return kerrors.NotEnoughReplicas
	}
	return kerrors.None
}

// IsHandingOver reports whether a leader has a successor, or has asked for one.
func (v *View) IsHandingOver() bool { return v.retiring || v.leaving }

// UnderMinISR reports whether a leader has fewer in-sync replicas than min.insync.replicas.
func (v *View) UnderMinISR() bool { return !v.enoughISR }

// Append is an append that the leader has written.
type Append struct {
	NextOffset int64 // the offset after its last record
	Reign      int32 // the View's, when it was written
	Acks       int16 // see View.Acks
	Marker     bool  // see Core.MarkerAppended
}

// Reached holds the offsets that the leader's log has reached since, and the state of its broker's lease.
type Reached struct {
	Durable       int64 // everything below is fsynced
	HighWatermark int64
	Lease         brokerlease.State
}

// Waits reports whether an append with these acks may have to wait for its acknowledgement (see Acked).
func (v *View) Waits(acks int16) bool { return v.Acks(acks) == -1 || acks == 1 && !v.Solo }

// Acked reports whether the outcome of an append is final, and what it is:
//   - acks=0: when it is written.
//   - acks=1: when it is written. A leader that may be replaced without knowing it waits for
//     the high watermark, or for its lease.
//   - acks=-1: when the high watermark has passed it, so that every in-sync replica has
//     it. In strict durability the high watermark waits for the fsync of each.
//
// The code is an error if too few replicas are in sync by then, or if the reign has
// ended: a new leader may have truncated the append.
func (v *View) Acked(a Append, log Reached) (done bool, code kerrors.Code) {
	switch {
	case a.Acks == 0:
		return true, kerrors.None
	case v.Role != RoleLeader || v.Reign != a.Reign:
		return true, kerrors.NotLeaderOrFollower
	case v.handedOver && log.HighWatermark < a.NextOffset:
		return true, kerrors.NotLeaderOrFollower
	case a.Acks == 1:
		return v.acksAlone(log.Lease) || log.HighWatermark >= a.NextOffset, kerrors.None
	case log.HighWatermark < a.NextOffset:
		return false, kerrors.None
	case a.Marker && log.Durable < a.NextOffset:
		return false, kerrors.None
	case !v.enoughAcks:
		return true, kerrors.NotEnoughReplicasAfterAppend
	}
	return true, kerrors.None
}

// Offsets are the offsets of a log at which a read may end.
type Offsets interface {
	LogEndOffset() int64
	HighWatermark() int64
	LastStableOffset() int64
}

// VisibleEnd returns the first offset that a reader must not see. Consumers have replica id
// -1 and see only committed records. Followers read on to the log end, even before the
// leader's fsync, so that all disks work at the same time.
func VisibleEnd(log Offsets, replicaID int32, readCommitted bool) int64 {
	switch {
	case replicaID != -1:
		return log.LogEndOffset()
	case readCommitted:
		return log.LastStableOffset()
	}
	return log.HighWatermark()
}
