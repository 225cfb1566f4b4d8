package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

// step is something that an operator does. It begins on a cluster whose replicas are all in sync,
// and ends with all nodes running. It returns the node that a kill would hurt most.
//
// A step does only what the manual promises to survive, enters its effect in the model before it
// asks for it, and draws from o.random in a way that does not depend on timing.
type step struct {
	name   string
	weight int // how often it is taken in one round through the table
	run    func(o *operator) *node
}

// steps gets a row for each feature that an operator can use on a running cluster.
var steps = []step{
	{"move partitions", 3, movePartitions},
	{"empty a broker and fill it again", 3, emptyAndRefill},
	{"begin to move partitions", 1, beginToMovePartitions},
	{"balance", 1, balanceCluster},
	{"move partitions under throttles", 1, moveSlowly},
	{"move replicas to another directory and back", 1, borrowDisk},
	{"elect other leaders", 1, electOtherLeaders},
	{"grow a topic", 1, growTopic},
	{"delete a topic and create it again", 1, recreateTopic},
	{"delete records", 1, deleteRecords},
	{"change settings", 2, changeSettings},
	{"restart a node", 1, restartNode},
	{"upgrade or downgrade, and roll", 1, rollCluster},
	{"work off a queue through faults", 1, workQueueThroughFaults},
	{"rebalance a streams group through faults", 1, rebalanceStreamsThroughFaults},
	{"push through faults", 1, pushThroughFaults},
	{"pause a leader under acks=1", 1, withAcksOne(pauseLeader)},
	{"cut a leader off under acks=1", 1, withAcksOne(cutLeaderOff)},
	{"starve a leader under acks=1", 1, withAcksOne(starveLeader)},
	{"work while a node is down", 2, workWhileDown},
	{"move away and back while a node is down", 1, reassignWhileDown},
	{"take votes away", 1, takeVotesAway},
	{"unregister a controller that runs", 1, unregisterController},
	{"replace a node with join", 1, replaceNode},
	{"replace a data disk", 1, replaceDataDisk},
	{"replace the only disk", 1, replaceOnlyDisk},
	{"restore an old copy of a data disk", 1, restoreDataDisk},
	{"restore an old copy of the only disk", 1, restoreOnlyDisk},
	{"carry partitions to a new disk", 1, carryToNewDisk},
	{"mount a disk late", 1, mountLate},
	{"tear a page of one replica in a power cut", 1, tearOneReplica},
	{"tear a page of all replicas in a power cut", 1, tearAllReplicas},
	{"fill a disk", 1, fillDisk},
	{"run short of space everywhere", 1, runShortEverywhere},
	{"change a subscription to client metrics", 1, changeSubscription},
	{"register and delete schemas through faults", 2, registerAndDeleteSchemas},
	{"cut the link of mirrors", 1, cutTheLinkOfMirrors},
	{"fail over to mirrors and reverse", 1, failOverAndReverse},
	{"stop the store of tiered topics", 1, stopTheStore},
	{"turn tiering off and on", 1, turnTieringOffAndOn},
	{"fall behind the local start of a tiered topic", 1, fallBehindTheLocalStart},
	{"restore a tiered topic from the bucket", 1, restoreFromTheBucket},
}

// topicKind is a topic of the load, and the values that its settings may take. It is created with
// the first of each.
type topicKind struct {
	name     string
	policy   string
	tiered   bool
	settings map[string][]string
}

// archive is the tiered topic that keeps its records.
const archive = "archive"

var topicKinds = []topicKind{
	{name: "table", policy: "compact", settings: cleanerSettings},
	{name: "recent-table", policy: "compact,delete", settings: merged(cleanerSettings, map[string][]string{"retention.ms": {"60000", "20000", "-1"}})},
	{name: "events", policy: "delete", settings: shortRetention},
	{name: "ledger", policy: "delete", settings: noRetention},
	{name: archive, policy: "delete", tiered: true, settings: merged(localSettings, noRetention)},
	{name: "recent-archive", policy: "delete", tiered: true, settings: merged(localSettings, shortRetention)},
}

var (
	shortRetention = map[string][]string{"retention.ms": {"20000", "5000", "-1"}, "retention.bytes": {"-1", "20000"}}
	noRetention    = map[string][]string{"retention.ms": {"-1"}}
)

var cleanerSettings = map[string][]string{
	"min.cleanable.dirty.ratio": {"0.1", "0.0", "0.5"},
	"delete.retention.ms":       {"500", "0", "30000"},
	"max.compaction.lag.ms":     {"9223372036854775807", "3000"},
}

// commonSettings leave out what gives up a promise: durability, and min.insync.replicas=1.
var commonSettings = map[string][]string{
	"internal.segment.bytes": {"2048", "8192"},
	"segment.ms":             {"604800000", "2000"},
	"compression.type":       {"producer", "lz4", "snappy"},
	"min.insync.replicas":    {"2", "3"},
}

