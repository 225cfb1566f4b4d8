package cluster

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

const transactionLog = "__transaction_state"

// The coordinator writes PrepareCommit to its own disk only, is killed, and is back at once. Its
// successor has never seen that record and aborts. If the old coordinator acted on the record,
// before the kill or while it starts, some partitions would commit.
func TestTxnTrap01PrepareOnOneDiskDoesNotTear(t *testing.T) {
	t.Parallel()
	// Only the kill may change who leads and who is in sync.
	c := newCluster(t, layout{network: true, settings: "transaction.state.log.num.partitions=1\nauto.leader.rebalance.enable=false\n" +
		"replica.stall.time.max.ms=0\nreplica.lag.time.max.ms=600000\nbroker.session.timeout.ms=30000\n"})
	c.loseThePrepare("old-client", kversion.V3_7_0())
	c.loseThePrepare("new-client", kversion.Stable())
}

// loseThePrepare uses name for the topic and the transactional id.
func (c *cluster) loseThePrepare(name string, versions *kversion.Versions) {
	c.createTopic(name, 3)
	commit := kmsg.NewPtrEndTxnRequest()
	commit.Version, _ = versions.LookupMaxKeyVersion(commit.Key())
	commit.Version, commit.TransactionalID, commit.Commit = min(commit.Version, 5), name, true
	var err error
	commit.ProducerID, commit.ProducerEpoch, err = c.openTransaction(name, "lost", versions).ProducerID(c.t.Context())
	c.must(err)
	c.awaitInSync()
	c.awaitEqualReplicas(transactionLog, 1)

	// The followers get no more records. The coordinator can still send them markers.
	old := c.leader(transactionLog)
	others, replicated := c.others(old), old.stored(transactionLog, 0)
	port := old.Node.Port(c.kit.Rig.BetweenBrokers())
	heals := []func(){old.host.mutePort(port, others[0].host), old.host.mutePort(port, others[1].host)}
	// The answer comes when the write times out. A coordinator that does not wait has sent markers by then.
	answer := testkit.Do(c.dial(old, old.Node.FirstListener().Name), commit, kmsg.NewPtrEndTxnResponse())
	prepared := old.stored(transactionLog, 0)
	if written := len(prepared) - len(replicated); answer.ErrorCode == 0 || written == 0 {
		c.t.Fatalf("EndTxn wrote %d bytes and got code %d, want a Prepare record and an error", written, answer.ErrorCode)
	}
	old.Kill()
	c.start(old)
	c.awaitPartitions("a new coordinator", others, func(topic string, p kmsg.MetadataResponseTopicPartition) bool {
		return topic != transactionLog || (p.Leader > 0 && p.Leader != old.id)
	})
	for i, n := range others {
		// The new coordinator may already have appended records of its own.
		if got := n.stored(transactionLog, 0); !bytes.HasPrefix(got, replicated) || bytes.HasPrefix(got, prepared[:len(replicated)+record.HeaderSize]) {
			c.t.Fatalf("node %d lacks replicated records, or has the Prepare record", n.id)
		}
		heals[i]()
	}

	c.awaitInSync()
	c.must(c.openTransaction(name, "kept", versions).EndTransaction(c.t.Context(), kgo.TryCommit))
	c.awaitHistory(name, "lost", "ABORT", "kept", "COMMIT")
	c.awaitEqualReplicas(name, 3)
	c.awaitEqualReplicas(transactionLog, 1)
}

// openTransaction starts a new producer, which writes value to three partitions.
func (c *cluster) openTransaction(name, value string, versions *kversion.Versions) *kgo.Client {
	c.t.Helper()
	cl := c.client(kgo.TransactionalID(name), kgo.TransactionTimeout(10*time.Minute), kgo.MaxVersions(versions),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequestTimeoutOverhead(patience))
	c.await("a transaction", func(context.Context) error { return cl.BeginTransaction() })
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	for p := range int32(3) {
		c.must(cl.ProduceSync(ctx, &kgo.Record{Topic: name, Partition: p, Value: []byte(value)}).FirstErr())
	}
	return cl
}

// awaitHistory waits until each of three partitions has these values and markers. A coordinator
// may repeat a marker.
func (c *cluster) awaitHistory(topic string, want ...string) {
	c.t.Helper()
	cl := c.client(kgo.ConsumeTopics(topic), kgo.KeepControlRecords())
	defer cl.Close()
	var got [3][]string
	c.await("one result in all partitions of "+topic, func(ctx context.Context) error {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			event := string(r.Value)
			if r.Attrs.IsControl() {
				event = kmsg.ControlRecordKeyType(r.Key[3]).String()
			}
			got[r.Partition] = slices.Compact(append(got[r.Partition], event))
		}
		if slices.ContainsFunc(got[:], func(history []string) bool { return !slices.Equal(history, want) }) {
			return fmt.Errorf("they have %v, want %v in each", got, want)
		}
		return nil
	})
}
