package consumer

import "time"

// Absent stands for an offset that is unknown or does not exist. It is not 0, because 0
// is a valid offset.
const Absent int64 = -1

// Line is the state of one assigned partition. Normally LogStart <= Committed <= Effect
// <= Position <= LogEnd.
type Line struct {
	Topic     string
	Partition int32
	// LogStart, LogEnd (the high watermark) and LastStable were read with the last fetch
	// or listing. They are Absent before the first one.
	LogStart, LogEnd, LastStable int64
	// Committed is the last offset that the coordinator acknowledged, or that the group
	// had when the assignment began. It is Absent if there is none.
	Committed int64
	// Effect is the offset of the first delivered record that is not closed, or Position
	// if all are closed.
	Effect int64
	// Position is the next offset to fetch.
	Position int64
	// Queued, Running, RetryWait and Quarantining count the delivered records that are
	// not closed, by stage. Quarantining means that the append to the quarantine topic is
	// not acknowledged yet. Bytes is the size of all of them.
	Queued, Running, RetryWait, Quarantining int
	Bytes                                    int64
	// CompletedAhead counts finished records above Effect.
	CompletedAhead int
	// Oldest is the first delivered record that is not closed.
	Oldest Oldest
	// OldestQueued, OldestRunning and OldestRetry tell how long the oldest record of a
	// stage has been in that stage. They are zero if the stage is empty.
	OldestQueued, OldestRunning, OldestRetry time.Duration
	// OverDeadline counts running handlers that have passed the processing deadline.
	OverDeadline int
	// Paused is the reason why the partition is not fetched: "records", "bytes",
	// "window", "total", "drain" or "held". It is "" if the partition is fetched. It is
	// "outage" while its records wait because a handler returned Pause.
	Paused string
	// Held is the reason why the partition is not consumed at all, often a StartError.
	Held error
	// Generation is this consumer's number of the assignment. GroupGeneration is the
	// group's generation.
	Generation      int64
	GroupGeneration int32
	// Quarantined counts records of this assignment that were quarantined.
	Quarantined int64
	// Expired counts offsets that retention deleted before they were read.
	Expired int64
	// SourceGone is true when retention has deleted the Oldest record from the log. After
	// a restart it could not be read again.
	SourceGone bool
	// AssignedAt is when this assignment began. Stopped is how long before that the
	// previous owner had last reported progress; zero if unknown.
	AssignedAt time.Time
	Stopped    time.Duration
}

// Oldest describes the first delivered record that is not closed.
type Oldest struct {
	// Offset is Absent when every delivered record is closed.
	Offset int64
	// Age is the time since the record was delivered.
	Age time.Duration
	Key []byte
	// Stage is "queued", "running", "retry" or "quarantining".
	Stage     string
	Attempts  int
	LastError string
}
