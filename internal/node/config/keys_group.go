package config

// groupRows are the settings of one group.
var groupRows = []groupRow{
	{"consumer.assignment.interval.ms", atLeast(0), "Minimum time between assignments of the group."},
	{"consumer.heartbeat.interval.ms", atLeast(1), "Heartbeat interval for members of the group."},
	{"consumer.session.timeout.ms", atLeast(1), "Session timeout for members of the group."},
	{"share.assignment.interval.ms", atLeast(0), "Minimum time between assignments of the share group."},
	{"share.delivery.count.limit", atLeast(2), "A record is delivered to the share group at most this many times (KIP-1240)."},
	{"share.heartbeat.interval.ms", atLeast(1), "Heartbeat interval for members of the share group."},
	{"share.partition.max.record.locks", atLeast(100), "Maximum records of one partition that the share group holds locked at once (KIP-1240)."},
	{"share.record.lock.duration.ms", atLeast(1000), "Acquisition lock duration."},
	{"share.session.timeout.ms", atLeast(1), "Session timeout for members of the group."},
	{"streams.acceptable.recovery.lag", atLeast(0), "Maximum lag, in records, at which members consider a copy of a task's state caught up."},
	{"streams.assignment.interval.ms", atLeast(0), "Minimum time between assignments of the streams group."},
	{"streams.heartbeat.interval.ms", atLeast(1), "Heartbeat interval for members of the streams group."},
	{"streams.initial.rebalance.delay.ms", atLeast(0), "A new streams group waits this long for more members before its first assignment."},
	{"streams.num.standby.replicas", atLeast(0), "Standby tasks per stateful task."},
	{"streams.num.warmup.replicas", atLeast(0), "Warm-up tasks of the group at a time."},
	{"streams.rack.aware.assignment.tags", listOf(true), "Client tags, such as a zone, in whose values a task and its standby tasks should differ."},
	{"streams.session.timeout.ms", atLeast(1), "Session timeout for members of the group."},
	{"streams.task.offset.interval.ms", atLeast(1), "How often members report their tasks' offsets."},
}

// groupOnlyRows are the settings of one group that have no broker setting.
var groupOnlyRows = []row{
	{"errors.deadletterqueue.copy.record.enable", TypeBool, "false", clusterWide, byName, free, "Put the key, the value and the headers of a record into its dead letter. Otherwise the dead letter only says where the record is."},
	{"errors.deadletterqueue.set.by", TypeString, "", clusterWide | ours | internal, byName, free, "Address and principal of the client that last set the dead-letter topic or turned copying on, unless it was a super user. Only records that this principal may read are copied into dead letters. The controller sets this."},
	{"errors.deadletterqueue.topic.name", TypeString, "", clusterWide, byName, notInternal, "Dead-letter topic, which gets a dead letter for each record that the share group rejects or gives up (KIP-1191). Empty: none."},
	{"errors.deadletterqueue.topic.set.by", TypeString, "", clusterWide | ours | internal, byName, free, "Address and principal of the client that last set the dead-letter topic, unless it was a super user. Dead letters wait while this principal may not write to that topic. The controller sets this."},
	{"mirror.moved.from", TypeString, "", clusterWide | ours | internal, effect{reason: "is read by the tools, and by no node"}, free, "Of the group tidemark.mirror.SOURCE/moved/TOPIC: the cluster ID and topic ID of a topic that has moved here. \"tidemark mirror run\" does not copy that topic again. A cutover or a failover sets this."},
	{"share.auto.offset.reset", TypeString, "latest", clusterWide, byName, shareReset, "Where a share group starts on a partition it has not read: latest, earliest or by_duration:DURATION (ISO 8601)."},
	{"share.isolation.level", TypeString, "read_uncommitted", clusterWide, byName, oneOf("read_committed", "read_uncommitted"), "Whether the share group sees records of open and aborted transactions: read_uncommitted or read_committed."},
	{"share.redelivery.backoff.ms", TypeLong, "0", clusterWide | ours, byName, between(0, 900000), "A record that was released, or whose lock has expired, waits this long for its second delivery. The wait doubles with each delivery, up to 15 minutes."},
	{"share.renew.acknowledge.enable", TypeBool, "true", clusterWide, byName, free, "Let members renew the lock of a record they still work on."},
	{"streams.assignor.name", TypeString, "sticky", clusterWide, javaOnly, oneOf("sticky"), "Assignor of the streams group (KIP-1357)."},
}

// clientMetricsRows are the settings of one client metrics subscription (KIP-714).
var clientMetricsRows = []row{
	{"interval.ms", TypeInt, "300000", clusterWide, byName, between(100, 3600000), "How often matching clients push their metrics."},
	{"match", TypeList, "", clusterWide, byName, clientMatch, "Which clients the subscription is for, as NAME=PATTERN; empty matches all."},
	{"metrics", TypeList, "", clusterWide, byName, listOf(true), "Prefixes of the metrics that clients push; * means all, empty none."},
}
