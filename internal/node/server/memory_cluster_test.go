package server

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/memoryreport"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// The tests fill a small budget with few, long names.
const smallBudgetBytes, longNameBytes = 3 << 20, 30_000

// crowded is a controller and the brokers 1 and 2, each with a small budget.
type crowded struct{ *cluster }

func startCrowded(t *testing.T) crowded {
	c := crowded{newCoordinators(t, "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
		"min.insync.replicas=1", "broker.session.timeout.ms=60000", "broker.heartbeat.interval.ms=100",
		"initial.broker.registration.timeout.ms=180000")} // a restart may have to outwait its session
	c.startSmall(0, 1, 2)
	c.awaitMetadata(1, 2, 0)
	c.createTopic(1, "t")
	return c
}

// startSmall does not set node.memory.bytes, which would limit the heap of all tests.
func (c crowded) startSmall(ids ...int) {
	for _, id := range ids {
		cfg := c.config(id)
		cfg.Memory = config.Memory{StateBytes: smallBudgetBytes, HeapBytes: math.MaxInt64}
		c.nodes[id] = runNode(cfg, c.disks[id])
	}
	for _, id := range ids {
		awaitStatus(c.t, c.adminURL(id)+"/readyz", http.StatusOK)
	}
}

func (c crowded) adminURL(id int) string { return c.nodes[id].out.find(c.t, `admin +(http://[^/]+)`) }

// shortage returns the zero value if the broker tells of none.
func (c crowded) shortage(broker int) (s memoryreport.Shortage) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.UnknownTags.Set(memoryreport.Tag, nil)
	askUntil(c.cluster, broker, req, func(resp *kmsg.DescribeLogDirsResponse) bool {
		field, _ := apis.FindTag(&resp.UnknownTags, memoryreport.Tag)
		s, _ = memoryreport.Parse(field)
		return true
	})
	return s
}

// finalAnswer asks the coordinator of a name until it gives an answer that clients do not retry.
func (c crowded) finalAnswer(keyType int8, name string, ask func(*testkit.RawConn) int16) (broker int, code kerrors.Code) {
	testkit.Await(c.t, "a final answer", func(context.Context) error {
		broker = c.coordinatorOf(1, keyType, name, -1)
		if c.nodes[broker] == nil {
			return fmt.Errorf("broker %d has stopped", broker)
		}
		conn := testkit.Dial(c.t, c.clientAddr(broker))
		defer conn.C.Close()
		code = kerrors.Code(ask(conn))
		if code == kerrors.ConcurrentTransactions || kerr.IsRetriable(kerr.ErrorForCode(int16(code))) {
			return code
		}
		return nil
	})
	return broker, code
}

func (c crowded) commitFor(group string) (int, kerrors.Code) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}}
	req := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	return c.finalAnswer(0, group, func(conn *testkit.RawConn) int16 {
		return testkit.Do(conn, req, &kmsg.OffsetCommitResponse{}).Topics[0].Partitions[0].ErrorCode
	})
}

func (c crowded) join(group string) (int, kerrors.Code) {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: group, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	return c.finalAnswer(0, group, func(conn *testkit.RawConn) int16 {
		return testkit.Do(conn, req, &kmsg.ConsumerGroupHeartbeatResponse{}).ErrorCode
	})
}

func (c crowded) initProducer(id string) (int, kerrors.Code) {
	req := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 60_000}
	return c.finalAnswer(1, id, func(conn *testkit.RawConn) int16 {
		return testkit.Do(conn, req, &kmsg.InitProducerIDResponse{}).ErrorCode
	})
}

func abandonedName(i int) string {
	return fmt.Sprintf("gone-%d-%s", i, strings.Repeat("x", longNameBytes))
}

