package config

// brokerBackupRows are the broker settings of restore points.
var brokerBackupRows = []row{
	{"backup.enable", TypeBool, "false", clusterWide | ours, into("Backup.Enable"), free, "Writes restore points to the bucket of remote.log.storage.url. A new cluster can be restored from any of them."},
	{"backup.interval.ms", TypeLong, "60000", clusterWide | ours, into("Backup.IntervalMs"), atLeast(100), "Time between restore points."},
	{"backup.keep.ms", TypeLong, "86400000", clusterWide | ours, into("Backup.KeepMs"), between(2000, 366*86400000), "Retention time of restore points. The latest complete one is always kept. All non-tiered records are re-uploaded once per period."},
	{"backup.owner.ids", TypeList, "", clusterWide | ours | ofCluster, byName, free, "Random IDs by which the cluster recognizes its own restore points. The first point sets it. A cluster neither continues nor deletes points that have another ID."},
	{"restore.hold", TypeBool, "false", clusterWide | ours, into("Backup.RestoreHold"), free, "Stops retention, compaction, the expiry of committed offsets, and mirrors. A restore sets it, so that nothing is deleted before an operator has inspected the cluster."},
}