func merged(a, b map[string][]string) map[string][]string {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return both
}

// create makes a topic with two partitions, and fills some segments.
func (o *operator) create(kind topicKind) {
	topic := newTopicModel(kind.name, strings.Contains(kind.policy, "compact"))
	topic.set("cleanup.policy", kind.policy)
	for key, values := range merged(commonSettings, kind.settings) {
		topic.set(key, values[0])
	}
	tiered := kind.tiered && o.tiers
	if tiered {
		topic.set(tiering.EnableSetting, "true")
	}
	var settings []string
	for key, value := range topic.settings {
		settings = append(settings, key+"="+value)
	}
	count := 1 + o.random.IntN(3)
	o.placement[kind.name] = [][]int32{o.anyReplicas(count), o.anyReplicas(count)}
	o.tell("create %s on %v", kind.name, o.placement[kind.name])
	o.createPlaced(kind.name, o.placement[kind.name], settings...)
	o.await("the id of "+kind.name, func(ctx context.Context) error {
		listed, err := o.admin.ListTopics(kadm.WithAuthorizedOps(ctx), kind.name) // which is never cached
		topic.id = listed[kind.name].ID
		return errors.Join(err, listed[kind.name].Err)
	})
	if tiered {
		o.learnBucketID(topic)
	}
	for range o.placement[kind.name] {
		if p := topic.addPartition(); topic.compacted {
			o.writer.fill(p, 60)
		} else if tiered {
			o.writer.fill(p, 20)
		}
	}
	o.model.Lock()
	defer o.model.Unlock()
	o.model.topics[kind.name] = topic
}

func movePartitions(o *operator) *node {
	n := beginToMovePartitions(o)
	o.awaitPlacement(n)
	return n
}

// beginToMovePartitions gives about half of the partitions other replicas, from one to three.
func beginToMovePartitions(o *operator) *node {
	n := o.anyNode()
	o.replan(func(_ string, replicas []int32) []int32 {
		return pick(o.random, replicas, replicas, []int32{n.id}, o.anyReplicas(1+o.random.IntN(3)), o.anyReplicas(2))
	})
	return n
}

// emptyAndRefill leaves a broker with new copies only, of which about half have no other replica.
func emptyAndRefill(o *operator) *node {
	n := o.anyNode()
	o.replan(func(_ string, replicas []int32) []int32 {
		if other := pick(o.random, o.others(n)...); slices.Equal(replicas, []int32{n.id}) {
			return []int32{other.id}
		}
		return slices.DeleteFunc(replicas, func(id int32) bool { return id == n.id })
	})
	o.awaitPlacement(n)
	o.replan(func(_ string, replicas []int32) []int32 { return pick(o.random, append(replicas, n.id), []int32{n.id}) })
	o.awaitPlacement(n)
	return n
}

func electOtherLeaders(o *operator) *node {
	n := o.anyNode()
	o.letLead(n)
	return n
}

// letLead makes a node the leader of all its replicas, so that the next check reads them as a
// client does.
func (o *operator) letLead(n *node) {
	o.replan(func(_ string, replicas []int32) []int32 {
		if i := slices.Index(replicas, n.id); i > 0 {
			replicas[0], replicas[i] = replicas[i], replicas[0]
		}
		return replicas
	})
	o.await("the preferred leaders", func(ctx context.Context) error {
		_, refused := o.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		all, err := o.partitions(ctx, n)
		for topic, partitions := range all {
			for _, p := range partitions {
				if want := o.placement[topic][p.Partition][0]; p.Leader != want {
					return errors.Join(refused, fmt.Errorf("%s is %+v, want leader %d", topic, p, want))
				}
			}
		}
		return err
	})
}

// growTopic leaves a topic as it is if that has four partitions.
func growTopic(o *operator) *node {
	topic := o.model.topics[pick(o.random, topicKinds...).name]
	count := len(topic.partitions) + 1
	replicas := o.anyReplicas(len(o.placement[topic.name][0])) // as many as the first partition has
	if count > 4 {
		return o.anyNode()
	}
	o.tell("add a partition to %s on %v", topic.name, replicas)
	o.placement[topic.name] = append(o.placement[topic.name], replicas)
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{
		Topic: topic.name, Count: int32(count), Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: replicas}},
	}}
	o.await("the new partition", func(ctx context.Context) error {
		resp, refused := req.RequestWith(ctx, o.cl) // it may exist from an attempt that timed out
		for _, n := range o.nodes {
			if all, err := o.partitions(ctx, n); len(all[topic.name]) != count {
				return errors.Join(err, refused, fmt.Errorf("node %d does not know it; the answer was %+v", n.id, resp))
			}
		}
		return nil
	})
	o.model.Lock()
	defer o.model.Unlock()
	topic.addPartition().added = true
	return o.nodes[replicas[0]-1]
}

