package replica

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// ProduceInput is one Produce request after authorization and topic id resolution.
type ProduceInput struct {
	Acks      int16 // 0, 1 or -1; anything else answers INVALID_REQUIRED_ACKS
	TimeoutMs int32
	Version   int16 // Produce version
	ClientID  string
	// Partitions are appended in order. TP.Topic must be set. TP.TopicID is zero below
	// Produce v13; otherwise it must match the partition's topic id.
	Partitions []ProducePartition
	// Schemas is nil for records that need not name a schema, whatever their topic demands.
	Schemas Schemas
	// HoldBack is set by Produce. The producer's next request should wait so long, because a disk is behind.
	HoldBack time.Duration
}

// Schemas knows the schemas of the registry, as far as this broker has read them.
type Schemas interface {
	log.Schemas
	// AwaitCurrent waits a moment until the broker knows every schema that was registered before the call.
	AwaitCurrent() error
}

// ProducePartition holds the data for one partition. Records must not change until
// Produce returns. The leader sets offsets and epoch in place.
type ProducePartition struct {
	TP        types.TopicIDPartition
	Records   []byte
	Admission // for a batch of a transaction
	// BehindRefusal says that the producer's batch before this one was refused, and will be sent again.
	BehindRefusal bool
	// Refusal is set by Produce before it returns, if the batch was not appended. The results may come much later.
	Refusal error
}

// ProduceResult is the outcome for one partition, in request order.
type ProduceResult struct {
	TP types.TopicIDPartition
	// Err is nil on success; kerrors.CodeOf gives the code.
	Err             error
	BaseOffset      int64 // -1 on error
	LogAppendTimeMs int64 // -1 for CreateTime
	LogStartOffset  int64 // -1 if unknown
	RecordErrors    []RecordError
	CurrentLeader   *LeaderHint // set with NOT_LEADER_OR_FOLLOWER (KIP-951)
}

// RecordError identifies a record that made the batch invalid (KIP-467).
type RecordError struct {
	BatchIndex int32
	Message    string
}

// LeaderHint names the leader that this broker knows for a partition (KIP-951).
type LeaderHint struct {
	LeaderID    int32 // -1: none
	LeaderEpoch int32
}

// FetchInput is one Fetch request after session handling, authorization and
// topic id resolution.
type FetchInput struct {
	ReplicaID     int32 // -1 consumer, -2 debugging consumer (reads to the log end), >= 0 follower
	ReplicaEpoch  int64 // broker epoch of a follower; -1 unknown
	MaxWaitMs     int32
	MinBytes      int32
	MaxBytes      int32 // already capped by fetch.max.bytes for consumers
	Version       int16
	ReadCommitted bool
	waited        bool // this is the read after a wait, or a stream reads ahead of its follower
	acknowledges  bool // it is the position in a stream's acknowledgement, and reads nothing
	atCursor      bool // it is a stream's read, whose offset is no position
	RackID        string
	Listener      string // on which the request has arrived
	Client        Client // of a consumer
	Partitions    []FetchPartition
	// Feed, if not nil, comes from OpenFeed. Forgotten are the partitions that leave it. Fetch then
	// chooses the partitions to read, and has results only for those.
	Feed      *Feed
	Forgotten []types.TopicIDPartition
	// Mends is set if another replica asks for records that it lacks before its end (MendsTag).
	Mends bool
	// Health is what a follower reports about its broker.
	Health replicahealth.Report

	nowMs int64 // time of the last read, for consumers
}

// FetchPartition is one partition of a Fetch request.
type FetchPartition struct {
	// TP.Topic must be set unless Code is; TP.TopicID is zero below v13.
	TP types.TopicIDPartition
	// Code is an error that the caller has already found, such as
	// TOPIC_AUTHORIZATION_FAILED or UNKNOWN_TOPIC_ID. It is answered without a read. Like
	// every partition error, it ends the wait at once.
	Code                  kerrors.Code
	CurrentLeaderEpoch    int32 // -1: not checked
	FetchOffset           int64
	LogStartOffset        int64 // a follower's own; -1 for consumers
	DurableOffset         int64 // how far a follower has fsynced; -1 if it does not say
	LastFetchedEpoch      int32 // -1: no divergence check
	MaxBytes              int32
	KeepsCommitted, Holds bool // see partition.FetchPosition
	// With AwaitsHighWatermark, the wait ends when the high watermark is above HighWatermark.
	AwaitsHighWatermark bool
	HighWatermark       int64

	below int64 // if positive, the read ends there
}

