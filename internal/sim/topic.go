package sim

import (
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Each cluster has these topics, with one partition each.
const (
	strictTopic     = iota
	replicatedTopic // durability=replicated
	changingTopic   // an operator keeps changing its durability and min.insync.replicas
	uncleanTopic    // allows unclean elections
	// queueStateTopic stands for __share_group_state. Only a cluster with queues has it.
	queueStateTopic
	topicCount
)

// topic is a partition as its clients and the checks see it.
type topic struct {
	w      *world
	index  int
	name   string
	id     types.UUID
	source *source // nil unless it is a mirror
	history
}

// createTopic creates the next topic of the list above.
func (w *world) createTopic() {
	i := len(w.topics)
	t := &topic{w: w, index: i, name: fmt.Sprint("t", i), id: types.UUID{'t', byte(i)}, history: newHistory()}
	w.topics = append(w.topics, t)
	rt := kmsg.CreateTopicsRequestTopic{Topic: t.name, NumPartitions: 1, ReplicationFactor: int16(w.shape.replicas)}
	switch i {
	case replicatedTopic, changingTopic:
		rt.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "durability", Value: new("replicated")}}
	case uncleanTopic:
		rt.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}
	}
	if w.mirrors && i < changingTopic {
		rt.Configs = append(rt.Configs, t.makeMirror()...)
	}
	administer(w, func(c *controller.Core) controller.Result[*kmsg.CreateTopicsResponse] {
		req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{rt}}
		return c.CreateTopics(controller.CreateTopicsInput{Req: req, NewID: func() types.UUID { return t.id }, Random: w.rng.Uint64()})
	})
	t.runClients()
}

// alwaysStrict reports whether the checks may count on strict durability at all times.
func (t *topic) alwaysStrict() bool { return t.index == strictTopic || t.index == queueStateTopic }

func (t *topic) strictIn(im *image.Image) bool {
	value, ok := im.Configs.Value(image.ResourceTopic, t.name, "durability")
	return !ok || value == "strict"
}

func (t *topic) minISRIn(im *image.Image) int {
	value, _ := im.Configs.Value(image.ResourceTopic, t.name, "min.insync.replicas")
	if n, err := strconv.Atoi(value); err == nil {
		return n
	}
	return t.w.shape.minISR
}

// eachReplica visits the replicas in running processes.
func (t *topic) eachReplica(do func(*replica)) {
	for _, n := range t.w.brokers {
		if p := n.process; p.running() && p.broker.replicas[t.index] != nil {
			do(p.broker.replicas[t.index])
		}
	}
}

// runClients produces and consumes, in bursts. Clients reach every replica and have any old
// metadata, so whoever believes that it leads gets records.
func (t *topic) runClients() {
	w := t.w
	t.eachReplica(func(r *replica) {
		if t.source == nil {
			r.produce(pick[int16](w, -1, -1, 1), nil)
		}
		r.consume()
	})
	w.after(w.between(0, pick[int64](w, 5, 100, 1500)), t.runClients)
}

func (t *topic) electUncleanly() {
	req := &kmsg.ElectLeadersRequest{ElectionType: 1, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: t.name, Partitions: []int32{0}}}}
	administer(t.w, func(c *controller.Core) controller.Result[*kmsg.ElectLeadersResponse] { return c.ElectLeaders(req) })
}

// moveTo begins a reassignment, or without a target cancels it.
func (t *topic) moveTo(target ...int32) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: t.name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: target}}},
	}
	administer(t.w, func(c *controller.Core) controller.Result[*kmsg.AlterPartitionAssignmentsResponse] {
		return c.AlterPartitionReassignments(req)
	})
}

func (t *topic) configure(name, value string) {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	administer(t.w, func(c *controller.Core) controller.Result[*kmsg.IncrementalAlterConfigsResponse] {
		return c.IncrementalAlterConfigs(req)
	})
}
