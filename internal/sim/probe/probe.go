package probe

import "time"

var (
	// Broken reports whether the sabotage with a name is switched on. It is called wherever that would take effect.
	Broken = func(string) bool { return false }
	// Mark is called by a branch that refuses or fences, with its name.
	Mark = func(string) {}
	// Count notes that a check inside a node has had something to judge.
	Count = func(string) {}
	// BelowFloor is called by the check of the ISR floor when it fails.
	BelowFloor = func(string) {}
	// BadElection is called by the check of elections when it fails.
	BadElection = func(string) {}
	// BadEviction is called by the check of evictions when it fails.
	BadEviction = func(string) {}
	// Streams reports whether two brokers use the replication stream. Otherwise one acts as the previous release does.
	Streams = func(_, _ int32) bool { return true }
	// Followed is called by a follower that has read a frame of a leader.
	Followed = func(_, _ int32) {}
	// Proved is called by a leader that concludes that a follower has run within some time.
	Proved = func(_, _ int32, _ time.Duration) {}
	// PackLimits returns the sizes of the smallest pack that is uploaded, and of a full one.
	PackLimits = func() (minBytes, maxBytes int) { return 1, 1 << 20 }
	// Unpacked is called by a follower that has appended records from a pack.
	Unpacked = func(Pointer) {}
	// Step is called before an engine takes a lock or changes a log, with the name of the place. It may let time pass.
	Step = func(string) {}
)

// Pointer is a place in a pack, and the records that a follower has got from there.
type Pointer struct {
	Topic     string
	Partition int32
	// LeaderEpoch is the one that the follower follows.
	LeaderEpoch int32
	PackTimeMs  int64
	PackRandom  uint64
	Position    int32
	Records     []byte
}
