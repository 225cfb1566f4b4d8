package admin

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// expiry is a setting by which brokers forget idle clients. harm has a place for the time.
type expiry struct {
	unit time.Duration
	harm string
}

var expiries = map[string]expiry{
	"offsets.retention.minutes": {
		time.Minute,
		"Every group that has been stopped for %s loses its committed offsets. It then starts at auto.offset.reset, and skips or repeats records.",
	},
	"transactional.id.expiration.ms": {
		time.Millisecond,
		"A transactional id is forgotten after %s without a transaction. If its producer still runs, its next transaction fails.",
	},
	"producer.id.expiration.ms": {time.Millisecond, "A batch that a producer repeats after %s may be written twice."},
}

// expiryConsequence tells what a shorter expiry costs the clients, or returns "".
func (e edit) expiryConsequence() string {
	x, isExpiry := expiries[e.name]
	before, after, numeric := e.limits()
	if !isExpiry || !numeric || after >= before {
		return ""
	}
	return fmt.Sprintf(x.harm, words.Time(milliseconds(after*x.unit.Milliseconds())))
}