func recreateTopic(o *operator) *node {
	kind := pick(o.random, topicKinds...)
	n := o.nodes[o.placement[kind.name][0][0]-1]
	o.deleteTopic(kind.name, o.nodes)
	if o.random.IntN(2) == 0 {
		o.strike(n)
	}
	o.create(kind)
	return n
}

// deleteTopic returns when the witnesses have forgotten the topic.
func (o *operator) deleteTopic(name string, witnesses []*node) {
	o.tell("delete %s", name)
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: o.model.topics[name].id}}
	o.model.Lock()
	delete(o.model.topics, name)
	o.model.Unlock()
	delete(o.placement, name)
	o.await("the deletion of "+name, func(ctx context.Context) error {
		_, refused := req.RequestWith(ctx, o.cl.SeedBrokers()[witnesses[0].id-1])
		for _, n := range witnesses {
			if all, err := o.partitions(ctx, n); err != nil || all[name] != nil {
				return errors.Join(err, refused, fmt.Errorf("node %d may still have it", n.id))
			}
		}
		return nil
	})
}

// deleteRecords cuts the partitions of a topic at any offset, also within a batch or a transaction.
func deleteRecords(o *operator) *node {
	topic := o.model.topics[pick(o.random, topicKinds[1:]...).name]
	for _, p := range topic.partitions {
		o.trim(p)
	}
	return o.nodes[o.placement[topic.name][0][0]-1]
}

func (o *operator) trim(p *partitionModel) {
	o.model.Lock()
	p.trimmed += (p.end - p.trimmed) * int64(1+o.random.IntN(10)) / 10
	o.model.Unlock()
	o.tell("delete the records of %v below %d", p, p.trimmed)
	var below kadm.Offsets
	below.AddOffset(p.topic.name, p.index, p.trimmed, -1)
	o.await("DeleteRecords", func(ctx context.Context) error {
		deleted, err := o.admin.DeleteRecords(ctx, below)
		return errors.Join(err, deleted.Error())
	})
}

func changeSettings(o *operator) *node {
	for range 4 {
		kind := pick(o.random, topicKinds...)
		choices := merged(commonSettings, kind.settings)
		key := pick(o.random, slices.Sorted(maps.Keys(choices))...)
		value := pick(o.random, choices[key]...)
		o.model.Lock()
		o.model.topics[kind.name].set(key, value)
		o.model.Unlock()
		o.alter(kind.name, key, value)
	}
	return o.anyNode()
}

func (o *operator) alter(topic, key, value string) {
	o.tell("set %s=%s for %s", key, value, topic)
	o.await("the setting", func(ctx context.Context) error {
		altered, err := o.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

func restartNode(o *operator) *node {
	n := o.anyNode()
	o.tell("stop and start node %d", n.id)
	n.Stop()
	o.start(n)
	return n
}

// spread gives all partitions of some topics three replicas, two of which are enough for a write.
func (o *operator) spread(topics ...string) {
	for _, name := range topics {
		o.model.Lock()
		o.model.topics[name].set("min.insync.replicas", "2")
		o.model.Unlock()
		o.alter(name, "min.insync.replicas", "2")
	}
	o.replan(func(topic string, replicas []int32) []int32 {
		if all := o.anyReplicas(3); len(replicas) < 3 && slices.Contains(topics, topic) {
			return all
		}
		return replicas
	})
	o.awaitPlacement(o.nodes...)
}

func (o *operator) takeDown(n *node) {
	o.tell("kill node %d, and keep it down", n.id)
	n.Kill()
	o.awaitFenced(n)
}

// churn deletes and replaces keys of a compacted topic, for long enough that the cleaner drops
// the tombstones if it may.
func (o *operator) churn(topic string) {
	for range 3 {
		for _, p := range o.model.topics[topic].partitions {
			o.writer.fill(p, 15)
		}
		o.linger()
	}
}

// workWhileDown lets a node miss tombstones, a new log start and the end of a topic.
func workWhileDown(o *operator) *node {
	n := o.anyNode()
	o.spread("table", "ledger")
	o.takeDown(n)
	o.churn("table")
	o.trim(o.model.topics["ledger"].partitions[0])
	gone := pick(o.random, topicKinds[1:3]...)
	o.deleteTopic(gone.name, o.others(n))
	o.start(n)
	o.create(gone)
	return n
}

// reassignWhileDown lets a node miss tombstones that nobody keeps for it, since it is no replica then.
func reassignWhileDown(o *operator) *node {
	n := o.anyNode()
	o.spread("table")
	o.takeDown(n)
	o.replan(func(topic string, replicas []int32) []int32 {
		return slices.DeleteFunc(replicas, func(id int32) bool { return topic == "table" && id == n.id })
	})
	o.churn("table")
	o.replan(func(topic string, replicas []int32) []int32 {
		if topic == "table" {
			return append(replicas, n.id)
		}
		return replicas
	})
	o.start(n)
	return n
}
