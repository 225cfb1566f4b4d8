package report

// These name cases and metrics that both the rows and the goals know.
const (
	LastingLoad = "100 B in 16 KiB, 16 p, 4 a request, with a consumer"
	NewBlocks   = "16 files append 80 KiB and fdatasync"
	OneFsync    = "one file appends a record and fdatasyncs"

	TailLoad    = "the producers"
	Undisturbed = "undisturbed"
	OldReader   = "beside a reader of old records"
	Deleting    = "while retention deletes"
	LongestWait = "longest wait of a producer"

	ManyActive = "1,000 of 10,000 partitions active"
	FirstStart = "exec to first ack, empty directory"
	CleanStart = "exec to first ack, clean stop"
)
