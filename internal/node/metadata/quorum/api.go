package quorum

import (
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// FetchInput holds the fields of a Fetch request for __cluster_metadata-0 that ReadLog
// needs.
type FetchInput struct {
	FetchOffset      int64
	LastFetchedEpoch int32 // -1: not given
	// CurrentLeaderEpoch is the leader epoch the fetcher knows; -1 means not given.
	CurrentLeaderEpoch int32
	MaxBytes           int
	// HighWatermark is the one that the fetcher knows. A leader whose own is higher answers at
	// once (KIP-1166).
	HighWatermark int64
}

// FetchResult answers FetchInput. At most one of Records, Diverging and Snapshot is set.
// Records holds whole batches up to the durable end of the log, committed or not, as in
// KafkaRaftClient.handleFetchRequest. The first batch is returned whole even when it
// exceeds MaxBytes.
type FetchResult struct {
	Records         []byte
	Diverging       *EpochEnd
	Snapshot        *SnapshotID
	HighWatermark   int64
	LogStartOffset  int64
	LogEndOffset    int64
	LeaderID        int32
	LeaderEpoch     int32
	LeaderEndpoints []types.Endpoint // empty if not known
}

// EpochEnd is the offset after the last record of an epoch.
type EpochEnd struct {
	Epoch     int32
	EndOffset int64
}

// SnapshotChunk is a piece of a snapshot file.
type SnapshotChunk struct {
	Data       []byte
	TotalBytes int64
}

// ReplicaState is one row of DescribeQuorum. An unknown time is -1.
type ReplicaState struct {
	NodeID             int32
	DirectoryID        types.UUID
	LogEndOffset       int64 // -1: not known
	LastFetchTimeMs    int64
	LastCaughtUpTimeMs int64
}

// Status describes the quorum as this node sees it.
type Status struct {
	LeaderID       int32
	LeaderEpoch    int32
	IsLeader       bool
	HighWatermark  int64
	LogStartOffset int64
	LogEndOffset   int64 // durable end
	// Voters are the last ones in the log, committed or not. IsVoter means that this node is among them.
	Voters  []Voter
	IsVoter bool
	// VoterStates and ObserverStates are filled on the leader only.
	VoterStates    []ReplicaState
	ObserverStates []ReplicaState
	Snapshot       SnapshotID // the newest one
	// CatchingUp is true while this voter gives no vote, because its log is empty or may be
	// incomplete. WaitingFor are the voters whose answers it lacks to begin.
	CatchingUp bool
	WaitingFor []int32
	Failed     error // why the node stopped, if it did
	// Doubt says why an observer does not follow the last leader that it has heard of, or is nil.
	Doubt error
}

// Proposer is the part of Node that a controller uses.
type Proposer interface {
	NextOffset() (offset int64, epoch int32, err error)
	ProposeAt(offset int64, records []recordschema.MetadataRecord) error
}

var _ Proposer = (*Node)(nil)
