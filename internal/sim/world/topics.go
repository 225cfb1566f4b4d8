package world

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// topicKind says what may remove the records of a topic.
type topicKind struct {
	name     string
	percent  int // of all runs
	settings string

	isCompacted  bool
	isPurged     bool // by DeleteRecords
	hasRetention bool
	// retentionBytes is 0 if the model does not know what retention keeps.
	retentionBytes int64
	// retention is 0 if records do not expire within a run.
	retention time.Duration
}

var compaction = "min.cleanable.dirty.ratio=0.01 delete.retention.ms=200 "

var topicKinds = []topicKind{
	{name: "ledger", percent: 20}, // it goes by the brokers' default, which is longer than a run
	{name: "purged", percent: 20, settings: "retention.ms=-1", isPurged: true},
	{name: "table", percent: 30, settings: compaction + "cleanup.policy=compact", isCompacted: true},
	{name: "recent", percent: 10, settings: "retention.bytes=3000", hasRetention: true, retentionBytes: 3000},
	{name: "purged-table", percent: 6, settings: compaction + "cleanup.policy=compact,delete retention.ms=-1", isCompacted: true, isPurged: true},
	{name: "archive", percent: 22, settings: "remote.storage.enable=true local.retention.bytes=1500 retention.ms=-1"},
	{name: "purged-archive", percent: 10, settings: "remote.storage.enable=true local.retention.bytes=1500 retention.ms=-1", isPurged: true},
	{name: "recent-archive", percent: 10, settings: "remote.storage.enable=true local.retention.bytes=1500 retention.ms=10000", hasRetention: true, retention: 10 * time.Second},
}

// keepsAll reports whether every record stays for ever.
func (k topicKind) keepsAll() bool { return !k.isCompacted && !k.isPurged && !k.hasRetention }

func (k topicKind) isTiered() bool { return strings.Contains(k.settings, tiering.EnableSetting) }

type topic struct {
	topicKind
	name       string
	id         types.UUID
	isStrict   bool
	isInternal bool // made by the cluster. The model knows its offsets, and not its records
	minISR     int
	partitions []*partition
	// unsyncedFor is how long a replica may leave a record in the page cache.
	unsyncedFor time.Duration
	// compactionLag is its min.compaction.lag.ms.
	compactionLag time.Duration
	// mayDropBucket is set once the operator has asked to turn tiered storage off, and to delete what it has.
	mayDropBucket bool
	// wentBack is set once an old copy has led a partition without some records. The bucket may still have those.
	wentBack bool
}

// hasTieredTopics may be called before they are made.
func (w *world) hasTieredTopics() bool {
	return slices.ContainsFunc(topicKinds, func(k topicKind) bool { return k.isTiered() && w.hasInAnyTheme("topic:"+k.name, k.percent) })
}

// createTopics makes two topics of each kind that the run has, with settings of their own.
func (w *world) createTopics() {
	var kinds []topicKind
	for _, kind := range topicKinds {
		if w.hasInAnyTheme("topic:"+kind.name, kind.percent) {
			kinds = append(kinds, kind)
		}
	}
	if len(kinds) == 0 {
		kinds = append(kinds, topicKinds[w.draw("only-topic", 3)])
	}
	partitions := 3
	if w.hasQuietPartitions() {
		partitions = 12
	}
	for _, kind := range kinds {
		for _, suffix := range []string{"a", "b"} {
			w.topics = append(w.topics, w.createTopic(kind, kind.name+"-"+suffix, max(1, partitions/len(kinds))))
		}
	}
}

// hasQuietPartitions reports whether the run has many partitions with few records each. One fault of a node then meets
// its logs in many different states.
func (w *world) hasQuietPartitions() bool { return w.has("quiet-partitions", 25) }

func (w *world) createTopic(kind topicKind, name string, partitions int) *topic {
	durability := choose(w, name+".durability", "strict", "strict", "strict", "strict", "replicated", "relaxed")
	t := &topic{topicKind: kind, name: name, isStrict: durability == "strict", minISR: choose(w, name+".min-isr", 1, 2, 2, 2)}
	t.unsyncedFor = unsyncedFor[durability]
	settings := map[string]string{
		"durability":             durability,
		"min.insync.replicas":    fmt.Sprint(t.minISR),
		"internal.segment.bytes": fmt.Sprint(choose(w, name+".segment-bytes", 1024, 1024, 4096)),
		"segment.ms":             fmt.Sprint(choose(w, name+".segment-ms", 300, 3_600_000)),
		"compression.type":       choose(w, name+".compression", "producer", "producer", "producer", "snappy"),
	}
	if kind.isCompacted && w.hasInAnyTheme(name+".compaction-lag", 25) {
		t.compactionLag = 2 * time.Second
		settings["min.compaction.lag.ms"] = inMs(t.compactionLag)
	}
	if w.hasBucketPath() {
		settings[tiering.PathSetting] = choose(w, name+".path", "bucket", "bucket", "bucket", "direct")
	}
	for setting := range strings.FieldsSeq(kind.settings) {
		key, value, _ := strings.Cut(setting, "=")
		settings[key] = value
	}
	wanted := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(settings[key])})
	}
	replicas := choose(w, name+".replicas", 1, 2, 2, 3, 3, 3)
	for i := range int32(partitions) {
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: w.someNodes(replicas)})
	}
	w.await(promise.TopicIsCreated, func(ctx context.Context) error {
		if made, ok := w.metadata.Topics.ByName(name); ok {
			t.id = made.ID
			return nil
		}
		request := kmsg.NewPtrCreateTopicsRequest()
		request.Topics = []kmsg.CreateTopicsRequestTopic{wanted}
		response, err := request.RequestWith(ctx, w.operator)
		if err != nil {
			return err
		}
		return errors.Join(fmt.Errorf("no node has %s", name), kerr.ErrorForCode(response.Topics[0].ErrorCode))
	})
	for range partitions {
		w.addPartition(t)
	}
	return t
}

func (w *world) topicNames() (names []string) {
	for _, t := range w.topics {
		names = append(names, t.name)
	}
	return names
}

// someNodes returns the ids of count nodes, or of all if there are fewer, in a random order.
func (w *world) someNodes(count int) []int32 {
	var ids []int32
	for _, i := range w.Random.Perm(len(w.nodes))[:min(count, len(w.nodes))] {
		ids = append(ids, w.nodes[i].id)
	}
	return ids
}

// assign asks for other replicas, and does not wait for the move.
func (w *world) assign(ctx context.Context, p *partition, replicas []int32) error {
	var request kadm.AlterPartitionAssignmentsReq
	request.Assign(p.Topic, p.Partition, replicas)
	answers, err := w.admin.AlterPartitionAssignments(ctx, request)
	return errors.Join(err, answers.Error())
}
