package txn

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

func TestNoIDExpiresOnABrokerThatDiffersFromTheMajority(t *testing.T) {
	r := newRig(t)
	r.init(record.NoProducer)
	for _, agrees := range []bool{false, true} {
		r.env.Expiry = func(int64) (int64, bool) { return r.env.Config.IDExpirationMs, agrees }
		r.pass(r.env.Config.IDExpirationMs)
		_, isKnown := r.latest(id)
		want(r, "the id is forgotten", !isKnown, agrees)
	}
}
