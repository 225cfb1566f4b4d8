package promise

// Replication through the bucket.
var (
	PackIsIntact = list("a follower appends from a pack only what its leader has uploaded",
		"each append from a pack, against the upload", "no-pack-crc")
	PointerIsCurrent = list("a pointer counts only in the leader epoch of its records",
		"the batches of each append from a pack", "old-pointer")
	BucketSparesISR = list("the ISR stays whole while only the bucket is in trouble",
		"each ISR during such trouble", "no-transit-time")
	BucketSparesWrites = list("writes resume within three seconds of trouble with the bucket",
		"producers with acks=all during such trouble", "patient-upload")
	ReturnsToBucket = list("replication returns to the bucket by itself",
		"the followers of some partitions, after the faults", "bypass-for-ever")
	NoPackStays = list("no pack stays in the bucket", "a listing after the last write", "kept-orphans")
)
