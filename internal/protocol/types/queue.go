package types

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
)

// QueueTag is a tagged field of a partition in ListOffsets. In the request it is the name of a share
// group, and in the response that group's QueueReport. Apache Kafka ignores it.
const QueueTag = 10_050

// MaxQueueRuns is how many runs a QueueReport lists, and how many losses QueueNotes remember.
const MaxQueueRuns = 100

// QueueKey names the queue of one share group in one partition.
type QueueKey struct {
	Group     string
	TopicID   UUID
	Partition int32
}

// String returns the key by which FindCoordinator finds the queue's state (SharePartitionKey).
func (k QueueKey) String() string { return fmt.Sprintf("%s:%s:%d", k.Group, k.TopicID, k.Partition) }

// ParseQueueKey is the reverse of String. The name of a group may have colons.
func ParseQueueKey(s string) (k QueueKey, ok bool) {
	parts := strings.Split(s, ":")
	n := len(parts)
	if n < 3 {
		return k, false
	}
	partition, errPartition := strconv.ParseInt(parts[n-1], 10, 32)
	id, errID := ParseUUID(parts[n-2])
	k = QueueKey{Group: strings.Join(parts[:n-2], ":"), TopicID: id, Partition: int32(partition)}
	return k, errPartition == nil && errID == nil && strings.TrimSpace(k.Group) != ""
}

// DeadLetterPrefix begins the names of the headers that say where a dead letter comes from (KIP-1191): topic,
// partition, offset, group, delivery.count and message.
const DeadLetterPrefix = "__dlq.errors."

// DeadLetterOmitted is our header on a letter that lacks its record although the group copies records. It says why.
const DeadLetterOmitted = DeadLetterPrefix + "omitted"

// LossReason says why a queue has finished records that nobody accepted.
type LossReason string

// The reasons. The first two count as given up.
const (
	LossRejected  LossReason = "rejected"  // by a worker
	LossExhausted LossReason = "exhausted" // all deliveries were used up
	LossExpired   LossReason = "expired"   // retention or DeleteRecords took them first
)

var lossReasons = []LossReason{LossRejected, LossExhausted, LossExpired}

// QueueLoss is a range of offsets that ended without being accepted.
type QueueLoss struct {
	First      int64      `json:"first"`
	Last       int64      `json:"last"`
	AtMs       int64      `json:"at_ms"`
	Reason     LossReason `json:"reason"`
	Deliveries int16      `json:"deliveries"`
	// Lettered is set if the records are in the group's dead-letter topic.
	Lettered bool `json:"lettered"`
}

// QueueNotes is what Tidemark stores about a queue beside Kafka's state. A reset of the group's offsets
// begins it anew, and Apache Kafka drops it when it writes a snapshot.
type QueueNotes struct {
	// Serial grows with each change, so that a late copy of a write replaces nothing. It is 0 after a reset.
	Serial int64 `json:"-"`
	// LeaderEpoch is that of the last leader that has changed the state.
	LeaderEpoch int32 `json:"-"`
	// GivenUp and Expired count offsets.
	GivenUp int64 `json:"given_up"`
	Expired int64 `json:"expired"`
	// CompleteFrom is above all that may have been given up before the notes began. They may lack lower offsets.
	CompleteFrom int64 `json:"complete_from"`
	// Inherited is set if the notes began after Apache Kafka had finished records, which it may have given up.
	Inherited bool `json:"inherited,omitempty"`
	// Losses are the newest, oldest first. If they add up to less than the counts, older ones are missing. The
	// newest of each reason, with and without a letter, is always there.
	Losses []QueueLoss `json:"losses,omitempty"`
}

// Append appends the bytes of n to dst (docs/formats/share-group-state.md).
func (n *QueueNotes) Append(dst []byte) []byte {
	dst = kbin.AppendInt32(kbin.AppendInt64(dst, n.Serial), n.LeaderEpoch)
	dst = kbin.AppendVarlong(kbin.AppendVarlong(kbin.AppendVarlong(dst, n.GivenUp), n.Expired), n.CompleteFrom)
	dst = kbin.AppendInt8(dst, int8(len(n.Losses)))
	for _, l := range n.Losses {
		dst = kbin.AppendVarlong(kbin.AppendVarlong(kbin.AppendVarlong(dst, l.First), l.Last-l.First), l.AtMs)
		dst = kbin.AppendBool(kbin.AppendInt16(kbin.AppendInt8(dst, int8(slices.Index(lossReasons, l.Reason))), l.Deliveries), l.Lettered)
	}
	if n.Inherited {
		dst = kbin.AppendBool(dst, true)
	}
	return dst
}

