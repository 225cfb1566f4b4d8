package ledger

import (
	"encoding/json"
	"strconv"
	"strings"
)

// Outcomes of a sender's line. They are those of consumer.SendOutcome.
const (
	Acked    = "acked"
	Rejected = "rejected"
	Unknown  = "unknown"
)

// AtLeader is the value of Append for a record that only its leader is known to have.
const AtLeader = "leader"

// Null is the outcome of a row that has NULL there. Its writer has not noted one yet.
const Null = "null"

// Outcomes of a consumer's line. A line without an outcome means Done.
const (
	Done        = "done"
	Applied     = "applied"     // the same as Done, in the words of consumer/effect
	Duplicate   = "duplicate"   // the event had been applied before, and was not applied again
	Quarantined = "quarantined" // the event is set aside and has no effect yet
)

// Absent is the value of a number that a line does not have.
const Absent = -1

// Entry is one line of a ledger. All fields but ID may be absent: a text is then empty and
// a number is Absent.
type Entry struct {
	ID        string
	Topic     string
	Partition int32
	Offset    int64
	Epoch     int32 // leader epoch of the record
	Outcome   string
	Append    string // what the sender knows about the record in the log: no, leader, committed or unknown
	Entity    string // what the event is about, for example an order
	Seq       int64  // number of the event among those of its entity
	AtMs      int64  // when the line was written, in Unix milliseconds
	Error     string
	Group     string // whose effect it is

	// A list of effects may close many records with one line: those from Offset to Last, or
	// all below Effect. AppendTo does not write these two.
	Last, Effect int64
	// Value is what a cache has for the key in ID. An object or a list stays JSON. AppendTo does
	// not write it.
	Value string
	// Handled means that a quarantined record was redriven or dropped since. No text has this field.
	Handled bool
}

// Blank returns an entry in which everything is absent.
func Blank() Entry {
	return Entry{Partition: Absent, Offset: Absent, Epoch: Absent, Seq: Absent, AtMs: Absent, Last: Absent, Effect: Absent}
}

// RefusedAfterAppend reports of a record without an acknowledgement whether its leader had appended
// it. Clients spell the error NOT_ENOUGH_REPLICAS_AFTER_APPEND in several ways, or give only its text.
func (e *Entry) RefusedAfterAppend() bool {
	said := separators.Replace(strings.ToLower(e.Error))
	return strings.EqualFold(e.Append, AtLeader) || strings.Contains(said, "afterappend") ||
		strings.Contains(said, "writtentothelog,buttofewer") || strings.Contains(said, "writtentoinsufficientnumber")
}

// AppendTo appends the entry to b as a line, with a newline at the end.
func (e *Entry) AppendTo(b []byte) []byte {
	b = appendText(append(b, `{"id":`...), e.ID)
	for _, f := range []struct{ name, value string }{
		{"topic", e.Topic}, {"outcome", e.Outcome}, {"append", e.Append}, {"entity", e.Entity}, {"error", e.Error}, {"group", e.Group},
	} {
		if f.value != "" {
			b = appendText(append(append(append(b, `,"`...), f.name...), `":`...), f.value)
		}
	}
	for _, f := range []struct {
		name  string
		value int64
	}{{"partition", int64(e.Partition)}, {"offset", e.Offset}, {"epoch", int64(e.Epoch)}, {"seq", e.Seq}, {"at_ms", e.AtMs}} {
		if f.value != Absent {
			b = strconv.AppendInt(append(append(append(b, `,"`...), f.name...), `":`...), f.value, 10)
		}
	}
	return append(b, "}\n"...)
}

// appendText appends a JSON string.
func appendText(b []byte, s string) []byte {
	for i := range len(s) {
		if !plain[s[i]] {
			quoted, _ := json.Marshal(s) // a string is always valid
			return append(b, quoted...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}
