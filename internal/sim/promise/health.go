package promise

// What the cluster does about an unhealthy replica.
var (
	ISRKeepsItsFloor = list("no optional action shrinks an ISR below two replicas or min.insync.replicas",
		"each proposal of a leader, each transfer, and each fencing for a hung disk", "single-copy")
	LeaderIsReachable = list("no election picks an unreachable replica while a healthy one is in sync",
		"each election, against the heartbeats of its candidates", "unranked-election")
	EvictionLeavesEnough = list("an eviction leaves enough working replicas, and never takes the last one",
		"each eviction, against the heartbeats of the replicas that remain", "hasty-eviction")
)

// What clients see while a broker stays failed.
var (
	ClientsResume = list("writes and reads resume while a broker stays failed",
		"a producer with acks=all and a consumer for each partition with enough other replicas", "no-eviction")
	ReplacedLetsGo = list("a replaced leader lets go of its clients",
		"Produce, Fetch and Metadata, sent to a leader whose disk hangs or that is cut off from the controllers", "no-letting-go")
	HungObeysACLs = list("a broker with a hung disk obeys a revoked ACL", "a request on a connection from before the hang", "no-read-ahead")
)
