package faults

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

const (
	smallNodeBytes = 128 << 20
	// requestsAtOnce share their fsyncs.
	requestsAtOnce = 100
)

// TestASmallNodeStaysWithinItsMemoryWhenAllIsFull counts anonymous memory, because the kernel takes back the rest before
// it kills a process.
func TestASmallNodeStaysWithinItsMemoryWhenAllIsFull(t *testing.T) {
	testkit.NeedSoak(t)
	s := testkit.StartServer(t, "", "--set", fmt.Sprint("node.memory.bytes=", smallNodeBytes))
	newTopic(t, s.Bootstrap(), "used", 10)
	var peakBytes int64
	var clients int
	for range 2 { // the second process loads what the first has stored
		cl := testkit.ClientOf(t, s.Bootstrap(), kgo.MaxVersions(kversion.V3_5_0())) // names its topics
		for served := true; served && peakBytes < smallNodeBytes; clients += requestsAtOnce {
			served = abandonClients(t, cl, clients)
			peakBytes = max(peakBytes, statusBytes(t, s.Pid(), "RssAnon"))
		}
		for range 10 {
			writeLargeBatches(t, s.Bootstrap())
			peakBytes = max(peakBytes, statusBytes(t, s.Pid(), "RssAnon"))
		}
		s.Restart()
	}
	t.Logf("checked: %d abandoned clients, and at most %d MiB", clients, peakBytes>>20)
	if peakBytes >= smallNodeBytes || clients < 10_000 {
		t.Errorf("the node has taken %d MiB for %d clients", peakBytes>>20, clients)
	}
}

// abandonClients leaves groups, transactional ids and producers behind. It reports whether the node took some of each.
func abandonClients(t *testing.T, cl *kgo.Client, first int) bool {
	t.Helper()
	broker := cl.SeedBrokers()[0]
	var groups, ids, producers atomic.Int32
	var requests sync.WaitGroup
	for i := first; i < first+requestsAtOnce; i++ {
		name := fmt.Sprint("abandoned-", i)
		produce := batchOf(t, record.BuilderOptions{HasProducer: true, ProducerID: 1<<40 + int64(i)}, 1)
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second) // the client repeats what is refused
			defer cancel()
			if resp, err := produce.RequestWith(ctx, broker); err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0 {
				producers.Add(1)
			}
			var offsets kadm.Offsets
			for partition := range int32(10) {
				offsets.AddOffset("used", partition, 0, -1)
			}
			if kadm.NewClient(cl).CommitAllOffsets(ctx, name, offsets) == nil {
				groups.Add(1)
			}
			init := kmsg.InitProducerIDRequest{TransactionalID: &name, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
			if resp, err := init.RequestWith(ctx, cl); err == nil && resp.ErrorCode == 0 {
				ids.Add(1)
			}
		})
	}
	requests.Wait()
	return min(groups.Load(), ids.Load(), producers.Load()) > 0
}

func writeLargeBatches(t *testing.T, bootstrap string) {
	t.Helper()
	produce := batchOf(t, record.BuilderOptions{}, 900<<10)
	var conns [20]*testkit.RawConn
	var sent [len(conns)]int32
	for i := range conns {
		conns[i] = testkit.Dial(t, bootstrap)
		sent[i] = conns[i].Send(produce)
	}
	for i, c := range conns {
		if p := testkit.Read(c, sent[i], &kmsg.ProduceResponse{Version: 9}).Topics[0].Partitions[0]; p.ErrorCode != 0 {
			t.Fatalf("produce: error %d", p.ErrorCode)
		}
	}
}

func batchOf(t *testing.T, options record.BuilderOptions, valueBytes int) *kmsg.ProduceRequest {
	t.Helper()
	builder := record.NewBuilder(options)
	builder.Append(time.Now().UnixMilli(), nil, make([]byte, valueBytes))
	batch, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	produce := oneRecord("used")
	produce.Topics[0].Partitions[0].Records = batch
	return produce
}
