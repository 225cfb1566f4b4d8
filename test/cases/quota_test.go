package cases

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func init() { register("C077", caseC077) }

func alterQuota(t *testing.T, c *testkit.RawConn, clientID, key string, value float64) {
	t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Version = 1
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	entry.Entity = []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &clientID}}
	entry.Ops = []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value == 0}}
	req.Entries = append(req.Entries, entry)
	resp := testkit.Do(c, req, kmsg.NewPtrAlterClientQuotasResponse())
	wantEqual(t, "entries", len(resp.Entries), 1)
	wantCode(t, "the quota "+key, resp.Entries[0].ErrorCode, 0)
}

// C077: a client above its quota gets its answer at once, with a pause in it. The broker
// reads nothing more from the connection until the pause is over. Others are not affected.
func caseC077(t *testing.T, b broker) {
	topic, other := unique(t, "t"), testkit.Dial(t, b.Bootstrap())
	c := testkit.Dial(t, b.Bootstrap())
	c.ClientID = unique(t, "client")
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate"} {
		alterQuota(t, other, c.ClientID, key, 50_000) // 500 kB at once are allowed
	}
	// A broker that shows the topic has also read the quotas, which come before it in the log.
	createTopic(t, b, topic, 1)
	value := strings.Repeat("v", 180_000) // three of them are too much
	send := map[string]func(*testkit.RawConn) int32{
		"produce": func(c *testkit.RawConn) int32 {
			req := produceRequest(9, 1, topic, batch(t, record.BuilderOptions{}, rec{value: value}))
			return testkit.Do(c, req, kmsg.NewPtrProduceResponse()).ThrottleMillis
		},
		"fetch": func(c *testkit.RawConn) int32 {
			req := fetchRequest(topic, 0, 100)
			req.MaxBytes = 1 // one batch
			return testkit.Do(c, req, kmsg.NewPtrFetchResponse()).ThrottleMillis
		},
	}
	for _, what := range []string{"produce", "fetch"} {
		start, pauseMs := time.Now(), int32(0)
		for range 30 { // the quota may not be in force yet
			if start = time.Now(); pauseMs == 0 {
				pauseMs = send[what](c)
			}
			wantEqual(t, what+" of another client", send[what](other), 0)
			if pauseMs > 0 {
				break
			}
		}
		if pauseMs <= 0 {
			t.Fatalf("%s is never throttled", what)
		}
		sent := c.Send(apiVersions(0, "", ""))
		testkit.Read(c, sent, kmsg.NewPtrApiVersionsResponse())
		if got := time.Since(start); got < time.Duration(pauseMs)*time.Millisecond {
			t.Errorf("%s: the next request was answered after %v, within the pause of %d ms", what, got, pauseMs)
		}
	}
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate"} {
		alterQuota(t, other, c.ClientID, key, 0)
	}
}
