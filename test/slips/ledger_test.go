package slips

import (
	"maps"
	"slices"
)

// The topics. Each has one partition.
const (
	plain         = "plain"
	compacted     = "compacted"
	transactional = "transactional"
	tiered        = "tiered"
	mirrored      = "mirrored"
	queue         = "queue"
	// longKept had a retention of an hour, which was raised before it got records that are older.
	longKept     = "long-kept"
	createdLate  = "created-late"
	deletedTopic = "deleted"
	// expiring is not in the ledger. Its records show when retention has had its turn.
	expiring = "expiring"

	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
	shareStateTopic   = "__share_group_state"
	schemasTopic      = "_schemas"
)

const (
	liveGroup       = "billing"
	deletedGroup    = "former"
	shareGroup      = "workers"
	transactionalID = "payments"
)

const deletedByTombstone = "deleted by a tombstone"

// record is a record that was acknowledged.
type record struct {
	offset, timestampMs int64
	key                 string
	// value is unique, or empty for a tombstone.
	value string
	// forbidden says why no consumer may get the record, or is empty.
	forbidden string
	// optional is set if compaction may remove the record.
	optional bool
}

// topicLedger is what a topic must serve.
type topicLedger struct {
	records []record
	// start is the log start, and end the offset after the last record or marker.
	start, end int64
}

// add notes a record, and what it means for the earlier ones of its key.
func (l *topicLedger) add(r record) {
	for i, earlier := range l.records {
		if r.key != "" && r.key == earlier.key && r.forbidden == "" {
			l.records[i].optional = true
		}
	}
	l.records = append(l.records, r)
	l.end = r.offset + 1
}

// ledger is all that a cluster has acknowledged.
type ledger struct {
	topics map[string]*topicLedger
	// states has what each row of states must read, by its name.
	states  map[string]string
	schemas []schemaVersion
	// highestSchemaID is that of a schema which was deleted for good.
	highestSchemaID int
	// tieredID names the folder of the tiered topic in the bucket.
	tieredID string
	// uncleaned is the offset of a record in the compacted topic that the next cleaning removes.
	uncleaned int64
}

func (l *ledger) clone() *ledger {
	c := *l
	c.states = maps.Clone(l.states)
	c.schemas = slices.Clone(l.schemas)
	c.topics = map[string]*topicLedger{}
	for name, topic := range l.topics {
		c.topics[name] = &topicLedger{records: slices.Clone(topic.records), start: topic.start, end: topic.end}
	}
	return &c
}

// state is something beside records that a cluster keeps for its clients.
type state struct {
	name string
	// topics are where it is kept. The leader of the first answers for it.
	topics []string
	read   func(*node) (string, error)
}

const (
	commitsState     = "commits"
	shareState       = "share state"
	transactionState = "transaction"
	schemasState     = "schemas"
	settingsState    = "settings"
)

var states = []state{
	{commitsState, []string{offsetsTopic}, readCommits},
	{shareState, []string{offsetsTopic, shareStateTopic}, readShareState},
	{transactionState, []string{transactionsTopic}, readTransaction},
	{schemasState, []string{schemasTopic}, readSchemas},
	{settingsState, nil, readSettings},
}
