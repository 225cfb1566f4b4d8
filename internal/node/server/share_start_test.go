package server

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// fetchOnce sends one ShareFetch, and returns its records as wantFetch writes them.
func (w *worker) fetchOnce(broker *kgo.Broker, req *kmsg.ShareFetchRequest) (got []string) {
	w.Helper()
	resp, err := req.RequestWith(w.ctx, broker)
	w.must(err)
	if resp.ErrorCode != 0 {
		w.Fatalf("%+v", resp)
	}
	for _, topic := range resp.Topics {
		if topic.Partitions[0].ErrorCode != 0 {
			w.Fatalf("%+v", resp)
		}
		got = append(got, acquired(&topic.Partitions[0])...)
	}
	return got
}

func TestKIP932_AFetchOfNoBytesAcquiresNothing(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "a")
	w := q.worker("w")
	w.wantFetch("0:a/1")
	q.produce(q.cl, "b", "c")
	for maxBytes, want := range [][]string{0: nil, 1: {"1:b/1"}} {
		req := w.fetchRequest(5000)
		req.MaxBytes = int32(maxBytes)
		if got := w.fetchOnce(w.conn.SeedBrokers()[0], req); !slices.Equal(got, want) {
			t.Errorf("with MaxBytes %d it gets %v, want %v", maxBytes, got, want)
		}
	}
}

// The leader's metadata log hangs while share.auto.offset.reset is set through another broker. Its own image
// still says "latest" when the first worker comes.
func TestAShareGroupBeginsWhereItWasToldAlthoughItsLeaderIsLateWithMetadata(t *testing.T) {
	const onTime, late = 0, 1
	c := newCluster(t, combined, "broker")
	c.set = []string{
		c.staticVoters(onTime), "share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1", "broker.session.timeout.ms=120000",
	}
	var held sync.RWMutex
	c.disks[late] = errfs.Wrap(c.disks[late], errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Sync && strings.Contains(op.Path, types.ClusterMetadataTopic) {
			held.RLock()
			defer held.RUnlock()
		}
		return nil
	}})
	c.format(config.Format{}, onTime, late)
	c.start(onTime, late)
	c.awaitMetadata(onTime, 2, 0)

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	q := &queueNode{T: t, ctx: ctx, node: c.nodes[onTime]}
	q.cl = q.client()
	for name, leader := range map[string]int32{"t": late, types.ShareGroupStateTopic: onTime} {
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{leader}}},
		}}
		askUntil(c, onTime, create, func(r *kmsg.CreateTopicsResponse) bool { return r.Topics[0].ErrorCode == 0 })
	}
	c.awaitMetadata(late, 2, 2)
	topics, err := kadm.NewClient(q.cl).ListTopics(ctx, "t")
	q.must(err)
	q.topic = types.UUID(topics["t"].ID)
	q.initialize(1, -1)
	q.produce(q.cl, "a", "b")

	held.Lock()
	release := sync.OnceFunc(held.Unlock)
	defer release()
	askUntil(c, onTime, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}, func(r *kmsg.IncrementalAlterConfigsResponse) bool { return r.Resources[0].ErrorCode == 0 })

	w := &worker{queueNode: q, id: "w", conn: testkit.NewClient(t, kgo.SeedBrokers(c.clientAddr(late)))}
	defer w.conn.Close()
	if got := w.fetchOnce(w.conn.SeedBrokers()[0], w.fetchRequest(300)); len(got) > 0 {
		t.Fatalf("it gets %v before the leader has the setting", got)
	}
	release()
	q.produce(q.cl, "c")
	w.wantFetch("0:a/1", "1:b/1", "2:c/1")
}