// flood makes new names until both brokers refuse them, and checks that each is quiet at first and names them in the end.
func (c crowded) flood(use string, create func(name string) (int, kerrors.Code)) {
	const fitting = smallBudgetBytes / longNameBytes
	admitted := map[int]int{}
	refusing := map[int]bool{}
	for i := 0; len(refusing) < 2; i++ {
		broker, code := create(abandonedName(i))
		switch {
		case i > 10*fitting:
			c.t.Fatalf("the brokers have admitted %v", admitted)
		case code == kerrors.PolicyViolation && admitted[broker] >= fitting/2:
			refusing[broker] = true
		case code != kerrors.None:
			c.t.Fatalf("broker %d answers %v after %d names", broker, code, admitted[broker])
		default:
			admitted[broker]++
		}
		if admitted[broker] == fitting/4 && c.shortage(broker).Uses != nil {
			c.t.Errorf("broker %d warns while most of its budget is free", broker)
		}
	}
	for broker := 1; broker <= 2; broker++ {
		testkit.Await(c.t, "the report", func(context.Context) error {
			if s := c.shortage(broker); !strings.Contains(s.String(), ` of "gone-*" `) || s.Uses[0].Name != use {
				return fmt.Errorf("broker %d %v", broker, s)
			}
			return nil
		})
	}
}

func (c crowded) wantServed(_ int, code kerrors.Code) {
	c.t.Helper()
	if code != kerrors.None {
		c.t.Errorf("it gets %v", code)
	}
}

// wantServedAfterAFailoverAndARestart leaves broker 1 with twice its budget.
func (c crowded) wantServedAfterAFailoverAndARestart(use func(name string) (int, kerrors.Code)) {
	c.wantServed(use(abandonedName(0)))
	c.awaitFullISRs()
	c.stop(2)
	for i := 1; i <= 4; i++ { // the names alternate between the two shards
		c.wantServed(use(abandonedName(i)))
	}
	c.stop(1)
	c.startSmall(1)
	for i := 5; i <= 8; i++ {
		c.wantServed(use(abandonedName(i)))
	}
}

func (c crowded) awaitFullISRs() { awaitStatus(c.t, c.adminURL(1)+"/readyz?in-sync", http.StatusOK) }

func (c crowded) awaitAnswerToATopic(partitions int32, want kerrors.Code) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: "large", NumPartitions: partitions, ReplicationFactor: 2}
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 30_000, ValidateOnly: true}
	askUntil(c.cluster, 1, req, func(r *kmsg.CreateTopicsResponse) bool { return kerrors.Code(r.Topics[0].ErrorCode) == want })
}

func TestGroupsThatFillAllBrokersLockOutOnlyWhatIsNew(t *testing.T) {
	t.Parallel()
	c := startCrowded(t)
	const partitions = 200 // half of the budget
	c.awaitAnswerToATopic(partitions, kerrors.None)
	c.flood("groups", c.commitFor)
	c.awaitAnswerToATopic(partitions, kerrors.PolicyViolation)
	c.awaitAnswerToATopic(1, kerrors.None)
	c.wantServed(c.initProducer("of-another-kind"))
	c.wantServedAfterAFailoverAndARestart(c.join)
	if _, code := c.join("new"); code != kerrors.GroupMaxSizeReached {
		t.Errorf("a new group gets %v", code)
	}
}

func TestTransactionalIDsThatFillAllBrokersExpireWithoutARestart(t *testing.T) {
	t.Parallel()
	c := startCrowded(t)
	c.flood("transactional_ids", c.initProducer)
	c.wantServed(c.join("of-another-kind"))
	c.wantServedAfterAFailoverAndARestart(c.initProducer)
	c.startSmall(2) // one of two clocks is no majority

	admin := kadm.NewClient(testkit.ClientOf(t, c.clientAddr(1)))
	expiryMs := 2000
	testkit.Await(t, "room for a new id", func(ctx context.Context) error {
		expiryMs-- // each change makes the brokers look at once
		change := kadm.AlterConfig{Name: "transactional.id.expiration.ms", Value: new(fmt.Sprint(expiryMs))}
		if _, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change}); err != nil {
			return err
		}
		if s := c.shortage(1); s.Uses != nil {
			return fmt.Errorf("broker 1 %v", s)
		}
		if _, code := c.initProducer(abandonedName(-1)); code != kerrors.None { // some ids may not have expired yet
			return code
		}
		return nil
	})
}
