package tiering

import (
	"encoding/binary"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// Tag is the tagged field of ListOffsets, from version 6 on, in which a leader tells where the records of a partition
// are. A client puts the field into a partition of its request: empty, or with the result of AskAbout. The partition of
// the response then has a Report if the broker leads it, also for a topic that is not tiered, and also while the leader
// waits for the bucket and answers NOT_LEADER_OR_FOLLOWER. Apache Kafka and older releases answer without the field.
const Tag = 10_100

// Unknown is the value of a number in a Report that the leader does not know.
const Unknown int64 = -1

// AskAbout returns the value of Tag in a request that also asks for the time of the record at offset.
func AskAbout(offset int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(offset)) }

// AskedAbout returns the offset in the value of Tag in a request, or Unknown.
func AskedAbout(value []byte) int64 {
	if len(value) != 8 {
		return Unknown
	}
	return max(Unknown, int64(binary.BigEndian.Uint64(value)))
}

// Cause says why records wait for the store, or cannot be read from it. It is empty if all is well.
type Cause string

// The causes.
const (
	// Busy means that the store works, and that uploads have not caught up.
	Busy Cause = "busy"
	// OpenTransaction means that a transaction holds the last stable offset back.
	OpenTransaction Cause = "open transaction"
	// StoreFails means that requests to the store fail or hang.
	StoreFails Cause = "store fails"
	// Damaged means that an object which a manifest names is missing, or is not what was written.
	Damaged Cause = "damaged"
	// Fenced means that the bucket has a higher leader epoch than this leader.
	Fenced Cause = "fenced"
	// Disagrees means that the bucket has other records than the log.
	Disagrees Cause = "disagrees"
	// LocalError means that the broker cannot read the log, or write to its disk.
	LocalError Cause = "local error"
)

// Causes returns all causes.
func Causes() []Cause {
	return []Cause{Busy, OpenTransaction, StoreFails, Damaged, Fenced, Disagrees, LocalError}
}

// Report is what a replica knows about the two parts of its log.
type Report struct {
	// ID is the topic's remote.log.id. It is empty if the topic is not tiered.
	ID string `json:"id,omitempty"`

	// The records from Start to LocalStart are only in the bucket. It has those below TieredEnd, which is 0 while
	// this replica knows of none.
	Start      int64 `json:"start"`
	LocalStart int64 `json:"local_start"`
	TieredEnd  int64 `json:"tiered_end"`

	// RemoteBytes are in the bucket, and WaitingBytes are not yet. Their sum counts each offset once, as
	// retention.bytes does.
	RemoteBytes  int64 `json:"remote_bytes"`
	WaitingBytes int64 `json:"waiting_bytes"`
	// OverdueMs is for how long an upload has been due without a break. It is 0 while none is due.
	OverdueMs int64 `json:"overdue_ms"`
	// AwaitsBucket means that the leader serves nobody until it has read the bucket.
	AwaitsBucket bool `json:"awaits_bucket,omitempty"`

	// Cause is about uploads, and ReadCause about a read that has failed within the last minute.
	Cause     Cause `json:"cause,omitempty"`
	ReadCause Cause `json:"read_cause,omitempty"`
	// Detail has the last error as a sentence for people. It may name addresses, so only a client with Describe on the
	// cluster gets it.
	Detail string `json:"detail,omitempty"`

	// NotAfterMs answers AskAbout for an offset below LocalStart: the record's timestamp is at most this. It comes
	// from the index of a slice, and is Unknown if that was not at hand in time.
	NotAfterMs int64 `json:"not_after_ms"`
}

// MaxDetailBytes limits Report.Detail.
const MaxDetailBytes = 600

// maxReportBytes limits what ParseReport reads. JSON may take six bytes for one of Detail.
const maxReportBytes = 16 << 10

// Encode returns the value of Tag in a response, a JSON object.
func (r Report) Encode() []byte { return jsonfield.Encode(r) }

// ParseReport reads the output of Encode. It passes over keys that it does not know, and keeps an unknown cause.
func ParseReport(b []byte) (Report, error) {
	r := Report{NotAfterMs: Unknown}
	if err := jsonfield.Decode("the report on tiered storage", b, maxReportBytes, &r); err != nil {
		return Report{}, err
	}
	return r, nil
}
