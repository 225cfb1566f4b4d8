package admin

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// NewTopic describes a topic to create. -1 takes the cluster's default.
type NewTopic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Settings   map[string]string
	// Assignment has the replicas of each partition, or is nil if the cluster shall choose them. With it, Partitions
	// and Replicas must be -1.
	Assignment [][]int32
}

// Create creates a topic, or only asks whether it could if dry is true. It returns the topic with the
// defaults that the cluster has filled in, and its id.
func Create(ctx context.Context, r *cluster.Reader, t NewTopic, dry bool) (NewTopic, types.UUID, error) {
	asked := kmsg.NewCreateTopicsRequestTopic()
	asked.Topic, asked.NumPartitions, asked.ReplicationFactor = t.Name, t.Partitions, t.Replicas
	for _, name := range slices.Sorted(maps.Keys(t.Settings)) {
		asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(t.Settings[name])})
	}
	for p, replicas := range t.Assignment {
		placed := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: replicas}
		asked.ReplicaAssignment = append(asked.ReplicaAssignment, placed)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.ValidateOnly = append(req.Topics, asked), dry
	resp, err := req.RequestWith(ctx, r.Mutations())
	if err == nil && len(resp.Topics) != 1 {
		err = logbounds.ErrNoAnswer
	}
	if err != nil {
		return t, types.UUID{}, cluster.Failed(err, "create topic %s", t.Name)
	}
	got := resp.Topics[0]
	t.Partitions, t.Replicas, t.Settings = got.NumPartitions, got.ReplicationFactor, map[string]string{}
	for _, c := range got.Configs {
		if c.Value != nil {
			t.Settings[c.Name] = *c.Value
		}
	}
	return t, got.TopicID, cluster.Refused(got.ErrorCode, got.ErrorMessage, "create topic %s", t.Name)
}

// PlanCreate plans a new topic.
func PlanCreate(ctx context.Context, r *cluster.Reader, t NewTopic) (*Plan, error) {
	got, _, err := Create(ctx, r, t, true)
	if err != nil {
		return nil, err
	}
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return nil, cluster.Failed(err, "list the brokers")
	}
	p := &Plan{Title: "Create topic " + t.Name, Done: "created topic " + t.Name, Harmless: true}
	p.apply = func(ctx context.Context) error { _, _, err := Create(ctx, r, t, false); return err }
	if got.Partitions < 0 { // the cluster tells only those who may describe settings
		got.Partitions, got.Replicas = t.Partitions, t.Replicas
	}
	if got.Partitions < 0 || got.Replicas < 0 {
		p.note("The cluster accepts it, but does not report its defaults.")
		return p, nil
	}
	logs := int64(got.Partitions) * int64(got.Replicas)
	p.count("partitions", int64(got.Partitions))
	p.count("logs", logs)
	p.note("It gets %s with %s each: %s on %s.", words.Of(got.Partitions, "partition"), words.Of(int(got.Replicas), "replica"),
		words.Of(logs, "log"), words.Of(len(nodes.Brokers), "broker"))
	p.note("At most %s of a group can read it in parallel.", words.Of(got.Partitions, "consumer"))
	switch needed, _ := strconv.Atoi(got.Settings["min.insync.replicas"]); {
	case got.Replicas == 1 && len(nodes.Brokers) > 1:
		p.warn("With one replica, a disk failure loses records.")
	case got.Replicas > 1 && needed >= int(got.Replicas):
		p.warn("With min.insync.replicas=%d, producers get errors as soon as one of its brokers is down.", needed)
	}
	p.noteUnmet(UnmetMinISR(got.Settings, int(got.Replicas)))
	if ms, err := strconv.ParseInt(t.Settings["retention.ms"], 10, 64); err == nil && ms >= 0 && ms < time.Minute.Milliseconds() {
		p.doubt("With retention.ms=%d, records are deleted after %s. For days, write a unit, as in 7d.", ms, words.Time(milliseconds(ms)))
	}
	shown := slices.Concat([]string{"cleanup.policy", "min.insync.replicas", "retention.bytes", "retention.ms"}, slices.Collect(maps.Keys(t.Settings)))
	p.Head = []string{"Setting", "Value", ""}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(shown))) {
		if value, ok := got.Settings[name]; ok {
			p.row(name, value, InWords(name, value))
		}
	}
	return p, nil
}

// Grow gives a topic more partitions, or only asks whether it could if dry is true.
func Grow(ctx context.Context, r *cluster.Reader, topic string, partitions int32, dry bool) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: partitions})
	req.ValidateOnly = dry
	resp, err := req.RequestWith(ctx, r.Mutations())
	if err == nil && len(resp.Topics) != 1 {
		err = logbounds.ErrNoAnswer
	}
	if err != nil {
		return cluster.Failed(err, "grow topic %s", topic)
	}
	return cluster.Refused(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage, "grow topic %s", topic)
}

