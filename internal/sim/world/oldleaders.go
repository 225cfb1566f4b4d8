package world

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	core "github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// This file has leaders, controllers and brokers that live on after they have been replaced.

// After these times, the others have replaced a broker or an active controller that they do not hear.
const (
	outlastsSession  = 3500 * time.Millisecond
	outlastsElection = 2 * time.Second
)

// cutOffFromControllers lets a node live on in its old roles. It hears of no successor, while the clients and the other
// brokers still reach it, and it still reaches them.
func cutOffFromControllers(w *world, f fault) func() {
	w.faults.isolatedAt = machine.Now()
	var heals []func()
	for _, voter := range w.voters() {
		if voter != f.node {
			heals = append(heals, f.node.host.CutPort(voter.host, controllerPort))
		}
	}
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

func leaderOrCoordinator(w *world, f fault) *node {
	if internal := w.internalPartitions(); len(internal) > 0 && w.Chance(50) {
		f.partition = pick(w, internal...)
	}
	if w.mirror != nil && w.Chance(40) {
		f.partition = w.mirror.copy
	}
	f.node = leaderOfPartition(w, f)
	return ifNotAlone(w, f)
}

func leaderOfQuorum(w *world, f fault) *node {
	f.node = w.activeController()
	return ifNotAlone(w, f)
}

// keepOldController cuts the active controller off, and at once asks it for a change, which it cannot commit alone.
func keepOldController(w *world, f fault) func() {
	heal := cutOffFromControllers(w, f)
	isHealed := false
	w.clientHost.Start(func() {
		if w.security != nil {
			return // only a node may log in there
		}
		client := w.clientAt(f.node.address(controllerPort))
		defer client.Close()
		w.try(func(ctx context.Context) error {
			group := fmt.Sprint("cut-off-", machine.Now())
			response, err := settingRequest(kmsg.ConfigResourceTypeGroupConfig, group).RequestWith(ctx, client.SeedBrokers()[0])
			if err != nil {
				return err
			}
			w.count("answers of old controllers")
			mayVoteAlone := w.isChangingVoters || w.voterChanges > 0
			if first(response.Resources).ErrorCode == 0 && !isHealed && !mayVoteAlone {
				w.fail(promise.ChangeStays, "node %d reaches no other voter, and confirms a setting of group %s", f.node.id, group)
			}
			return nil
		})
	})
	return func() {
		isHealed = true
		heal()
	}
}

// keepOldLeader cuts a leader off, and asks it for final answers before it hears of its successor. One that reaches other
// brokers soon learns from them that it is fenced. One that only clients reach has nothing but its lease to go by.
func keepOldLeader(w *world, f fault) func() {
	cut := cutOffFromControllers
	if choose(w, "old-leader-is-alone", false, true) {
		cut = cutOffFromNodes
	}
	heal := cut(w, f)
	return func() {
		w.askOldLeader(f.node)
		heal()
	}
}

// cutOffFromNodes counts as a delay only while it heals, because no held request arrives before that.
func cutOffFromNodes(w *world, f fault) func() {
	heal := isolate(w, f)
	return func() {
		w.faults.delaying++
		heal()
		w.faults.delaying--
		w.faults.delayedAt = machine.Now()
	}
}

// proofEnds is how long a follower's last fetch may count as proof that a leader has not been replaced.
const proofEnds = 2500 * time.Millisecond

// askOldLeader judges an answer only if no other fault can have delayed a follower's last fetch.
func (w *world) askOldLeader(n *node) {
	if !n.isBroker { // the fault has found no leader, and has hit the node that was drawn
		return
	}
	replaced := slices.DeleteFunc(slices.Clone(w.partitions), func(p *partition) bool { return p.topic.isInternal || !p.hasReplaced(n) })
	if len(replaced) == 0 {
		return
	}
	p := pick(w, replaced...)
	replacedAt := machine.Now()
	time.Sleep(proofEnds)
	client := w.clientAt(n.address(clientPort))
	defer client.Close()
	ask := pick(w, askForEnd, deleteNothing, fetchBeyondEnd, giveUpNothing)
	w.try(func(ctx context.Context) error {
		code, err := ask(ctx, client.SeedBrokers()[0], p)
		if err != nil || !p.hasReplaced(n) {
			return err
		}
		w.count("answers of old leaders")
		w.tell("node %d, which no longer leads %v, answers with the code %d", n.id, p, code)
		isFinal := code == 0 || code == kerr.OffsetOutOfRange.Code
		if isFinal && w.faults.delaying == 0 && w.faults.delayedAt < replacedAt {
			w.fail(promise.OldLeaderIsSilent, "node %d answers with the code %d: %s", n.id, code, p.describe())
		}
		return nil
	})
}

// hasReplaced reports whether another node leads the partition, while this one believes that it leads it with followers.
func (p *partition) hasReplaced(n *node) bool {
	leads := func(id int32) bool { return p.replicas[id].Log != nil && p.replicas[id].View.Role == core.RoleLeader }
	if p.state == nil || p.state.Leader < 0 || p.state.Leader == n.id || !leads(p.state.Leader) || !leads(n.id) {
		return false
	}
	old := p.replicas[n.id].View
	return !old.Solo && old.LeaderEpoch < p.replicas[p.state.Leader].View.LeaderEpoch
}

// noAnswer stands for the code of a partition that an answer lacks.
const noAnswer int16 = -1

func askForEnd(ctx context.Context, broker *kgo.Broker, p *partition) (code int16, err error) {
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition = p.Partition
	wanted.Timestamp = -1
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	response, err := request.RequestWith(ctx, broker)
	if err != nil || len(response.Topics) == 0 {
		return noAnswer, err
	}
	return response.Topics[0].Partitions[0].ErrorCode, nil
}

func deleteNothing(ctx context.Context, broker *kgo.Broker, p *partition) (code int16, err error) {
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.Partition}}}}
	response, err := request.RequestWith(ctx, broker)
	if err != nil || len(response.Topics) == 0 {
		return noAnswer, err
	}
	return response.Topics[0].Partitions[0].ErrorCode, nil
}

