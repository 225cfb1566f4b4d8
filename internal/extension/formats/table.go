package formats

// StopLeases is the name of the format in which the metadata log has the stop leases.
const StopLeases Name = "StopLeases"

// Mirrors is the name of the settings that make a topic a mirror. An older leader would pass over them, and accept
// producers.
const Mirrors Name = "Mirrors"

// Truncation is the name of the settings under which replicas truncate a rolled-back topic. An older one would keep the
// records.
const Truncation Name = "Truncation"

// Tiering is the name of the setting that a tiered topic has, and of the file of its logs. An older node would raise the
// log start to the first segment.
const Tiering Name = "Tiering"

// SchemaOptions is the name of the aliases, compatibility groups, and default and overriding metadata and rules in the
// configs of the schema registry. An older broker would register schemas as if they were not set.
const SchemaOptions Name = "SchemaOptions"

// table has one row for each of our own formats. After a change, run
// "go test ./internal/extension/formats -update" to rewrite docs/formats/versions.md.
var table = []Format{
	// The metadata log.
	{Name: "GrownTime", Where: "tag 10000 of PartitionRecord", Constant: "recordschema.grownTimeTag"},
	{Name: "Fsynced", Where: "tag 10001 of PartitionRecord and PartitionChangeRecord", Constant: "recordschema.fsyncedTag"},
	{Name: "Restarted", Where: "tag 10002 of PartitionRecord and PartitionChangeRecord", Constant: "recordschema.restartedTag"},
	{Name: "CleanSince", Where: "tag 10003 of PartitionRecord", Constant: "recordschema.cleanSinceTag"},
	{
		Name: StopLeases, Level: 1, Where: "tag 10000 of NoOpRecord", Constant: "recordschema.stopLeasesTag",
		Fields: []string{"StopLeases"}, Copiers: []string{"image.leases"},
	},
	{Name: Mirrors, Level: 2, Where: "the settings `mirror.source`, `mirror.source.id` and `mirror.state` of a topic"},
	{Name: Truncation, Level: 4, Where: "the prefix `rolled-back-truncating.` in the setting `mirror.source` of a topic"},
	{Name: Tiering, Level: 2, Where: "the setting `remote.log.id` of a topic"},
	{Name: "Lineage", Where: "the setting `mirror.lineage` of a topic"},
	{Name: "ReplicationPath", Where: "the setting `replication.path` of a topic"},
	{Name: "BucketMarker", Where: "the setting `remote.log.marker` of all brokers"},
	{Name: "BucketConflicts", Where: "the setting `remote.log.conflicts` of all brokers"},
	{Name: "ClockAccepted", Where: "the setting `clock.jump.accepted.ms` of all brokers"},
	{Name: "HighestSchemaIDs", Where: "the settings `schema.registry.highest.id.*` of broker -1"},
	{Name: "MinISRChosen", Where: "the setting `min.insync.replicas.chosen` of broker -1"},
	{Name: "BackupOwner", Where: "the setting `backup.owner.ids` of all brokers"},
	{Name: "RestoreHold", Where: "the setting `restore.hold` of all brokers"},
	{Name: "AcknowledgedLosses", Where: "the setting `history.acknowledged.losses` of all brokers"},
	{Name: "PointNotes", Where: "the setting `point.notes` of broker -1, in a restore point"},
	{Name: "FirstProducerID", Where: "the setting `restore.first.producer.id` of broker -1"},

	// Internal topics.
	{Name: "PreviousEpoch", Where: "tag 10002 in `__transaction_state`", Constant: "apis.PreviousEpoch"},
	{Name: "MetadataOffset", Where: "tag 10003 in `__transaction_state`", Constant: "apis.MetadataOffset"},
	{Name: "Forced", Where: "tag 10004 in `__transaction_state`", Constant: "apis.FlagForced"},
	{Name: "Emptied", Where: "tag 10000 in `__consumer_offsets`", Constant: "consumer.emptiedTag"},
	{Name: "NextEpoch", Where: "tag 10001 in `__consumer_offsets`", Constant: "group.nextEpochTag"},
	{Name: "Fence", Where: "tag 10002 in `__consumer_offsets`", Constant: "group.fenceTag"},
	{Name: "QueueNotes", Where: "tag 10000 in `__share_group_state`", Constant: "recordschema.queueNotesTag"},
	{Name: "Expectations", Where: "the topic `_tidemark_expectations`"},
	{Name: "Losses", Where: "the topic `__tidemark_losses`"},
	{Name: SchemaOptions, Level: 3, Where: "`alias`, `compatibilityGroup`, `default*` and `override*` in `_schemas`"},

	// Files of a data directory.
	{Name: "Journal", Where: "files `journal.0` and `journal.1`", Constant: "journal.Files"},
	{Name: "TieredPart", Where: "file `tiered`, only in the logs of topics with `remote.log.id`", Constant: "log.tieredFile"},
	{Name: "NodeRecord", Where: "file `node-record`", Constant: "logdir.RecordFile"},
	{Name: "CheckpointStamp", Where: "a row `@ID.GENERATION 0 0` in three offset checkpoints"},
	{Name: "SegmentSummary", Where: "file `09223372036854775807.summary.deleted` of a partition", Constant: "segments.summaryFile"},
	{Name: "LogRanges", Where: "file `09223372036854775807.ranges.deleted` of a partition", Constant: "segments.rangesFile"},
	{Name: "FetchedSegment", Where: "files `*.fetched.deleted` of a partition", Constant: "segments.fetchedSuffix"},
	{Name: "LostRecords", Where: "file `lost-records`", Constant: "inventory.LostFile"},
	{Name: "Supersedes", Where: "file `supersedes` of a partition", Constant: "inventory.supersedesFile"},
	{Name: "Placeholder", Where: "an empty batch with the base timestamp 0 that begins a segment"},
	{Name: "DamagedSegment", Where: "files `*.damaged` in a stray directory", Constant: "segments.damagedSuffix"},
	{Name: "JournalAside", Where: "files `*.journal.log` in a stray directory", Constant: "segments.journalSuffix"},
	{Name: "CompleteCopy", Where: "a `-future` directory with an id of zeros", Constant: "log.completeSuffix"},
	{Name: "MovingDirectory", Where: "directory `moving.tmp` of a partition, while it is renamed on overlayfs"},
	{Name: "MovingNote", Where: "file `moving-N.tmp` of a data directory, while a partition is renamed on overlayfs"},
	{Name: "SpaceProbe", Where: "file `space-probe.tmp`", Constant: "diskwatch.probeFile"},
	{Name: "SpaceReserve", Where: "file `space-reserve`", Constant: "diskwatch.reserveFile"},
	{Name: "ScrubPosition", Where: "file `scrub-position`", Constant: "replica.scrubFile"},
	{Name: "HistoryFiles", Where: "files `history-*`", Constant: "eventlog.pulseFile"},
	{Name: "PointPin", Where: "objects `*.pin` beside the restore points", Constant: "restorepoint.pinSuffix"},
	{Name: "PointExpired", Where: "objects `*.expired` beside the restore points", Constant: "restorepoint.expiredSuffix"},
	{Name: "Restoring", Where: "file `restoring`", Constant: "server.restoringFile"},
	{Name: "RestoringLogs", Where: "file `restoring-logs`", Constant: "server.continuableFile"},
	{Name: "Secured", Where: "file `secured`", Constant: "server.securedFile"},
	{Name: "NodesLogIn", Where: "file `nodes-log-in`", Constant: "server.nodesLogInFile"},

	// Files of the metadata log.
	{Name: "RaftIndex", Where: "file `raft-index-checkpoint`", Constant: "quorum.raftIndexFile"},
	{Name: "DurableEnd", Where: "file `durable-end`", Constant: "quorum.durableEndFile"},
	{Name: "CommittedEnd", Where: "file `committed-end`", Constant: "quorum.committedEndFile"},
	{Name: "LogTooShort", Where: "file `log-too-short`", Constant: "quorum.lostFile"},
	{Name: "JoinVoters", Where: "file `join-voters`", Constant: "quorum.joinFile"},
	{Name: "CorruptSnapshot", Where: "files `*.checkpoint.corrupt`", Constant: "quorum.corruptSuffix"},

	// Requests between nodes.
	{Name: "RaftAPI", Where: "API 20000", Constant: "wire.KeyRaft"},
	{Name: "SchemaLogAPI", Where: "API 20001", Constant: "wire.KeySchemaLog"},
	{Name: "BackupAPI", Where: "API 20002", Constant: "wire.KeyBackup"},
	{Name: "StreamAPI", Where: "API 20003", Constant: "wire.KeyStream"},
	{Name: "Identity", Where: "tag 10042 of ApiVersions", Constant: "wire.identityTag"},
	{Name: "JudgesSettings", Where: "tag 10140 of Envelope", Constant: "handlers.judgesSettingsTag"},
	{Name: "RaftSender", Where: "field 10000 of a raft message", Constant: "quorum.senderTag"},
	{Name: "JoinInfo", Where: "tag 10040 of DescribeCluster", Constant: "membership.JoinInfoTag"},
	{Name: "FollowerDurableEnd", Where: "tag 10010 of Fetch", Constant: "wire.durableTag"},
	{Name: "ISRFsynced", Where: "tag 10000 of an AlterPartition request", Constant: "apis.FlagFsynced"},
	{Name: "OthersEligible", Where: "tag 10005 of an AlterPartition response", Constant: "apis.FlagOthersEligible"},
	{Name: "HandOver", Where: "tag 10006 of an AlterPartition request", Constant: "apis.FlagHandOver"},
	{Name: "LacksCommitted", Where: "tag 10008 of an AlterPartition request", Constant: "apis.FlagLacksCommitted"},
	{Name: "CutOff", Where: "tag 10009 of an AlterPartition request", Constant: "apis.FlagCutOff"},
	{Name: "KeepsCommitted", Where: "tag 10011 of a Fetch request", Constant: "wire.keepsCommittedTag"},
	{Name: "LeaderCompacts", Where: "tag 10012 of a Fetch response", Constant: "wire.compactsTag"},
	{Name: "EndIntact", Where: "tag 10015 of OffsetForLeaderEpoch", Constant: "apis.FlagEndIntact"},
	{Name: "Mends", Where: "tag 10013 of a Fetch request", Constant: "replica.MendsTag"},
	{Name: "ReplicaLogEnd", Where: "tag 10004 of AssignReplicasToDirs", Constant: "apis.ReplicaLogEnd"},
	{Name: "ReplicaLastEpoch", Where: "tag 10005 of AssignReplicasToDirs", Constant: "apis.ReplicaLastEpoch"},
	{Name: "ReplicaLeaderEpoch", Where: "tag 10006 of AssignReplicasToDirs", Constant: "apis.ReplicaLeaderEpoch"},
	{Name: "ReplicaEpochStart", Where: "tag 10007 of AssignReplicasToDirs", Constant: "controller.ReplicaEpochStartTag"},
	{Name: "DiskRoom", Where: "tag 10110 of AssignReplicasToDirs", Constant: "replacing.ReportTag"},
	{Name: "LogsIntact", Where: "tag 10001 of BrokerRegistration", Constant: "apis.FlagLogsIntact"},
	{Name: "Damage", Where: "tag 10002 of BrokerRegistration", Constant: "controller.damageTag"},
	{Name: "RecordedEpoch", Where: "tag 10003 of BrokerRegistration", Constant: "controller.RecordedEpochTag"},
	{Name: "RegistrationOffset", Where: "tag 10004 of BrokerRegistration", Constant: "controller.MetadataOffsetTag"},
	{Name: "SchemaIDs", Where: "tag 10000 of AllocateProducerIds", Constant: "controller.SchemaIDsTag"},
	{Name: "HeartbeatInterval", Where: "tag 10007 of BrokerHeartbeat", Constant: "apis.HeartbeatInterval"},
	{Name: "HeartbeatLateness", Where: "tag 10008 of BrokerHeartbeat", Constant: "apis.HeartbeatLateness"},
	{Name: "HeartbeatLease", Where: "tag 10020 of BrokerHeartbeat", Constant: "apis.HeartbeatLease"},
	{Name: "HeartbeatLeaseOffset", Where: "tag 10021 of BrokerHeartbeat", Constant: "apis.HeartbeatLeaseOffset"},
	{Name: "HeartbeatMajority", Where: "tag 10030 of BrokerHeartbeat", Constant: "majority.heartbeatTag"},
	{Name: "HeartbeatPartitionBytes", Where: "tag 10031 of BrokerHeartbeat", Constant: "controller.PartitionBytesTag"},
	{Name: "HeartbeatOnlyHangs", Where: "tag 10033 of BrokerHeartbeat", Constant: "controller.OnlyHangsTag"},
	{Name: "BrokerHealth", Where: "tag 10036 of a Fetch or BrokerHeartbeat request", Constant: "replicahealth.Tag"},
	{Name: "HeartbeatLagLimit", Where: "tag 10037 of BrokerHeartbeat", Constant: "controller.LagLimitTag"},
	{Name: "HeartbeatIsolated", Where: "tag 10038 of BrokerHeartbeat", Constant: "replicahealth.isolatedTag"},
	{Name: "ImageOffset", Where: "tag 10039 of Metadata", Constant: "handlers.ImageOffsetTag"},
	{Name: "MarkerSerial", Where: "tag 10000 of WriteTxnMarkers", Constant: "apis.MarkerSerial"},
	{Name: "MarkerLeaderEpoch", Where: "tag 10001 of WriteTxnMarkers", Constant: "apis.MarkerLeaderEpoch"},
	{Name: "QueueNotesOnTheWire", Where: "tag 10000 of WriteShareGroupState and ReadShareGroupState", Constant: "shareservice.notesTag"},
	{Name: "QueueReplace", Where: "tag 10001 of WriteShareGroupState", Constant: "shareservice.replaceTag"},
	{Name: "DeletedStateEpoch", Where: "tag 10023 of DeleteShareGroupState", Constant: "apis.DeletedStateEpoch"},
	{Name: "ExpectedShards", Where: "tag 10022 of ListTransactions", Constant: "apis.ExpectedShards"},

	// Requests of clients.
	{Name: "QueueReport", Where: "tag 10050 of ListOffsets and DescribeShareGroupOffsets", Constant: "sharereport.Tag"},
	{Name: "Readers", Where: "tag 10001 of ListOffsets and Fetch", Constant: "readerreport.Tag"},
	{Name: "Delivery", Where: "tag 10003 of ListOffsets", Constant: "readerreport.DeliveryTag"},
	{Name: "SentRuns", Where: "tag 10004 of ListOffsets", Constant: "readerreport.SentTag"},
	{Name: "MirrorReport", Where: "tag 10090 of ListOffsets", Constant: "mirroring.Tag"},
	{Name: "MirrorSource", Where: "tag 10090 of DescribeLogDirs", Constant: "mirroring.SourceTag"},
	{Name: "RestoreLoad", Where: "tag 10091 of WriteTxnMarkers", Constant: "mirroring.LoadTag"},
	{Name: "TieringReport", Where: "tag 10100 of ListOffsets", Constant: "tiering.Tag"},
	{Name: "MaskRules", Where: "tag 10180 of Metadata", Constant: "masking.Tag"},
	{Name: "Exposure", Where: "tag 10030 of DescribeCluster", Constant: "exposure.ReportTag"},
	{Name: "CommittedSince", Where: "tag 10002 of OffsetFetch", Constant: "groupreport.CommittedSinceTag"},
	{Name: "Reset", Where: "tag 10190 of OffsetCommit", Constant: "groupreport.ResetTag"},
	{Name: "ExpectedOffset", Where: "tag 10191 of OffsetCommit", Constant: "groupreport.ExpectedOffsetTag"},
	{Name: "StreamsStatus", Where: "tag 10080 of StreamsGroupDescribe", Constant: "groupreport.StreamsStatusTag"},
	{Name: "LastCommit", Where: "tag 10002 of ListGroups", Constant: "groupreport.LastCommitTag"},
	{Name: "Rebalances", Where: "tag 10120 of DescribeGroups", Constant: "groupreport.RebalancesTag"},
	{Name: "Denials", Where: "tag 10020 of DescribeCluster", Constant: "denials.QuestionTag"},
	{Name: "StopQuestion", Where: "tag 10040 of ListPartitionReassignments and ElectLeaders", Constant: "stopping.QuestionTag"},
	{Name: "Replacements", Where: "tag 10110 of ListPartitionReassignments", Constant: "replacing.StatusTag"},
	{Name: "StoredLevel", Where: "tag 10041 of ApiVersions", Constant: "formats.StoredLevelTag"},
	{Name: "ClientMetrics", Where: "tag 10070 of DescribeCluster", Constant: "clientmetrics.Tag"},
	{Name: "Series", Where: "tag 10170 of DescribeCluster", Constant: "series.Tag"},
	{Name: "RestorePoints", Where: "tag 10130 of DescribeCluster", Constant: "backupreport.Tag"},
	{Name: "History", Where: "tag 10150 of DescribeCluster", Constant: "history.Tag"},
	{Name: "GroupLosses", Where: "tag 10151 of DescribeCluster", Constant: "grouploss.LossesTag"},
	{Name: "GroupCoverage", Where: "tag 10152 of DescribeCluster", Constant: "grouploss.CoverageTag"},
	{Name: "Differences", Where: "tag 10061 of DescribeLogDirs", Constant: "strayreport.DifferencesTag"},
	{Name: "MemoryShortage", Where: "tag 10067 of DescribeLogDirs", Constant: "memoryreport.Tag"},
	{Name: "Traffic", Where: "tag 10210 of DescribeLogDirs", Constant: "trafficreport.Tag"},
	{Name: "Strays", Where: "tag 10040 of DescribeLogDirs", Constant: "strayreport.Tag"},
	{Name: "KeptRecords", Where: "tag 10041 of DescribeLogDirs", Constant: "strayreport.KeptTag"},
	{Name: "UnservedReplicas", Where: "tag 10042 of DescribeLogDirs", Constant: "strayreport.UnservedTag"},
	{Name: "BucketFault", Where: "tag 10043 of DescribeLogDirs", Constant: "strayreport.BucketTag"},
	{Name: "PackFault", Where: "tag 10211 of DescribeLogDirs", Constant: "strayreport.PackTag"},
	{Name: "LossReport", Where: "tag 10044 of DescribeLogDirs", Constant: "lossreport.ReportTag"},
	{Name: "AcceptedLoss", Where: "tag 10045 of DeleteRecords", Constant: "lossreport.AcceptTag"},
	{Name: "NamedLeader", Where: "tag 10046 of ElectLeaders", Constant: "lossreport.LeaderTag"},
	{Name: "EphemeralDirs", Where: "tag 10049 of DescribeLogDirs", Constant: "strayreport.EphemeralTag"},
	{Name: "EpochEnded", Where: "tag 10002 of DescribeTransactions", Constant: "apis.FlagEpochEnded"},
}
