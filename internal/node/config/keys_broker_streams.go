package config

// brokerStreamsRows are the broker settings of streams groups.
var brokerStreamsRows = []row{
	{"group.streams.acceptable.recovery.lag", TypeLong, "10000", readOnly | internal, byName, atLeast(0), "Members are told that a copy of a task's state counts as caught up if it lacks at most this many records."},
	{"group.streams.assignment.interval.ms", TypeInt, "1000", clusterWide, byName, atLeast(0), "Shortest time between two assignments of one streams group, in ms (KIP-1263)."},
	{"group.streams.assignors", TypeList, "sticky", readOnly, javaOnly, listOf(false), "Server-side assignors for streams groups. Tidemark has only sticky."},
	{"group.streams.heartbeat.interval.ms", TypeInt, "5000", readOnly, byName, atLeast(1), "Heartbeat interval given to members of streams groups, in ms."},
	{"group.streams.initial.rebalance.delay.ms", TypeInt, "3000", readOnly, byName, atLeast(0), "A new streams group waits this long, in ms, for more members before its first assignment."},
	{"group.streams.max.assignment.interval.ms", TypeInt, "15000", readOnly | ofBoth, byName, atLeast(0), "Largest assignment interval that a streams group may set, in ms."},
	{"group.streams.max.heartbeat.interval.ms", TypeInt, "15000", readOnly | ofBoth, byName, atLeast(1), "Largest heartbeat interval that a streams group may set, in ms."},
	{"group.streams.max.session.timeout.ms", TypeInt, "60000", readOnly | ofBoth, byName, atLeast(1), "Largest session timeout that a streams group may set, in ms."},
	{"group.streams.max.size", TypeInt, "2147483647", readOnly | refusesIfLower, into("StreamsGroups.MaxSize"), atLeast(1), "Most members of one streams group."},
	{"group.streams.max.standby.replicas", TypeInt, "2", readOnly | ofBoth, byName, atLeast(0), "Most standby tasks per task that a streams group may set."},
	{"group.streams.max.warmup.replicas", TypeInt, "20", readOnly | internal, noWarmUps, atLeast(0), "Most warm-up tasks that a streams group may set."},
	{"group.streams.min.assignment.interval.ms", TypeInt, "0", readOnly | ofBoth, byName, atLeast(0), "Smallest assignment interval that a streams group may set, in ms."},
	{"group.streams.min.heartbeat.interval.ms", TypeInt, "5000", readOnly | ofBoth, byName, atLeast(1), "Smallest heartbeat interval that a streams group may set, in ms."},
	{"group.streams.min.session.timeout.ms", TypeInt, "45000", readOnly | ofBoth, byName, atLeast(1), "Smallest session timeout that a streams group may set, in ms."},
	{"group.streams.min.task.offset.interval.ms", TypeInt, "15000", readOnly | internal | ofBoth, byName, atLeast(1), "Smallest interval of task offsets that a streams group may set, in ms."},
	{"group.streams.num.standby.replicas", TypeInt, "0", readOnly, byName, atLeast(0), "Standby tasks per stateful task."},
	{"group.streams.num.warmup.replicas", TypeInt, "2", readOnly | internal, noWarmUps, atLeast(0), "Warm-up tasks of one streams group at a time."},
	{"group.streams.rack.aware.assignment.tags", TypeList, "", readOnly, byName, listOf(true), "Client tags, such as a zone, in whose values a task and its standby tasks should differ."},
	{"group.streams.session.timeout.ms", TypeInt, "45000", readOnly, byName, atLeast(1), "A member of a streams group without a heartbeat for this long, in ms, is removed."},
	{"group.streams.task.offset.interval.ms", TypeInt, "60000", readOnly | internal, byName, atLeast(1), "How often members report how far the state of their tasks is, in ms."},
	{"group.streams.topology.description.plugin.class", TypeClass, null, readOnly, javaOnly, free, "Class that stores the descriptions of topologies (KIP-1331)."},
}
