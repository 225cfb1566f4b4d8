package promise

// MirrorHasTransactions holds for a consumer with read_committed.
var MirrorHasTransactions = list("a mirror keeps the transactions of its source",
	"a consumer of each cluster, after the faults", "mirror-shows-aborted")

// MirrorStops holds also if the other records are in batches with the same offsets.
var MirrorStops = list("a mirror stops at a source that has diverged",
	"the end of the copy and mirror status, after a restore of the source", "same-ends")

// FailoverAborts holds also for a mirror that is on hold.
var FailoverAborts = list("a failover aborts the transactions that the source has left open",
	"the last stable offset and a consumer, after each failover", "open-after-failover")

// MirrorHasCommits is a promise of "mirror run".
var MirrorHasCommits = list("a copied commit moves only forward, and never beyond the copy",
	"OffsetFetch after commits at the source that are too high and too low", "commit-beyond-copy")

// MirrorFollowsStart holds with --follow-log-start. Any other mirror must keep its records.
var MirrorFollowsStart = list("a mirror follows the log start of its source if it is told to",
	"its log start after a deletion at the source", "no-source-start")
