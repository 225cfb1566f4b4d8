package incidents

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestConsumerThatMovedAndThenStuckFailsRecovery(t *testing.T) {
	onOne(t, func(s *site) {
		group, topic := s.name("g"), s.topic("t", 1)
		s.send(topic, ids("a", 100), anHourOld)
		s.consume(group, topic, 10)
		s.take("before", group, topic).wants(0)
		s.consume(group, topic, 10)
		member := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
		s.must(member.PollRecords(s.t.Context(), 1).Err())
		s.tm("evidence take stuck --topic %s --group %s --stalled-after 2h --behind-after 1s %s", topic, group, effects(group)).wants(0)
		s.both("evidence diff before stuck").wants(2, "TOO-SLOW 80")

		member.Close()
		s.consume(group, topic, 80)
		s.tm("evidence take through --topic %s --group %s --behind-after 1s %s", topic, group, effects(group)).wants(0)
		s.both("evidence diff before through").wants(0)
	})
}

// TestShareGroupIsNamedAsNotSeen has clusters of its own, since the group would be a gap for every other test.
func TestShareGroupIsNamedAsNotSeen(t *testing.T) {
	t.Parallel()
	own := append(settingsOf(1), "share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1", "share.coordinator.state.topic.num.partitions=1")
	t.Run("tidemark", func(t *testing.T) { shareGroupIsNamed(t, testkit.StartNodes(t, 1, own...).Bootstrap()) })
	t.Run("kafka", func(t *testing.T) {
		onlyInSoak(t)
		shareGroupIsNamed(t, testkit.StartKafkaNodes(t, 1, own...).Bootstrap())
	})
}

func shareGroupIsNamed(t *testing.T, bootstrap string) {
	t.Helper()
	s := newSite(t, bootstrap)
	s.awaitCluster(1)
	topic, other, cl := s.topic("jobs", 1), s.topic("other", 1), s.client()
	s.send(topic, ids("a", 5), anHourOld)
	s.both("lines --once").wants(0)
	start := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	start.GroupID = "workers"
	start.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}
	s.await("a share group", func() bool {
		resp, err := start.RequestWith(t.Context(), cl)
		return err == nil && kerr.ErrorForCode(resp.ErrorCode) == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	const named = "UNDECIDED.*workers.*share group"
	s.both("lines --once").wants(3, named)
	s.both("lines workers --once").wants(3, named)
	s.both("why workers").wants(3, named)
	s.both("lines --once --topic %s", topic).wants(3, named)
	s.both("lines --once --topic %s", other).wants(0)
	s.tm("evidence take all").wants(3, named)
	s.tm("change plan retention %s --dir short --set retention.ms=60000 "+fast, topic).wants(0)
	s.tm("change run short --wait 1ms").wants(3, named)
}

func TestClientThatCommitsAStaleEpochIsNotCalledALoss(t *testing.T) {
	onlyInSoak(t)
	onThree(t, func(s *site) {
		group, topic := s.name("g"), s.topic("t", 1)
		s.move(topic, 1)
		s.send(topic, ids("a", 10))
		s.move(topic, 2)
		end := int64(10)
		readOn := func() {
			s.send(topic, ids("b", 10), anHourOld)
			end += 10
			commit := kadm.Offsets{}
			commit.AddOffset(topic, 0, end, 0)
			s.await("a commit", func() bool { return s.adm.CommitAllOffsets(t.Context(), group, commit) == nil })
		}
		readOn()
		if s.kafka == nil {
			s.tm("lines %s --once --behind-after 1s", group).wants(3, "UNDECIDED.*stale epoch")
		}
		exporter := s.serve("exporter --share 0s")
		s.await("a verdict that passes", func() bool {
			readOn()
			return strings.Contains(exporter.get("/metrics").out, `tidemark_group_verdict{group="`+group+`",verdict="PASS"} 1`)
		})
	})
}