// ParseQueueNotes is the reverse of Append. It ignores what a later release has added at the end.
func ParseQueueNotes(b []byte) (*QueueNotes, error) {
	r := kbin.Reader{Src: b}
	n := &QueueNotes{Serial: r.Int64(), LeaderEpoch: r.Int32(), GivenUp: r.Varlong(), Expired: r.Varlong(), CompleteFrom: r.Varlong()}
	count := r.Int8()
	for range min(count, MaxQueueRuns) {
		l := QueueLoss{First: r.Varlong()}
		l.Last, l.AtMs = l.First+r.Varlong(), r.Varlong()
		reason := int(r.Int8())
		if reason < 0 || reason >= len(lossReasons) {
			return nil, fmt.Errorf("the notes of a queue have the unknown reason %d", reason)
		}
		l.Reason, l.Deliveries, l.Lettered = lossReasons[reason], r.Int16(), r.Bool()
		n.Losses = append(n.Losses, l)
	}
	n.Inherited = len(r.Src) > 0 && r.Bool()
	if !r.Ok() || count < 0 || count > MaxQueueRuns {
		return nil, errors.New("the notes of a queue are cut short or too long")
	}
	return n, nil
}

// RunState says why records of a queue are not finished.
type RunState string

// The states of a QueueRun.
const (
	RunHeld     RunState = "held"     // by a worker
	RunRetrying RunState = "retrying" // delivered before, and waiting for the next delivery
	RunWaiting  RunState = "waiting"  // not known to have been delivered, although later records were
	RunLetter   RunState = "letter"   // given up, and waiting for their dead letter
	RunStoring  RunState = "storing"  // finished, but that is not stored yet
)

// QueueRun is a range of unfinished offsets that are all in the same state.
type QueueRun struct {
	First      int64    `json:"first"`
	Last       int64    `json:"last"`
	State      RunState `json:"state"`
	Deliveries int16    `json:"deliveries"`
	// DueInMs is the time until the lock ends or the next delivery may begin.
	DueInMs int64 `json:"due_in_ms,omitempty"`
	// The rest is for RunHeld. Member is the key of a QueueWorker.
	Member    string `json:"member,omitempty"`
	HeldForMs int64  `json:"held_for_ms,omitempty"`
	Renewals  int32  `json:"renewals,omitempty"`
}

// QueueWorker is a member that holds records.
type QueueWorker struct {
	Member   string `json:"member"`
	ClientID string `json:"client_id"`
	Host     string `json:"host"`
	Held     int64  `json:"held"`
	// Oldest is the first offset of the run that it has held longest, for HeldForMs.
	Oldest    int64 `json:"oldest"`
	HeldForMs int64 `json:"held_for_ms"`
}

// QueueReport is the leader's view of a queue. The counts are of offsets, so Waiting is an upper bound of
// the records: it includes markers, aborted records and holes that the queue has not reached yet.
type QueueReport struct {
	// Error says why the leader cannot describe the queue. All other fields are empty then.
	Error string `json:"error,omitempty"`
	// Loaded is false if no worker has fetched from this leader yet. The report then shows the stored state.
	Loaded bool `json:"loaded"`
	// Start is the first unfinished offset, or -1 if the group has never read the partition. End is the
	// first offset that the group may not read yet. Delivered is above all that were delivered.
	Start     int64 `json:"start"`
	Delivered int64 `json:"delivered"`
	End       int64 `json:"end"`
	// The offsets from Start to End are in exactly one of these.
	Waiting  int64 `json:"waiting"`
	Held     int64 `json:"held"`
	Retrying int64 `json:"retrying"`
	Letters  int64 `json:"letters"`
	Storing  int64 `json:"storing"`
	Finished int64 `json:"finished"`
	// Full is set while a limit keeps new records from being delivered.
	Full          bool  `json:"full"`
	DeliveryLimit int16 `json:"delivery_limit"`
	// Trouble is the last error of storing the state or of writing a dead letter, while that goes on.
	Trouble   string `json:"trouble,omitempty"`
	TroubleMs int64  `json:"trouble_ms,omitempty"`
	// IdleMs is the time since this leader has last finished an offset, or has loaded the queue. It needs Loaded.
	IdleMs int64 `json:"idle_ms"`
	// Runs are the oldest MaxQueueRuns. MoreRuns is set if there are others.
	Runs     []QueueRun    `json:"runs,omitempty"`
	MoreRuns bool          `json:"more_runs,omitempty"`
	Workers  []QueueWorker `json:"workers,omitempty"`
	// Notes is nil if only Apache Kafka has served the queue since its last reset.
	Notes *QueueNotes `json:"notes,omitempty"`
}

// Append appends r to dst, as JSON.
func (r *QueueReport) Append(dst []byte) []byte {
	b, _ := json.Marshal(r) // numbers and strings cannot fail
	return append(dst, b...)
}

// ParseQueueReport is the reverse of Append.
func ParseQueueReport(b []byte) (*QueueReport, error) {
	r := new(QueueReport)
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("read the report of a queue: %w", err)
	}
	return r, nil
}
