package stopping

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// QuestionTag is the tagged field that has a Question in a request and an Answer in the response, in
// JSON. Look goes with a ListPartitionReassignments request, and the other actions with ElectLeaders.
// The requests name no partitions, so a controller that passes over the tag does nothing.
const QuestionTag = 10_040

// Limits of a question.
const (
	MinLeaseMs     = 5_000
	MaxLeaseMs     = 24 * 3600 * 1000
	maxHolderBytes = 200
	maxQuestion    = 2048
)

// A lease in a controller's memory is lost with that controller. So its holder renews it every RenewMs,
// and the next controller gives no new lease during its first GraceMs.
const (
	RenewMs = 500
	GraceMs = 4000
)

// NoNode in a Look asks only for the list of nodes.
const NoNode = -1

// Action is what a question asks for.
type Action string

// The actions.
const (
	// Look changes nothing.
	Look Action = "look"
	// Take asks for the lease of a node, which a yes gives.
	Take Action = "take"
	// Renew prolongs a lease, or brings back one that a change of controller has lost. It does nothing
	// once the node has started again.
	Renew Action = "renew"
	// Release ends a lease.
	Release Action = "release"
)

// Question is what a tool asks the active controller.
type Question struct {
	Action Action `json:"action"`
	Node   int32  `json:"node"`
	// Holder names who asks. Two that use one name share their leases.
	Holder  string `json:"holder,omitempty"`
	LeaseMs int64  `json:"lease_ms,omitempty"`
	// Accept takes the outages that can never be avoided.
	Accept bool `json:"accept,omitempty"`
	// Incarnation is, for Renew, the one that the node had when the lease was given.
	Incarnation string `json:"incarnation,omitempty"`
}

// Check returns what is wrong with a question.
func (q *Question) Check() error {
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
	switch {
	case q.Action != Look && q.Action != Take && q.Action != Renew && q.Action != Release:
		return fmt.Errorf("there is no action %q", q.Action)
	case len(q.Holder) > maxHolderBytes || strings.ContainsFunc(q.Holder, unprintable) || q.Holder == "" && q.Action != Look:
		return fmt.Errorf("the name of a holder has 1 to %d bytes of printable text", maxHolderBytes)
	case (q.Action == Take || q.Action == Renew) && (q.LeaseMs < MinLeaseMs || q.LeaseMs > MaxLeaseMs):
		return errors.New("a lease lasts from 5 seconds to 24 hours")
	}
	return nil
}

// Answer is the state after a question.
type Answer struct {
	// Problem says why the question is refused.
	Problem string `json:"problem,omitempty"`
	Nodes   []Node `json:"nodes"`
	// Verdict is about the node of a Look or a Take.
	Verdict Verdict `json:"verdict"`
	// Stored is true if leases are in the metadata log, and so outlast a change of controller.
	Stored bool `json:"stored"`
}

// Message is a question or an answer.
type Message interface{ Question | Answer }

// Put adds a message to the tags of a request or response.
func Put[M Message](tags *kmsg.Tags, m M) {
	data, _ := json.Marshal(m) // they have only numbers, strings and lists of those
	tags.Set(QuestionTag, data)
}

// Get returns the message in tags, or nil if there is none.
func Get[M Message](tags *kmsg.Tags) (*M, error) {
	data, found := apis.FindTag(tags, QuestionTag)
	if !found {
		return nil, nil
	}
	m := new(M)
	if _, question := any(m).(*Question); question && len(data) > maxQuestion {
		return m, fmt.Errorf("a question has at most %d bytes", maxQuestion)
	}
	return m, json.Unmarshal(data, m)
}
