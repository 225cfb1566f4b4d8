package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestQuotasSpareTheRequestsOfOtherBrokers: a broker reads the offsets of groups like a consumer, on the
// connection that also carries its transaction markers and verifications.
func TestQuotasSpareTheRequestsOfOtherBrokers(t *testing.T) {
	for name, tc := range map[string]struct {
		clientID, forBrokers string
		auth                 *Authorizer
		spared               bool
	}{
		"a broker of an open cluster":    {"broker-2-txn", "TEST", nil, true},
		"a broker with ClusterAction":    {"broker-2-txn", "TEST", anonymousMay(t, acl.ClusterAction), true},
		"a follower":                     {"broker-12-fetcher", "TEST", nil, true},
		"a client with a similar id":     {"broker-app-txn", "TEST", nil, false},
		"a client on another listener":   {"broker-2-txn", "OTHER", nil, false},
		"a client without ClusterAction": {"broker-2-txn", "TEST", anonymousMay(t, acl.Describe), false},
	} {
		d := image.NewDelta(image.Empty())
		everybody := image.QuotaEntity{{Type: image.QuotaUser}}
		if err := d.Replay(&recordschema.ClientQuotaRecord{Entity: everybody.Record(), QuotaKey: image.QuotaFetch}, 0); err != nil {
			t.Fatal(err)
		}
		b := testBroker(t)
		b.d.Quotas = NewQuotas(config.Defaults().Quotas, b.d.NowMs)
		b.d.Quotas.OnMetadata(d, d.Apply(0, 1))
		b.d.Config.InterBrokerListener, b.d.Authorizer = tc.forBrokers, tc.auth
		conn := dial(t, NewBroker(b.d))
		conn.ClientID = tc.clientID
		if ms := testkit.Do(conn, fetchOf(13, "", unknownID, 0), kmsg.NewPtrFetchResponse()).ThrottleMillis; (ms == 0) != tc.spared {
			t.Errorf("%s pauses for %d ms", name, ms)
		}
	}
}

func anonymousMay(t *testing.T, op acl.Operation) *Authorizer {
	e := allow(op, acl.TheCluster)
	e.Principal = principal.Anonymous.String()
	return enforcing(t, e)
}
