package mirror

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestOnlyFinishedRecordsOfARepartitionTopicAreSkippedWithoutAPerson(t *testing.T) {
	for _, c := range []struct {
		topic   string
		state   mirroring.State
		commits []int64
		want    bool
	}{
		{"a-repartition", mirroring.Following, []int64{9, 12}, true},
		{"a-repartition", mirroring.Following, []int64{9, 8}, false},
		{"a-repartition", mirroring.Following, nil, false},
		{"a-repartition", mirroring.Switching, []int64{9}, false},
		{"orders", mirroring.Following, []int64{9}, false},
	} {
		at := cluster.TopicPartition{Topic: c.topic}
		report := &mirroring.Report{Hold: mirroring.Gone, End: 5, HoldNumber: 4}
		topic := Topic{Name: c.topic, Mirror: mirroring.Settings{State: c.state}, Partitions: []Partition{{TopicPartition: at, Report: report}}}
		var groups []Group
		for _, offset := range c.commits {
			groups = append(groups, Group{Source: cluster.Group{Commits: []cluster.Commit{{TopicPartition: at, Offset: offset}}}})
		}
		if got := onlyPurged(topic, groups); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
