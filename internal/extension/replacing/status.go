package replacing

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// StatusTag is the tagged field of ListPartitionReassignments in which the controller lists a Status for each broker
// that is down, in JSON. A client that wants to know puts the empty field into its request. The response lacks it
// while the setting is off.
const StatusTag = 10_110

const maxStatusBytes = 4 << 20

// Status says what becomes of the replicas of a broker that is down.
type Status struct {
	Broker int32 `json:"broker"`
	// Replicas is how many it still has. Moving of them are being copied to other brokers.
	Replicas int `json:"replicas"`
	Moving   int `json:"moving"`
	// BeginsInMs is how much longer it must stay down before anything moves.
	BeginsInMs int64 `json:"begins_in_ms,omitempty"`
	// Waits says for people why no further replica moves, or is empty.
	Waits string `json:"waits,omitempty"`
}

// Sentence says it for people.
func (s Status) Sentence() string {
	replicas := words.Of(s.Replicas, "replica")
	switch {
	case s.Replicas == 0:
		return fmt.Sprintf(`broker %d has no replicas left; if it is gone for good, remove it with "tidemark change plan remove-node %[1]d"`, s.Broker)
	case s.Moving > 0:
		return fmt.Sprintf("broker %d is being replaced: it has %s left, with %s under way", s.Broker, replicas, words.Of(s.Moving, "move"))
	case s.Waits != "":
		return fmt.Sprintf("broker %d is not being replaced, and keeps %s: %s", s.Broker, replicas, s.Waits)
	case s.BeginsInMs > 0:
		return fmt.Sprintf("unless broker %d returns within %s, other brokers take over its %s", s.Broker, Time(s.BeginsInMs), replicas)
	}
	return fmt.Sprintf("broker %d is being replaced: it has %s left", s.Broker, replicas)
}

// Time writes a value of the setting, or a part of it, which may be more than a time.Duration holds.
func Time(ms int64) string {
	const centuryMs = 100 * 365 * 24 * 3600 * 1000
	return words.Time(time.Duration(min(ms, centuryMs)) * time.Millisecond)
}

// EncodeStatus returns the value of StatusTag.
func EncodeStatus(all []Status) []byte { return jsonfield.Encode(all) }

// ParseStatus reads the value of StatusTag.
func ParseStatus(b []byte) (all []Status, err error) {
	if err := jsonfield.Decode("it", b, maxStatusBytes, &all); err != nil {
		return nil, err
	}
	return all, nil
}
