package promise

// What the cluster does about an unhealthy replica.
var (
	ISRKeepsItsFloor = list("no optional action shrinks an ISR below two replicas or min.insync.replicas",
		"each proposal of a leader, each transfer, and each fencing for a hung disk", "single-copy")
	LeaderIsReachable = list("no election picks an unreachable replica while a healthy one is in sync",
		"each election, against the heartbeats of its candidates", "unranked-election")
)
