package promise

// Restore points.
var (
	PointIsOneInstant = list("a restore point has the cluster as it was at one instant",
		"each point, against what was committed, sent and purged when all brokers held their appends", "no-hold")
	PointHasItsKeys = list("a restore point has the value that each compacted key had", "the batches of each point, against the model", "clean-during-point")
	PointIsWhole    = list("DeleteRecords makes no restore point partial", "each point before the first fault", "delete-during-point")
	PointStays      = list("a listed restore point has all its objects", "a survey of each new point, and of an old one every second", "early-prune")
	PointsCome      = list("restore points come again without a person", "a whole point after the faults", "last-attempt")
)

// Restores.
var (
	RestoreHasAll = list("a restore has the records, commits, share groups, schemas, users, ACLs and quotas of its point",
		"the restored cluster, against what was confirmed before the point, and sent after it", "no-restored-quotas")
	RestoreRepeats         = list("a restore that was interrupted can be repeated", "a kill or a power cut at any change of the disk", "no-second-restore")
	HalfRestoreDoesNotRun  = list("a node with a part of its restore refuses to start", "a start after each interruption", "start-half-restored")
	RestoreFencesProducers = list("a transactional producer from before a restore is fenced", "each answer to the last one", "old-transactions")
	RestoreGivesNewIDs     = list("a restored cluster gives no producer id or schema id again", "its first ones, against those of the original", "old-schema-ids")
	LoadRepeats            = list("a repeated load of a restored topic adds its batches once", "the log end in each answer", "load-ends-early")
	HoldDeletesNothing     = list("restore.hold deletes nothing", "the log starts and all records, before it is unset", "no-restore-hold")
)
