package audit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Kind is a kind of event.
type Kind string

// The kinds of events. The setting audit.log.events chooses among the first four.
const (
	Login  Kind = "login"
	Denial Kind = "denial"
	Change Kind = "change"
	// Access is the first read or write of a topic on a connection.
	Access Kind = "access"

	// Dropped tells how many events were lost since the last line of this kind.
	Dropped Kind = "dropped"
	// Started and Stopped enclose a run of the node. A start without a stop before it follows
	// a crash, which loses the events that were still in memory.
	Started Kind = "started"
	Stopped Kind = "stopped"
)

// Results of events. The result of a change that failed is the name of Kafka's error.
const (
	OK     = "ok"
	Failed = "failed"
	Denied = "denied"
	// Observed is a denial that authorizer.mode=observe let pass.
	Observed = "observed"
)

// Event is one thing that a client did. Fields that do not apply stay empty.
type Event struct {
	Kind   Kind   `json:"event"`
	Result string `json:"result,omitempty"`

	// Principal is the client as ACLs name it. A failed login has only the name that was Claimed.
	Principal string `json:"principal,omitempty"`
	Claimed   string `json:"claimed,omitempty"`
	Host      string `json:"host,omitempty"`
	Port      uint16 `json:"port,omitempty"`
	Listener  string `json:"listener,omitempty"`
	Mechanism string `json:"mechanism,omitempty"`
	ByToken   bool   `json:"by_token,omitempty"`
	Again     bool   `json:"again,omitempty"` // a re-authentication
	ClientID  string `json:"client_id,omitempty"`

	API          string `json:"api,omitempty"`
	Operation    string `json:"operation,omitempty"`
	ResourceType string `json:"resource_type,omitempty"`
	Resource     string `json:"resource,omitempty"`
	// Detail says what was changed, or why a login or a request was refused.
	Detail string `json:"detail,omitempty"`
}

// Limits of the texts of an event. Clients choose most of them.
const (
	maxNameBytes   = 512
	maxDetailBytes = 2048
	cutMark        = "…"
)

// texts returns the fields whose length is limited, the detail last.
func (e *Event) texts() [6]*string {
	return [...]*string{&e.Principal, &e.Claimed, &e.Mechanism, &e.ClientID, &e.Resource, &e.Detail}
}

// own limits the texts and copies them, since they may point into the frame of a request.
func (e *Event) own() {
	for _, text := range e.texts() {
		limit := maxNameBytes
		if text == &e.Detail {
			limit = maxDetailBytes
		}
		if len(*text) > limit {
			*text = (*text)[:limit] + cutMark
		} else {
			*text = strings.Clone(*text)
		}
	}
}

// line is an event as the file has it.
type line struct {
	Time stamp `json:"time"`
	Node int32 `json:"node"`
	Event
	// Count is how many events the line stands for. It is left out for a single one.
	Count int64 `json:"count,omitempty"`
	// Since is the time of the first of them.
	Since stamp `json:"since,omitzero"`
}

// events returns how many events are lost with the line.
func (l *line) events() int64 { return max(1, l.Count) }

// repeat counts one more event.
func (l *line) repeat(at stamp) {
	l.Time = at
	l.Since = cmp.Or(l.Since, at)
	l.Count++
}

// escapeUnprintable escapes what encoding/json lets pass and a terminal would obey, such as a mark that turns the
// text around. The JSON means the same afterwards.
func escapeUnprintable(encoded []byte) []byte {
	out := make([]byte, 0, len(encoded))
	for _, r := range string(encoded) {
		if r == '\n' || unicode.IsPrint(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

// stamp is a time in Unix milliseconds. It is written in UTC with a fixed width, so lines sort as text.
type stamp int64

// MarshalJSON implements json.Marshaler.
func (s stamp) MarshalJSON() ([]byte, error) {
	return json.Marshal(time.UnixMilli(int64(s)).UTC().Format("2006-01-02T15:04:05.000Z"))
}
