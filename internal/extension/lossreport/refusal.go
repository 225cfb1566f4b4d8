package lossreport

// Refusal is why a single node does not start, if it would start once a loss is accepted. It is never sent: the command
// reads the disks of the stopped node. The zero value stands for a node that starts.
type Refusal struct {
	// Cause is the error of the start.
	Cause string
	// Directories are the data directories that may have lost records, and Logs all logs in them.
	Directories []string
	Logs        []StoppedLog
}

// StoppedLog is a log as a start would find it.
type StoppedLog struct {
	Topic     string
	Partition int32
	Directory string
	End       int64
}
