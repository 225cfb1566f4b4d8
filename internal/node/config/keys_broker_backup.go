package config

// brokerBackupRows are the broker settings of restore points.
var brokerBackupRows = []row{
	{"backup.enable", TypeBool, "false", clusterWide | ours, into("Backup.Enable"), free, "Writes restore points to the bucket of remote.log.storage.url. A new cluster can be restored from any of them."},
	{"backup.interval.ms", TypeLong, "60000", clusterWide | ours, into("Backup.IntervalMs"), atLeast(100), "Time between two restore points, in ms."},
	{"backup.keep.ms", TypeLong, "86400000", clusterWide | ours, into("Backup.KeepMs"), between(2000, 366*86400000), "How long restore points stay, in ms. The newest whole one always stays. Once in this time, all records that are not tiered are uploaded again."},
	{"backup.owner.ids", TypeList, "", clusterWide | ours | ofCluster, byName, free, "Random ids by which the cluster recognizes its own restore points. The first point sets it. A cluster neither continues nor deletes points that have another id."},
	{"restore.hold", TypeBool, "false", clusterWide | ours, into("Backup.RestoreHold"), free, "Stops retention, compaction, the expiry of committed offsets, and mirrors. A restore sets it, so that nothing is deleted before a person has looked at the cluster."},
}
