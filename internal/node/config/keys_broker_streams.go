package config

// brokerStreamsRows are the broker settings of streams groups.
var brokerStreamsRows = []row{
	{"group.streams.acceptable.recovery.lag", TypeLong, "10000", readOnly | internal, byName, atLeast(0), "Maximum lag, in records, at which members consider a copy of a task's state caught up."},
	{"group.streams.assignment.interval.ms", TypeInt, "1000", clusterWide, byName, atLeast(0), "Minimum time between assignments of one streams group (KIP-1263)."},
	{"group.streams.assignors", TypeList, "sticky", readOnly, javaOnly, listOf(false), "Server-side assignors for streams groups. Tidemark has only sticky."},
	{"group.streams.heartbeat.interval.ms", TypeInt, "5000", readOnly, byName, atLeast(1), "Heartbeat interval for members of streams groups."},
	{"group.streams.initial.rebalance.delay.ms", TypeInt, "3000", readOnly, byName, atLeast(0), "A new streams group waits this long for more members before its first assignment."},
	{"group.streams.max.assignment.interval.ms", TypeInt, "15000", readOnly | ofBoth, byName, atLeast(0), "Maximum assignment interval that a streams group may set."},
	{"group.streams.max.heartbeat.interval.ms", TypeInt, "15000", readOnly | ofBoth, byName, atLeast(1), "Maximum heartbeat interval that a streams group may set."},
	{"group.streams.max.session.timeout.ms", TypeInt, "60000", readOnly | ofBoth, byName, atLeast(1), "Maximum session timeout that a streams group may set."},
	{"group.streams.max.size", TypeInt, "2147483647", readOnly | refusesIfLower, into("StreamsGroups.MaxSize"), atLeast(1), "Maximum members per streams group."},
	{"group.streams.max.standby.replicas", TypeInt, "2", readOnly | ofBoth, byName, atLeast(0), "Maximum standby tasks per task that a streams group may set."},
	{"group.streams.max.warmup.replicas", TypeInt, "20", readOnly | internal, noWarmUps, atLeast(0), "Maximum warm-up tasks that a streams group may set."},
	{"group.streams.min.assignment.interval.ms", TypeInt, "0", readOnly | ofBoth, byName, atLeast(0), "Minimum assignment interval that a streams group may set."},
	{"group.streams.min.heartbeat.interval.ms", TypeInt, "5000", readOnly | ofBoth, byName, atLeast(1), "Minimum heartbeat interval that a streams group may set."},
	{"group.streams.min.session.timeout.ms", TypeInt, "45000", readOnly | ofBoth, byName, atLeast(1), "Minimum session timeout that a streams group may set."},
	{"group.streams.min.task.offset.interval.ms", TypeInt, "15000", readOnly | internal | ofBoth, byName, atLeast(1), "Minimum interval of task offsets that a streams group may set."},
	{"group.streams.num.standby.replicas", TypeInt, "0", readOnly, byName, atLeast(0), "Standby tasks per stateful task."},
	{"group.streams.num.warmup.replicas", TypeInt, "2", readOnly | internal, noWarmUps, atLeast(0), "Warm-up tasks of one streams group at a time."},
	{"group.streams.rack.aware.assignment.tags", TypeList, "", readOnly, byName, listOf(true), "Client tags, such as a zone, in whose values a task and its standby tasks should differ."},
	{"group.streams.session.timeout.ms", TypeInt, "45000", readOnly, byName, atLeast(1), "Session timeout for members of streams groups."},
	{"group.streams.task.offset.interval.ms", TypeInt, "60000", readOnly | internal, byName, atLeast(1), "How often members report their tasks' offsets."},
	{"group.streams.topology.description.plugin.class", TypeClass, null, readOnly, javaOnly, free, "Class that stores the descriptions of topologies (KIP-1331)."},
}