// FetchResult answers one FetchPartition, in request order. With an error, all offsets
// are -1 and Records is empty. AbortedTransactions is nil unless the request is
// ReadCommitted. CurrentLeader is set with NOT_LEADER_OR_FOLLOWER and FENCED_LEADER_EPOCH
// from Fetch v16 on (KIP-951). The receiver owns Records and must release it.
type FetchResult struct {
	TP types.TopicIDPartition
	wire.FetchPartition

	olderSegment bool  // the read ended with its segment and more data follows, see log.ReadResult
	visibleEnd   int64 // the read could see offsets below this one
	sentEnd      int64 // a consumer gets no offset from this one on; 0 if it gets none
	throttled    bool  // a throttle has limited the read
	holdMs       int64 // if positive, a throttle lets nothing pass for so long
	settled      bool  // see partition.Core.Settled
	inISR        bool  // the follower is in the ISR
}

// Code is the error code of the partition.
func (r *FetchResult) Code() kerrors.Code { return kerrors.Code(r.ErrorCode) }

// ListOffsetsInput is one ListOffsets request (all versions).
type ListOffsetsInput struct {
	ReplicaID     int32 // -1 consumer, -2 debugging consumer
	ReadCommitted bool
	Version       int16
	TimeoutMs     int32 // for tiered storage; 0 means the broker's setting
	Readers       bool  // also return who reads the partitions
	Delivery      bool  // also return what was deleted
	Sent          bool  // with Delivery, also return what was sent
	Partitions    []ListOffsetsPartition
}

// ListOffsetsPartition asks for one timestamp of one partition.
type ListOffsetsPartition struct {
	TP                 types.TopicPartition
	CurrentLeaderEpoch int32 // -1: not checked
	Timestamp          int64 // >= 0 or one of the Timestamp constants
}

// Special timestamps of ListOffsets (ListOffsetsRequest in Apache Kafka 4.4).
const (
	TimestampLatest                int64 = -1
	TimestampEarliest              int64 = -2
	TimestampMax                   int64 = -3 // v7
	TimestampEarliestLocal         int64 = -4 // v8
	TimestampLatestTiered          int64 = -5 // v9
	TimestampEarliestPendingUpload int64 = -6 // v11
)

// ListOffsetsResult answers one ListOffsetsPartition, in request order.
type ListOffsetsResult struct {
	TP          types.TopicPartition
	Code        kerrors.Code
	Timestamp   int64 // -1: none
	Offset      int64 // -1: none
	LeaderEpoch int32 // -1: none
	Readers     []readerreport.Reader
	Delivery    *readerreport.Delivery

	search *tieredSearch // what is left to do
}

// EpochEndInput asks for the end offset of an epoch (OffsetForLeaderEpoch).
type EpochEndInput struct {
	TP                 types.TopicPartition
	CurrentLeaderEpoch int32 // -1: not checked
	LeaderEpoch        int32
}

// EpochEndResult answers an EpochEndInput.
type EpochEndResult struct {
	TP          types.TopicPartition
	Code        kerrors.Code
	LeaderEpoch int32 // -1: unknown
	EndOffset   int64 // -1: unknown
	// Intact is set for an only replica that has lost no committed record in its last restart.
	Intact bool
}

// DeleteRecordsInput is one DeleteRecords request.
type DeleteRecordsInput struct {
	TimeoutMs  int32
	Partitions []DeleteRecordsPartition
}

// DeleteRecordsPartition asks to delete all records below Offset. -1 means the high
// watermark.
type DeleteRecordsPartition struct {
	TP     types.TopicPartition
	Offset int64
}

// DeleteRecordsResult answers one DeleteRecordsPartition, in request order.
type DeleteRecordsResult struct {
	TP           types.TopicPartition
	Code         kerrors.Code
	LowWatermark int64 // -1 on error
}

// DescribeProducersResult lists the active producers of a partition.
type DescribeProducersResult struct {
	TP        types.TopicPartition
	Code      kerrors.Code
	Message   string
	Producers []ProducerState
}

// ProducerState is one active producer of a partition.
type ProducerState struct {
	ProducerID            int64
	ProducerEpoch         int32
	LastSequence          int32 // -1: none
	LastTimestampMs       int64 // -1: none
	CoordinatorEpoch      int32 // -1: none
	CurrentTxnStartOffset int64 // -1: none
}

// LogDirDescription describes one data directory and its logs.
type LogDirDescription struct {
	Cordoned    bool // gets no new replicas
	Path        string
	Code        kerrors.Code // KAFKA_STORAGE_ERROR if the directory has failed
	TotalBytes  int64        // -1: unknown
	UsableBytes int64        // -1: unknown
	Logs        []LogDescription
}

// LogDescription is the size of one log.
type LogDescription struct {
	TP        types.TopicPartition
	SizeBytes int64
	OffsetLag int64 // how far the log end is behind the high watermark, or a future log behind the current one
	Future    bool
}

// CoordinatorAppend is one batch that a coordinator writes to its own partition.
type CoordinatorAppend struct {
	TP          types.TopicPartition
	LeaderEpoch int32 // the epoch in which the shard was loaded; in any other the append fails with NOT_LEADER_OR_FOLLOWER
	Batch       record.Batch
	Guard       Guard // for a batch of a transaction
}
