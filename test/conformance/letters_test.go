package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func setOfWorkers(ctx context.Context, cl *kgo.Client, name, value string) error {
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// rejectOne rejects the record with a value, and releases the others.
func rejectOne(ctx context.Context, t *testing.T, bootstrap, value string) {
	t.Helper()
	cl := testkit.ClientOf(t, bootstrap, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	defer cl.Close()
	for found := false; !found; noError(t, ctx.Err()) {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			if string(r.Value) == value {
				r.Ack(kgo.AckReject)
				found = true
			}
		}
	}
	noError(t, cl.FlushAcks(ctx))
}

// wantLetters waits for letters about these offsets, each of which is also the value of its record.
func wantLetters(ctx context.Context, t *testing.T, bootstrap string, offsets ...int) {
	t.Helper()
	cl := testkit.ClientOf(t, bootstrap, kgo.ConsumeTopics("dlq.jobs"))
	defer cl.Close()
	var letters []*kgo.Record
	for ; len(letters) < len(offsets); noError(t, ctx.Err()) {
		letters = append(letters, cl.PollFetches(ctx).Records()...)
	}
	for i, offset := range offsets {
		got := string(letters[i].Value)
		for _, h := range letters[i].Headers {
			got += fmt.Sprintf(" %s=%s", h.Key, h.Value)
		}
		want := fmt.Sprintf("%d @topic=jobs @partition=0 @offset=%[1]d @group=workers @delivery.count=1 @message=Offset rejected by client.", offset)
		if want = strings.ReplaceAll(want, "@", "__dlq.errors."); got != want {
			t.Errorf("letter %d is %q, want %q", i, got, want)
		}
	}
}

// leaveArchiving makes Apache Kafka store what it stores between a rejection and its letter.
func leaveArchiving(ctx context.Context, t *testing.T, k *testkit.Cluster, offset int64) {
	t.Helper()
	topics, err := k.Admin().ListTopics(ctx, "jobs")
	noError(t, err)
	summary, err := (&kmsg.ReadShareGroupStateSummaryRequest{GroupID: "workers", Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
		TopicID: topics["jobs"].ID, Partitions: make([]kmsg.ReadShareGroupStateSummaryRequestTopicPartition, 1),
	}}}).RequestWith(ctx, k.Root().SeedBrokers()[0])
	noError(t, err)
	st := summary.Topics[0].Partitions[0]
	resp, err := (&kmsg.WriteShareGroupStateRequest{GroupID: "workers", Topics: []kmsg.WriteShareGroupStateRequestTopic{{
		TopicID: topics["jobs"].ID, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{
			StateEpoch: st.StateEpoch, LeaderEpoch: st.LeaderEpoch, StartOffset: st.StartOffset, DeliveryCompleteCount: st.DeliveryCompleteCount,
			StateBatches: []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{{FirstOffset: offset, LastOffset: offset, DeliveryState: int8(recordschema.Archiving), DeliveryCount: 1}},
		}},
	}}}).RequestWith(ctx, k.Root().SeedBrokers()[0])
	noError(t, err)
	noError(t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// Apache Kafka writes the first letter and leaves the second due. Tidemark writes that one, and one of its own.
func TestDeadLettersGoOnAfterAMoveFromApacheKafka(t *testing.T) {
	testkit.NeedSoak(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	s := testkit.StartServer(t, "")
	s.Stop()
	k := testkit.NewCluster(t, rig.Spec{System: rig.Kafka, Quorum: rig.Dynamic, Nodes: []rig.NodeSpec{{Dirs: []string{s.Dir}}}, Settings: []string{
		"errors.deadletterqueue.auto.create.topics.enable=true", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	}})
	k.Start()
	if err := setOfWorkers(ctx, k.Root(), "errors.deadletterqueue.topic.name", "__letters"); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("Apache Kafka answers an internal name with %v", err)
	}
	noError(t, setOfWorkers(ctx, k.Root(), "errors.deadletterqueue.topic.name", "dlq.jobs"))
	noError(t, setOfWorkers(ctx, k.Root(), "errors.deadletterqueue.copy.record.enable", "true"))
	beginQueue(t, k.Bootstrap())
	rejectOne(ctx, t, k.Bootstrap(), "1")
	wantLetters(ctx, t, k.Bootstrap(), 1)
	leaveArchiving(ctx, t, k, 3)
	k.Stop()

	s.Start()
	if err := setOfWorkers(ctx, testkit.ClientOf(t, s.Bootstrap()), "errors.deadletterqueue.topic.name", "__letters"); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("Tidemark answers an internal name with %v", err)
	}
	tidemark(t, "6\n", "produce", "jobs", "-b", s.Bootstrap())
	rejectOne(ctx, t, s.Bootstrap(), "6")
	wantLetters(ctx, t, s.Bootstrap(), 1, 3, 6)
}