// PlanGrow plans more partitions.
func PlanGrow(ctx context.Context, r *cluster.Reader, topic string, partitions int32) (*Plan, error) {
	t, _, err := describe(ctx, r, "grow topic "+topic, topic)
	if err != nil {
		return nil, err
	}
	have := int32(len(t.Partitions))
	p := &Plan{Title: "Grow topic " + topic + " to " + words.Of(partitions, "partition"), Basis: t.ID.String()}
	p.apply = func(ctx context.Context) error { return Grow(ctx, r, topic, partitions, false) }
	switch {
	case t.Internal:
		p.Blocked = "An internal topic cannot grow: the brokers would look for its records in other partitions."
		return p, nil
	case partitions < have:
		p.Blocked = "It has " + words.Of(have, "partition") + ", and a topic cannot shrink."
		return p, nil
	case partitions == have:
		p.Needless = "It has " + words.Of(have, "partition") + " already."
		return p, nil
	}
	if p.Blocked = WhyNotGrow(ctx, r, topic); p.Blocked != "" {
		return p, nil
	}
	if err := Grow(ctx, r, topic, partitions, true); err != nil {
		return nil, err
	}
	moving := movingKeys(have, partitions)
	p.count("partitions_before", int64(have))
	p.count("keys_moving_percent", moving)
	p.note("It has %s and gets %s. It cannot shrink again.", words.Of(have, "partition"), words.Count(partitions-have)+" more")
	p.warn("About %d %% of all keys will map to a different partition. Old records stay where they are.", moving)
	p.note("On Apache Kafka, or without committed offsets, a consumer with auto.offset.reset=latest may skip the first records of a new partition.")
	logs, gaps := coverage.Seen(r.Bounds(ctx, topic))
	p.Gaps = gaps
	d := p.dependentsOf(ctx, r, topic)
	if p.tell(d.OfGrowth()) {
		p.Typed = topic
		p.note("A new topic avoids that: see \"tidemark change plan dual-publish\".")
	} else {
		p.note("If the order of a key's records matters, use \"tidemark change plan partitions\" instead.")
	}
	p.tellStates(ctx, r, logs, "")
	p.countUncommitted(d, spansOf(logs, topic), len(gaps) == 0, "Newer records of a key can overtake %s that %s has not committed.")
	p.stake("keys that move", moving)
	p.stakeGaps()
	return p, nil
}

// movingKeys returns the percentage of hashes whose remainder by before differs from that by after.
// Of each lcm(before, after) hashes in a row, the first before keep theirs.
func movingKeys(before, after int32) int64 {
	divisor, rest := int64(after), int64(before)
	for rest > 0 {
		divisor, rest = rest, divisor%rest
	}
	return (100*(int64(after)-divisor) + int64(after)/2) / int64(after)
}

// Delete deletes a topic. With an id, it spares a newer topic of the same name, unless the cluster is
// older than Kafka 2.8.
func Delete(ctx context.Context, r *cluster.Reader, topic string, id types.UUID) error {
	asked := kmsg.DeleteTopicsRequestTopic{TopicID: id}
	if id == (types.UUID{}) {
		asked.Topic = &topic
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames, req.Topics = []string{topic}, append(req.Topics, asked)
	resp, err := req.RequestWith(ctx, r.Mutations())
	if err == nil && len(resp.Topics) != 1 {
		err = logbounds.ErrNoAnswer
	}
	if err != nil {
		return cluster.Failed(err, "delete topic %s", topic)
	}
	return cluster.Refused(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage, "delete topic %s", topic)
}

// lately is how new a record must be to show that producers are at work.
const lately = time.Hour

// Deletion says which topic to delete.
type Deletion struct {
	Topic string
	// SkipRestorePoint deletes without taking one first.
	SkipRestorePoint bool
}

// PlanDelete plans the end of a topic.
func PlanDelete(ctx context.Context, r *cluster.Reader, deletion Deletion) (*Plan, error) {
	topic := deletion.Topic
	t, nodes, err := describe(ctx, r, "delete topic "+topic, topic)
	if err != nil {
		return nil, err
	}
	p := &Plan{Title: "Delete topic " + topic, Typed: topic, Basis: t.ID.String(), Done: "deleted " + topic}
	p.apply = func(ctx context.Context) error { return Delete(ctx, r, topic, t.ID) }
	if t.Internal {
		p.Blocked = "The brokers keep their own state in this topic."
		return p, nil
	}
	logs, gaps := coverage.Seen(r.Bounds(ctx, topic))
	all, whole := spansOf(logs, topic), len(gaps) == 0
	p.count("partitions", int64(len(t.Partitions)))
	if p.Gaps = gaps; whole {
		p.count("records_at_most", all.len())
	}
	p.warn("This deletes %s with %s, its configs, and all groups' committed offsets for it.", words.Of(len(t.Partitions), "partition"), atMost(all.len(), whole))
	d := p.dependentsOf(ctx, r, topic)
	p.countUncommitted(d, all, whole, "That includes %s that %s has not committed.")
	p.countPending(ctx, r, topic, all)
	p.tell(d.OfDeletion())
	p.tellStates(ctx, r, logs, "The source keeps its records, and a \"tidemark mirror run\" that selects the topic copies it again.")
	p.stake("records", all.len())
	if old, unread := olderThan(ctx, r, logs, time.Now().Add(-lately)); len(unread) > 0 {
		p.Gaps = append(p.Gaps, unread...)
	} else if fresh := all.len() - old[topic].len(); fresh > 0 {
		p.warn("Still in use: %s in the last hour. Running producers will fail, or re-create the topic.", words.Of(fresh, "record"))
		p.stake("records", unbounded)
	}
	p.stakeUncommitted(d, all, p.Stakes["records"] == unbounded)
	if d.Tiered || len(logs.Tiers[topic]) > 0 {
		p.countRemoteBytes(logs, topic)
	}
	p.stakeGaps()
	if dirs, unread := coverage.Seen(r.LogDirs(ctx, nodes.IDs())); len(unread) == 0 { // the size is no harm, so it leaves no gap
		var size int64
		for _, d := range dirs {
			for _, at := range t.Partitions {
				size += d.Sizes[cluster.TopicPartition{Topic: topic, Partition: at.ID}]
			}
		}
		p.count("bytes", size)
		p.note("Its replicas take %s.", words.Bytes(size))
	}
	return p, p.takePointFirst(ctx, r, topic, deletion.SkipRestorePoint, false)
}
