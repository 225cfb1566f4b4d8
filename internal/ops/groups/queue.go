package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// Queue is a share group (KIP-932).
type Queue struct {
	Group      string           `json:"group"`
	State      string           `json:"state"`
	Workers    []Worker         `json:"workers"`
	Partitions []QueuePartition `json:"partitions"`
	Gaps       cover.Gaps       `json:"gaps,omitempty"`

	rows []Position // with the start offsets as commits
}

// Worker is a member of a share group.
type Worker struct {
	Member   string   `json:"member"`
	ClientID string   `json:"client_id"`
	Host     string   `json:"host"`
	Topics   []string `json:"topics"`
}

// QueuePartition is the state of a share group in one partition. Numbers that are unknown are nil.
type QueuePartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Start is the first unfinished offset. It is nil until the group has read the partition.
	Start  *int64 `json:"start"`
	LogEnd *int64 `json:"log_end"`
	// Unfinished counts offsets, so markers and holes are in it.
	Unfinished *int64 `json:"unfinished_at_most"`
	Problem    string `json:"problem,omitempty"`
}

// LoadQueue reads a share group. If there is none, StartsNew is true of the error.
func LoadQueue(ctx context.Context, from *cluster.Reader, group string) (Queue, error) {
	q, adm := Queue{Group: group, Workers: []Worker{}, Partitions: []QueuePartition{}}, kadm.NewClient(from.Client())
	described, err := adm.DescribeShareGroups(ctx, group)
	d, answered := described[group]
	if err = firstError(err, answered, d.Err); err != nil {
		return q, cluster.Failed(err, "share group %s", group)
	}
	q.State = d.GroupState
	for _, m := range d.Members {
		q.Workers = append(q.Workers, Worker{m.MemberID, m.ClientID, m.ClientHost, m.SubscribedTopicNames})
	}
	all, err := adm.DescribeShareGroupOffsets(ctx, group)
	o, answered := all[group]
	if err = firstError(err, answered, o.Err); err != nil {
		return q, cluster.Failed(err, "offsets of share group %s", group)
	}
	if len(o.Offsets) > 0 {
		logs, _ := from.Bounds(ctx, slices.Sorted(maps.Keys(o.Offsets))...).Seen() // each row gets its own error
		q.addPartitions(logs, o.Offsets)
	}
	q.Gaps = append(q.Gaps, from.HiddenTopics(ctx, nil)...)
	return q, nil
}

func firstError(ofRequest error, answered bool, ofGroup error) error {
	switch {
	case ofRequest != nil:
		return ofRequest
	case !answered:
		return logbounds.ErrNoAnswer
	}
	return ofGroup
}

func (q *Queue) addPartitions(logs *logbounds.Bounds, offsets kadm.ShareOffsets) {
	seen := map[string]map[int32]*Position{}
	for topic, partitions := range offsets {
		seen[topic] = map[int32]*Position{}
		for p, o := range partitions {
			row := &Position{Topic: topic, Partition: p, Epoch: -1}
			if o.Err != nil {
				row.Problem, row.Unread = o.Err.Error(), true
			} else if o.StartOffset >= 0 {
				row.Committed = &o.StartOffset
			}
			seen[topic][p] = row
		}
	}
	q.rows = withLogs(logs, seen)
	for _, r := range q.rows {
		p := QueuePartition{Topic: r.Topic, Partition: r.Partition, Start: r.Committed, LogEnd: r.LogEnd, Unfinished: r.Uncommitted, Problem: r.Problem}
		if o := offsets[r.Topic][r.Partition]; r.Committed != nil && o.Lag >= 0 {
			p.Unfinished = &o.Lag // without those that are finished beyond the start
		}
		if q.Partitions = append(q.Partitions, p); r.Unread {
			q.Gaps = append(q.Gaps, cover.Gap{Cause: cover.NotRead, What: fmt.Sprintf("%s/%d", r.Topic, r.Partition), Why: r.Problem})
		}
	}
}

// Plan computes the new start offsets, as Plan does for the commits of a consumer group.
func (q *Queue) Plan(ctx context.Context, from *cluster.Reader, specs []string, to Target) ([]Move, error) {
	return plan(ctx, from, q.Group, q.rows, specs, to)
}

// Reset sets the start offsets. All records from there on are delivered again, finished ones too.
func (q *Queue) Reset(ctx context.Context, from *cluster.Reader, moves []Move) error {
	offsets := kadm.Offsets{}
	for _, m := range moves {
		offsets.Add(kadm.Offset{Topic: m.Topic, Partition: m.Partition, At: m.After})
	}
	answers, err := kadm.NewClient(from.Client()).AlterShareGroupOffsets(ctx, q.Group, offsets)
	for _, m := range moves {
		refusal, answered := answers.Lookup(m.Topic, m.Partition)
		err = firstError(err, answered, refusal)
	}
	return cluster.Failed(err, "move offsets of share group %s", q.Group)
}

// Forget deletes what the group has finished in some topics.
func (q *Queue) Forget(ctx context.Context, from *cluster.Reader, topics []string) error {
	answers, err := kadm.NewClient(from.Client()).DeleteShareGroupOffsets(ctx, q.Group, topics...)
	for _, topic := range topics {
		refusal, answered := answers.Lookup(topic)
		err = firstError(err, answered, refusal)
	}
	return cluster.Failed(err, "delete offsets of share group %s", q.Group)
}
