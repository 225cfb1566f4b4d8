package mirror

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// wantCommits fails unless a group has exactly these offsets in a topic, by partition.
func (s *site) wantCommits(c *testkit.Cluster, group, topic string, want map[int32]int64) {
	s.t.Helper()
	commits, err := c.Admin().FetchOffsets(s.t.Context(), group)
	s.must(err, commits.Error())
	got := map[int32]int64{}
	for partition, commit := range commits[topic] {
		got[partition] = commit.At
	}
	if !maps.Equal(got, want) {
		s.t.Errorf("group %s has the commits %v, want %v", group, got, want)
	}
}

// Partition 0 has records and commits, partition 1 only records, and partition 2 is empty.
func TestACutoverGivesAGroupACommitInEveryPartition(t *testing.T) {
	t.Parallel()
	s := newSite(t, rig.Spec{}, rig.Spec{})
	s.old.CreateTopic("refunds", 3)
	s.send(s.old, "refunds", "first")
	producer := s.old.Client(testkit.Superuser, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	toSecond := func() {
		s.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "refunds", Partition: 1}).FirstErr())
	}
	toSecond()
	s.commit(s.old, "latest", "refunds", 1)
	s.commit(s.old, "earliest", "refunds", 1)
	idle := s.old.Client(testkit.Superuser, kgo.ConsumerGroup("idle"), kgo.ConsumeTopics("refunds"), kgo.DisableAutoCommit())
	s.until(`refunds`, "group describe idle --context old")
	s.run("refunds")
	s.awaitFollowing("refunds")

	s.untilCode(0, "change plan cutover refunds --mirror old %s", briefly)
	s.tm("change run change-cutover-refunds").wants(2, "NO COMMIT +2 groups", "--from-end idle", "earliest has none in refunds/1",
		"idle has none in refunds/0", "latest has none in refunds/1")
	toSecond() // nobody has read it when the consumers stop
	idle.Close()
	s.tm("change run change-cutover-refunds --resume asked --from-start earliest").wants(0)
	s.tm("change run change-cutover-refunds --all").wants(0)
	s.wantCommits(s.fresh, "latest", "refunds", map[int32]int64{0: 1, 1: 1, 2: 0})
	s.wantCommits(s.fresh, "idle", "refunds", map[int32]int64{0: 1, 1: 1, 2: 0})
	s.wantCommits(s.fresh, "earliest", "refunds", map[int32]int64{0: 1})
}

func TestAnEmptyPartitionGetsACommitOnBothWaysWithoutAStop(t *testing.T) {
	t.Parallel()
	s := newSite(t, rig.Spec{}, rig.Spec{})
	s.old.CreateTopic("refunds", 2)
	s.send(s.old, "refunds", "first")
	s.commit(s.old, "early", "refunds", 1)
	s.run("refunds")
	s.awaitFollowing("refunds")
	s.untilCode(0, "change plan cutover refunds --mirror old %s", briefly)
	s.tm("change run change-cutover-refunds --all").wants(0)
	s.wantCommits(s.fresh, "early", "refunds", map[int32]int64{0: 1, 1: 0})

	s.commit(s.fresh, "late", "refunds", 1)
	s.tm("change plan rollback refunds %s", briefly).wants(0)
	s.tm("change run change-rollback-refunds --all").wants(0)
	s.wantCommits(s.old, "late", "refunds", map[int32]int64{0: 1, 1: 0})
}