// beyondEveryLog is an offset that no run gets to.
const beyondEveryLog = 1 << 40

// giveUpNothing accepts the loss of an offset that the log has never had.
func giveUpNothing(ctx context.Context, broker *kgo.Broker, p *partition) (code int16, err error) {
	acceptance := lossreport.Acceptance{
		Topic: p.Topic, TopicID: p.topic.id.String(), Partition: p.Partition, Ranges: []lossreport.Range{{From: beyondEveryLog, End: beyondEveryLog + 1}},
	}
	response, err := acceptance.Request().RequestWith(ctx, broker)
	if err != nil || len(response.Topics) == 0 {
		return noAnswer, err
	}
	return response.Topics[0].Partitions[0].ErrorCode, nil
}

func fetchBeyondEnd(ctx context.Context, broker *kgo.Broker, p *partition) (code int16, err error) {
	answer, err := sendFetch(ctx, broker, newFetch(p, p.committed+1000))
	return answer.ErrorCode, err
}

// newFetch returns the request of a consumer that does not wait, and gets one batch.
func newFetch(p *partition, offset int64) *kmsg.FetchRequest {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = p.Partition
	wanted.FetchOffset = offset
	wanted.PartitionMaxBytes = 1
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, TopicID: p.topic.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	return request
}

func sendFetch(ctx context.Context, broker *kgo.Broker, request *kmsg.FetchRequest) (kmsg.FetchResponseTopicPartition, error) {
	response, err := request.RequestWith(ctx, broker)
	if err != nil || len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return kmsg.FetchResponseTopicPartition{ErrorCode: noAnswer}, err
	}
	return response.Topics[0].Partitions[0], nil
}

const (
	// oldBrokerEpoch is below that of every registration, because the metadata log begins with a change of its leader.
	oldBrokerEpoch = 0
	// removedBroker is the id of a broker that the cluster does not have.
	removedBroker = 99
)

// ifUnsecured spares an old broker the logins of a node.
func ifUnsecured(w *world, f fault) *node { return f.nodeIf(w.security == nil) }

