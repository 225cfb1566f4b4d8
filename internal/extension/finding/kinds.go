package finding

// specs has every kind, in the order of this file.
var specs []Spec

func define(k Kind, usual Severity, alerts ...string) Kind {
	specs = append(specs, Spec{k, usual, alerts})
	return k
}

// The kinds that concern brokers, partitions and the quorum.
var (
	RecordsLost          = define("records_lost", Critical, "RecordsLost")
	RecordsMissing       = define("records_missing", Critical, "RecordsMissing")
	ClusterUnreachable   = define("cluster_unreachable", Critical, "ClusterUnreachable")
	QuorumLost           = define("quorum_lost", Critical, "NoController")
	PartitionsOffline    = define("partitions_offline", Critical, "PartitionWithoutLeader")
	UnderMinISR          = define("under_min_isr", Critical, "WritesRefused")
	ReplicasOffline      = define("replicas_offline", Critical, "RecordsMissing")
	DiskOffline          = define("disk_offline", Critical, "DataDirectoryOffline")
	DiskFull             = define("disk_full", Critical, "DiskFull")
	DiskHung             = define("disk_hung", Critical, "FsyncHangs")
	CertificateExpired   = define("certificate_expired", Critical, "CertificateExpires")
	MemoryExhausted      = define("memory_exhausted", Critical, "MemoryIsUsedUp")
	BrokerDown           = define("broker_down", Critical, "BrokerDown")
	ACLsNotEnforced      = define("acls_not_enforced", Critical, "ACLsNotEnforced")
	TieredReadsFailing   = define("tiered_reads_failing", Critical, "TieredReadsFail")
	MirrorHeld           = define("mirror_held", Critical, "MirrorHeld")
	BrokerUnreachable    = define("broker_unreachable", Warning, "NodeDegraded")
	UnderReplicated      = define("under_replicated", Warning, "ReplicasMissing")
	DiskSlow             = define("disk_slow", Warning, "DiskSlow")
	MetadataLagging      = define("metadata_lagging", Warning, "NodeDegraded")
	VoterLagging         = define("voter_lagging", Warning, "NodeDegraded")
	BucketUnavailable    = define("bucket_unavailable", Warning, "NodeDegraded")
	BucketBypassed       = define("bucket_bypassed", Warning, "NodeDegraded")
	DiskFilling          = define("disk_filling", Warning, "DiskFillsUp")
	MemoryLow            = define("memory_low", Warning, "MemoryFillsUp")
	CertificateExpiring  = define("certificate_expiring", Warning, "CertificateExpires")
	ConfigMismatch       = define("config_mismatch", Warning, "NodeDegraded")
	RetentionHeld        = define("retention_held", Warning, "NodeDegraded")
	RestorePointOverdue  = define("restore_point_overdue", Warning, "RestorePointTooOld", "RestorePointsNotTaken")
	RestorePointBacklog  = define("restore_point_backlog", Warning, "RestorePointsPileUp")
	RestoreHold          = define("restore_hold", Warning, "RestoreHoldForgotten")
	EphemeralStorage     = define("ephemeral_storage", Warning, "ClusterAtRisk")
	LowReplicationFactor = define("low_replication_factor", Warning, "ClusterAtRisk")
	TwoVoters            = define("two_voters", Warning, "ClusterAtRisk")
	ACLsDisabled         = define("acls_disabled", Warning, "ClusterAtRisk")
	StrayLogs            = define("stray_logs", Info, "ClusterAtRisk")
)

// The kinds that concern a node's background work. The node records them in its history.
var (
	TransactionHanging = define("transaction_hanging", Critical, "PartitionHasHangingTransaction", "TransactionHangs")
	TransactionTorn    = define("transaction_torn", Critical, "TransactionTorn")
	MirrorDisconnected = define("mirror_disconnected", Critical, "MirrorCutOff")
	CompactionFailing  = define("compaction_failing", Warning, "CompactionFails")
	MirrorLagging      = define("mirror_lagging", Warning, "MirrorBehindInTime", "MirrorBehindInRecords")
	MirrorCommitsStale = define("mirror_commits_stale", Warning, "MirrorCommitsNotCopied")
	TieredUploadsLate  = define("tiered_uploads_late", Warning, "TieredUploadsOverdue", "TieredUpkeepFails")
)

// The kinds that concern one consumer group.
var (
	RecordsExpired      = define("records_expired", Critical, "RecordsExpiredUnread")
	RecordsSkipped      = define("records_skipped", Critical, "ConsumerSkipsRecords")
	RecordsUnfinished   = define("records_unfinished", Critical, "ConsumerSkipsRecords", "ConsumerGivesUpRecords")
	RecordsPossiblyLost = define("records_possibly_lost", Warning, "RecordsPossiblyLost")
	GroupLate           = define("group_late", Warning, "ConsumerStalled", "ConsumerGone", "ConsumerTooSlow", "ConsumerAbandoned")
)
