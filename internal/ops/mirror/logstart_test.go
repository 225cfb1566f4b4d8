package mirror

import (
	"encoding/json"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// partitionWith returns a mirror with one partition, and a group at the source for each committed offset.
func partitionWith(name string, state mirroring.State, r mirroring.Report, commits []int64) (Topic, []Group) {
	at := cluster.TopicPartition{Topic: name}
	var groups []Group
	for _, offset := range commits {
		groups = append(groups, Group{Source: cluster.Group{Commits: []cluster.Commit{{TopicPartition: at, Offset: offset}}}})
	}
	return Topic{Name: name, Mirror: mirroring.Settings{State: state}, Partitions: []Partition{{TopicPartition: at, Report: &r}}}, groups
}

func TestOnlyChosenOrFinishedRecordsAreSkippedWithoutAPerson(t *testing.T) {
	gone := mirroring.Report{Hold: mirroring.Gone, End: 5, HoldNumber: 4}
	for _, c := range []struct {
		topic   string
		chosen  bool
		state   mirroring.State
		commits []int64
		earlier mirroring.Hold
		want    bool
	}{
		{"a-repartition", false, mirroring.Following, []int64{9, 12}, "", true},
		{"a-repartition", false, mirroring.Following, []int64{9, 8}, "", false},
		{"a-repartition", false, mirroring.Following, nil, "", false},
		{"a-repartition", false, mirroring.Switching, []int64{9}, "", false},
		{"orders", false, mirroring.Following, []int64{9}, "", false},
		{"orders", true, mirroring.Following, nil, "", true},
		{"orders", true, mirroring.Following, nil, mirroring.Ahead, false},
		{"orders", true, mirroring.Following, nil, mirroring.Diverged, false},
	} {
		topic, groups := partitionWith(c.topic, c.state, gone, c.commits)
		note := Note{}.next(mirroring.Report{Hold: c.earlier}, 1, 1000).next(gone, 2, 1000)
		notes := Notes{Progress: map[cluster.TopicPartition]Note{{Topic: c.topic}: note}}
		limit := startLimitOf(topic, c.chosen, groups, true)
		if got := limit != nil && maySkip(topic, limit, notes); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestTheLogStartRisesOnlyWhereTheSourceContinuesTheCopy(t *testing.T) {
	const keeps = 0
	for what, c := range map[string]struct {
		topic        string
		chosen       bool
		commits      []int64
		groupsUnread bool
		change       func(*mirroring.Report)
		want         int64
	}{
		"by default":            {topic: "orders", commits: []int64{9}, want: keeps},
		"chosen":                {topic: "orders", chosen: true, commits: []int64{2}, want: 7},
		"an open transaction":   {topic: "orders", chosen: true, change: func(r *mirroring.Report) { r.LastStable = 4 }, want: 4},
		"held":                  {topic: "orders", chosen: true, change: func(r *mirroring.Report) { r.Hold = mirroring.Diverged }, want: keeps},
		"not compared":          {topic: "orders", chosen: true, change: func(r *mirroring.Report) { r.Compared = false }, want: keeps},
		"a silent source":       {topic: "orders", chosen: true, change: func(r *mirroring.Report) { r.Link = mirroring.LinkSilent }, want: keeps},
		"purged":                {topic: "a-repartition", commits: []int64{9}, want: 7},
		"a group lags":          {topic: "a-repartition", commits: []int64{9, 3}, want: 3},
		"no group":              {topic: "a-repartition", want: keeps},
		"a group may be unseen": {topic: "a-repartition", commits: []int64{9}, groupsUnread: true, want: keeps},
	} {
		report := mirroring.Report{Link: mirroring.LinkUp, Compared: true, Start: 1, LastStable: 10, SourceStart: 7}
		if c.change != nil {
			c.change(&report)
		}
		topic, groups := partitionWith(c.topic, mirroring.Following, report, c.commits)
		var got int64
		if limit := startLimitOf(topic, c.chosen, groups, !c.groupsUnread); limit != nil {
			got = dueStarts(topic, limit)[c.topic][0].At
		}
		if got != c.want {
			t.Errorf("%s: the log starts at %d, want %d", what, got, c.want)
		}
	}
}

func TestBrokersReadTheTimeOfTheLastCopyFromANote(t *testing.T) {
	for note, want := range map[Note]int64{{AtMs: 900}: 900, {AtMs: 900, FailingMs: 300}: 300} {
		text, err := json.Marshal(note)
		if got, isNote := mirroring.CommitsCopiedAtMs(string(text)); got != want || !isNote || err != nil {
			t.Errorf("%s: %d, %v, %v", text, got, isNote, err)
		}
	}
}
