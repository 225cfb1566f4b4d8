package wire

import "github.com/tidemark-io/tidemark/internal/protocol/types"

// FetchResponse is a Fetch response (versions 4 to 18) whose records are file ranges.
// AppendFetchResponse moves the ranges out of it.
type FetchResponse struct {
	ThrottleMs    int32
	ErrorCode     int16
	SessionID     int32
	Topics        []FetchTopic
	NodeEndpoints []NodeEndpoint // tagged, from version 16
}

// FetchTopic is one topic. Versions up to 12 use its name, later ones its id.
type FetchTopic struct {
	Topic      string
	TopicID    types.UUID
	Partitions []FetchPartition
}

// FetchPartition is the response for one partition.
type FetchPartition struct {
	Partition            int32
	ErrorCode            int16
	LeaderCompacts       bool // tagged, for followers: the leader's cleanup.policy has "compact"
	HighWatermark        int64
	LastStableOffset     int64
	LogStartOffset       int64 // -1 unknown; from version 5
	AbortedTransactions  []AbortedTransaction
	PreferredReadReplica int32          // -1 none; from version 11
	DivergingEpoch       *EpochEnd      // tagged, from version 12
	CurrentLeader        *LeaderIDEpoch // tagged, from version 12
	SnapshotID           *EpochEnd      // tagged, from version 12
	Records              Payload
}

// AbortedTransaction tells a read_committed consumer to drop the records of ProducerID
// from FirstOffset on, up to the abort marker. A nil list is sent as null
// (read_uncommitted).
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
}

// EpochEnd is an epoch and its end offset. It also serves as a snapshot id.
type EpochEnd struct {
	Epoch     int32
	EndOffset int64
}

// LeaderIDEpoch is the current leader, which the client should ask instead (KIP-951).
type LeaderIDEpoch struct {
	LeaderID    int32
	LeaderEpoch int32
}

// NodeEndpoint is the address of a node (KIP-951).
type NodeEndpoint struct {
	NodeID int32
	Host   string
	Port   int32
	Rack   *string
}
