package config

import "time"

// Restore holds the arguments of "tidemark backup restore".
type Restore struct {
	// Source is the id of the cluster that has written the restore points.
	Source string
	// At is the latest instant that will do. The zero value means the newest point.
	At time.Time
	// AllowPartial lets a point count in which some partitions are stale.
	AllowPartial bool
	// Brokers are the ids of the new cluster's brokers. Without them, a single node takes all, and a cluster has those of the
	// point.
	Brokers []int32
	// Format may have the id of the new cluster, and users that take the place of those in the point. Without an id, or with
	// that of Source, the first controller makes a new one.
	Format Format
	// Confirm is shown the plan on the first controller, before anything changes. The restore ends with its error.
	Confirm func(Restoration) error
	// Progress, unless it is nil, is told how far a long step has come.
	Progress func(what string, done, total int64)
}

// Restoration is the plan of a restore. The first controller makes it, and the other nodes find it in the bucket.
type Restoration struct {
	Source    string `json:"source_cluster_id"`
	ClusterID string `json:"cluster_id"`
	// Point is the name of the point's object, and At its instant.
	Point   string    `json:"point"`
	At      time.Time `json:"at"`
	Brokers []int32   `json:"brokers"`

	Topics     int `json:"topics"`
	Partitions int `json:"partitions"`
	// DownloadBytes is the size of one replica of all partitions on the disks. CopyBytes are copied within the bucket.
	DownloadBytes int64 `json:"download_bytes"`
	CopyBytes     int64 `json:"copy_bytes"`
	// FewerReplicas are the topics that get fewer replicas than they had.
	FewerReplicas []string `json:"topics_with_fewer_replicas"`
	// NewPasswords are the users of Restore.Format.
	NewPasswords []string `json:"users_with_new_passwords"`

	// OpenTransactions are the transactional ids whose transactions get aborted.
	OpenTransactions []string `json:"open_transactions"`
	// Stale are the partitions that a partial point has from an earlier instant.
	Stale []string `json:"stale_partitions"`
	// Damaged are the objects that cause the Gaps, and newer points that cannot be read.
	Damaged []DamagedObject `json:"damaged_objects"`
	Gaps    []LostRange     `json:"gaps"`
	// Later is nil unless the bucket has a later point.
	Later *LaterPoint `json:"later_point"`

	// NodeID is the node on which the command runs. Founds is set if that is the first controller.
	NodeID int32 `json:"node_id"`
	Founds bool  `json:"founds"`
	// Replicas counts the logs that this node has got. Done means that it may start.
	Replicas int  `json:"replicas"`
	Done     bool `json:"done"`
}

// DamagedObject is an object of a bucket that is missing, or is not what was written.
type DamagedObject struct {
	Key string `json:"key"`
	Why string `json:"why"`
}

// LostRange is a range of offsets that a restore does not bring back.
type LostRange struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset int64  `json:"first_offset"`
	// EndOffset is exclusive.
	EndOffset int64 `json:"end_offset"`
}

// LaterPoint is what the newest point proves about the time after the one that is restored.
type LaterPoint struct {
	At time.Time `json:"at"`
	// Written are the offsets that were written in between, also those of topics that were created then.
	Written []LostRange `json:"written"`
	// These were deleted in between, and come back. A user also comes back with a password that was changed.
	Topics []string `json:"returning_topics"`
	Users  []string `json:"returning_users"`
	ACLs   []string `json:"returning_acls"`
}