// speakAsOldBroker sends what an earlier process of a broker might: a heartbeat, and a follower's fetch.
func speakAsOldBroker(w *world, f fault) {
	id := pick(w, pick(w, w.nodes...).id, leaderOfPartition(w, f).id, removedBroker)
	w.try(func(ctx context.Context) error { return w.beatAsOldBroker(ctx, id) })
	p := f.partition
	if p.state == nil || p.state.Leader < 0 {
		return
	}
	leader := w.node(p.state.Leader)
	replicas := p.state.Replicas
	w.try(func(ctx context.Context) error { return w.alterInUnknownEpoch(ctx, p, leader.id) })
	w.try(func(ctx context.Context) error { return w.assignFormerReplica(ctx, pick(w, w.nodes...).id) })
	client := w.clientAt(leader.address(clientPort))
	defer client.Close()
	request := newFetch(p, p.replicas[leader.id].end)
	request.ReplicaID = pick(w, pick(w, replicas...), removedBroker)
	request.ReplicaState.ID = request.ReplicaID
	request.ReplicaState.Epoch = oldBrokerEpoch
	w.try(func(ctx context.Context) error {
		answer, err := sendFetch(ctx, client.SeedBrokers()[0], request)
		if answer.ErrorCode == 0 {
			w.fail(promise.OldBrokerIsFenced, "node %d takes a fetch of %v from an old broker %d", leader.id, p, request.ReplicaID)
		}
		return err
	})
}

// alterInUnknownEpoch asks for a new ISR as a leader does whose controller has been replaced, and knows less than it.
func (w *world) alterInUnknownEpoch(ctx context.Context, p *partition, leader int32) error {
	broker, isRegistered := w.metadata.Cluster.Broker(leader)
	if !isRegistered {
		return nil
	}
	controller := w.activeController()
	client := w.clientAt(controller.address(controllerPort))
	defer client.Close()
	request := &kmsg.AlterPartitionRequest{BrokerID: leader, BrokerEpoch: broker.Epoch, Topics: []kmsg.AlterPartitionRequestTopic{{
		TopicID: p.topic.id, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
			Partition: p.Partition, LeaderEpoch: math.MaxInt32, PartitionEpoch: math.MaxInt32,
			NewEpochISR: []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{{BrokerID: leader, BrokerEpoch: broker.Epoch}},
		}},
	}}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err == nil && response.ErrorCode == 0 && first(first(response.Topics).Partitions).ErrorCode == 0 {
		w.fail(promise.EpochsGrow, "node %d changes the ISR of %v in an epoch that it does not know", controller.id, p)
	}
	return err
}

// assignFormerReplica reports a directory as a broker does that has not heard of a reassignment. The broker has only that
// directory, so the report stays true if the replica returns meanwhile.
func (w *world) assignFormerReplica(ctx context.Context, id int32) error {
	broker, isRegistered := w.metadata.Cluster.Broker(id)
	i := slices.IndexFunc(w.partitions, func(p *partition) bool { return p.state != nil && !p.state.HasReplica(id) })
	if !isRegistered || len(broker.LogDirs) != 1 || i < 0 {
		return nil
	}
	p := w.partitions[i]
	client := w.clientAt(w.activeController().address(controllerPort))
	defer client.Close()
	request := &kmsg.AssignReplicasToDirsRequest{BrokerID: id, BrokerEpoch: broker.Epoch, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{
		ID: broker.LogDirs[0], Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{
			TopicID: p.topic.id, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: p.Partition}},
		}},
	}}}
	_, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	return err
}

func (w *world) beatAsOldBroker(ctx context.Context, id int32) error {
	controller := w.activeController()
	client := w.clientAt(controller.address(controllerPort))
	defer client.Close()
	request := kmsg.NewPtrBrokerHeartbeatRequest()
	request.BrokerID = id
	request.BrokerEpoch = oldBrokerEpoch
	request.CurrentMetadataOffset = w.metadata.Offset
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	w.count("answers to old brokers")
	if response.ErrorCode == 0 {
		w.fail(promise.OldBrokerIsFenced, "node %d takes a heartbeat from an old broker %d", controller.id, id)
	}
	return nil
}
