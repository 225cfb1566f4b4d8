package oracle

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	offsetsTopic = "__consumer_offsets"
	// The abandoned groups have all committed in each partition of archiveTopic.
	abandonedCount    = 5000
	archiveTopic      = "archive"
	archivePartitions = 12
)

// site is three nodes that many cases share.
type site struct {
	*testkit.Cluster
	binary, python string
	exporter       string // its address
	root           *kgo.Client
	admin          *kadm.Client
}

func seeds(bootstrap string) kgo.Opt { return kgo.SeedBrokers(strings.Split(bootstrap, ",")...) }

func rackOf(node int32) string { return fmt.Sprint("rack", node) }

func startSite(t *testing.T) *site {
	nodes := rig.Combined(3)
	for i := range nodes {
		nodes[i].Settings = []string{"broker.rack=" + rackOf(int32(i+1))}
	}
	c := testkit.Start(t, rig.Spec{Nodes: nodes, Settings: []string{
		"default.replication.factor=3", "min.insync.replicas=2", "auto.leader.rebalance.enable=false", "auto.create.topics.enable=false",
		"offsets.topic.num.partitions=6", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
		"log.retention.check.interval.ms=2000", "group.initial.rebalance.delay.ms=0", "group.share.record.lock.duration.ms=15000",
		"group.consumer.min.session.timeout.ms=6000", fmt.Sprint("group.consumer.session.timeout.ms=", sessionTimeout.Milliseconds()),
		"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}})
	for _, n := range c.Nodes {
		n.LogLines = 5
	}
	c.AwaitCoordinator()
	s := &site{Cluster: c, binary: testkit.Binary(t)}
	s.python = filepath.Join(testkit.Libraries(t, "reporter", "Python 3.15"), "bin", "python")
	s.root = testkit.NewClient(t, s.producerOptions()...)
	s.admin = kadm.NewClient(s.root)

	s.exporter = fmt.Sprint("127.0.0.1:", testkit.FreePort(t))
	exporter := &rig.Process{}
	if err := exporter.Exec(s.binary, "exporter", "--listen", s.exporter, "--groups", "^case-", "-b", c.Bootstrap()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(exporter.Kill)
	return s
}

func (s *site) producerOptions() []kgo.Opt {
	return []kgo.Opt{
		seeds(s.Bootstrap()), kgo.MetadataMinAge(500 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(batchBytes), kgo.UnknownTopicRetries(-1),
	}
}

// await is testkit.Await at a pace that a hundred concurrent cases can afford.
func await(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	for deadline := time.Now().Add(testkit.Patience); ; {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		err := try(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) || wait.Sleep(t.Context(), time.Second) != nil {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

// addAbandonedGroups leaves groups whose records then expire, as on any old cluster.
func (s *site) addAbandonedGroups(t *testing.T) (expire func()) {
	s.CreateTopic(archiveTopic, archivePartitions)
	var commits, ends kadm.Offsets
	for partition := range int32(archivePartitions) {
		for range 5 {
			if err := s.root.ProduceSync(t.Context(), &kgo.Record{Topic: archiveTopic, Partition: partition}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		commits.AddOffset(archiveTopic, partition, 1, -1)
		ends.AddOffset(archiveTopic, partition, 5, -1)
	}
	var committing errgroup.Group
	committing.SetLimit(32)
	for i := range abandonedCount {
		committing.Go(func() error { return s.admin.CommitAllOffsets(t.Context(), fmt.Sprint("abandoned-", i), commits) })
	}
	if err := committing.Wait(); err != nil {
		t.Fatal(err)
	}
	return func() { s.deleteRecords(t, ends) }
}

func (s *site) deleteRecords(t *testing.T, below kadm.Offsets) {
	await(t, "DeleteRecords", func(ctx context.Context) error {
		deleted, err := s.admin.DeleteRecords(ctx, below)
		return cmp.Or(err, deleted.Error())
	})
}

func (s *site) partitions(ctx context.Context, topic string) (kadm.PartitionDetails, error) {
	// kadm would answer from the client's cache.
	req := metadataRequest(topic)
	resp, err := req.RequestWith(ctx, s.root)
	if err != nil {
		return nil, err
	}
	details := kadm.PartitionDetails{}
	for _, p := range resp.Topics[0].Partitions {
		details[p.Partition] = kadm.PartitionDetail{Partition: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
	}
	return details, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// moveLeaders gives each partition of a topic another leader.
func (s *site) moveLeaders(t *testing.T, topic string) {
	var before kadm.PartitionDetails
	var moves kadm.AlterPartitionAssignmentsReq
	var all kadm.TopicsSet
	await(t, "the leaders of "+topic, func(ctx context.Context) (err error) {
		before, err = s.partitions(ctx, topic)
		return err
	})
	for _, p := range before {
		next := p.Leader%3 + 1
		moves.Assign(topic, p.Partition, []int32{next, next%3 + 1, p.Leader})
		all.Add(topic, p.Partition)
	}
	await(t, "new leaders of "+topic, func(ctx context.Context) error {
		if _, err := s.admin.AlterPartitionAssignments(ctx, moves); err != nil {
			return err
		}
		if _, err := s.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, all); err != nil {
			return err
		}
		now, err := s.partitions(ctx, topic)
		if slices.ContainsFunc(now.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader == before[p.Partition].Leader }) {
			return fmt.Errorf("they are %v", now)
		}
		return err
	})
}

func (s *site) roll(t *testing.T) {
	for _, n := range s.Nodes {
		n.Restart()
		await(t, "all replicas in sync", func(ctx context.Context) error {
			resp, err := metadataRequest().RequestWith(ctx, s.root)
			if err != nil {
				return err
			}
			for _, topic := range resp.Topics {
				for _, p := range topic.Partitions {
					if len(p.ISR) < len(p.Replicas) {
						return fmt.Errorf("%s/%d is under-replicated", *topic.Topic, p.Partition)
					}
				}
			}
			return nil
		})
	}
}

// metadataRequest asks for all topics if none is named.
func metadataRequest(topics ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req
}
