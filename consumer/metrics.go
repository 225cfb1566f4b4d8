package consumer

import (
	"time"
)

// Stats are the totals of a consumer since Open.
type Stats struct {
	// Membership tells whether the consumer has partitions and, if not, why.
	Membership Membership
	// Delivered counts records that were fetched for processing. Restored counts those of
	// them that an earlier owner had finished, so that no handler was called.
	Delivered, Restored int64
	// Done, Retried and Quarantined count the results of handlers. Stale counts results
	// that arrived after the assignment was dropped.
	Done, Retried, Quarantined, Stale int64
	// QuarantineHeld counts quarantines that were postponed, because there was no budget
	// or no topic.
	QuarantineHeld int64
	// DeadlinePassed counts handlers that ran longer than the processing deadline.
	DeadlinePassed int64
	// CommitsOK, CommitsDeferred and CommitsLost count commits that were accepted, that
	// will be repeated, and that were refused for good.
	CommitsOK, CommitsDeferred, CommitsLost int64
	// Revokes, Losts and Assigns count partitions that were revoked, lost and assigned.
	Revokes, Losts, Assigns int64
	// RevokeTime, AssignTime and LostTime are the time spent in the rebalance callbacks.
	RevokeTime, AssignTime, LostTime time.Duration
	// OldestInFlight is the age of the oldest delivered record that is not closed.
	OldestInFlight time.Duration
	// OverDeadline counts running handlers that have passed the processing deadline.
	OverDeadline int
	// StaticWait is, for a static member, the longest time between the last progress
	// report of a partition's previous owner and its assignment to this process.
	StaticWait time.Duration
	// SincePoll and SinceCommit are the time since the last poll returned and since the
	// last accepted commit. They are negative before the first.
	SincePoll, SinceCommit time.Duration
	// Sends counts the results of Send.
	Sends SendCounts
}
