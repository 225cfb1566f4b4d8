package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/apis"
	"github.com/tidemark-io/tidemark/internal/coordinator/shareservice"
	"github.com/tidemark-io/tidemark/internal/coordinator/txnservice"
	"github.com/tidemark-io/tidemark/internal/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/network"
)

// route is how Tidemark serves one API of Apache Kafka 4.4.
type route struct {
	key kmsg.Key
	// broker and controller are the handlers for each kind of listener. nil means that
	// this kind does not serve the API.
	broker     handler[*Broker]
	controller handler[*Controller]
	// needs is the permission that a client must have. Every route that is served states one.
	// controllerNeeds replaces it on the controller listener. A broker checks a request before it forwards
	// it, and the controller checks it again, so ACLs hold while only one of them enforces them.
	needs, controllerNeeds permission
	// changes means that the request changes the cluster, so that the Watcher is told of it.
	changes bool
	// refuse fills the response with one error, for every topic or resource that the request
	// names. nil means that the response has a top-level error code, which is enough.
	refuse errorForm
	// decode decodes the body. nil means wire.DecodeRequest.
	decode func(*network.Request) (any, error)
	// waits means that the handler waits for others before it returns. The time it takes
	// then does not count against the request_percentage quota, which limits processor time.
	waits bool
	// anyVersion passes versions that Kafka does not have to the handler.
	anyVersion bool
	// telemetry means that the API is served, and advertised, only with client.telemetry.enable.
	telemetry bool
	// unserved is the reason why we do not serve an API that Kafka serves.
	unserved string
}

// needsOn returns the route's permission on a kind of listener.
func (r *route) needsOn(l apis.Listener) permission {
	if l == apis.Controller && r.controllerNeeds.words != "" {
		return r.controllerNeeds
	}
	return r.needs
}

// handler answers a decoded request. It runs on the connection's reader goroutine, so the
// connection's next request starts only when it returns. A handler that has to wait for
// something therefore returns nil and answers the request itself later.
type handler[H any] func(h H, ctx context.Context, r *network.Request, req any) kmsg.Response

// on adapts a handler that returns the response.
func on[H any, Q kmsg.Request, S kmsg.Response](handle func(H, context.Context, *network.Request, Q) S) handler[H] {
	return func(h H, ctx context.Context, r *network.Request, req any) kmsg.Response {
		return handle(h, ctx, r, req.(Q))
	}
}

// later adapts a handler that answers the request itself.
func later[H any, Q kmsg.Request](handle func(H, context.Context, *network.Request, Q)) handler[H] {
	return func(h H, ctx context.Context, r *network.Request, req any) kmsg.Response {
		handle(h, ctx, r, req.(Q))
		return nil
	}
}

// routes has one row for each API of Apache Kafka 4.4, ordered by key. To serve another
// API, write its handler and name it in its row.
var routes = []route{
	{key: kmsg.Produce, decode: decodeProduce, broker: (*Broker).produce, needs: toProduce},
	{key: kmsg.Fetch, broker: later((*Broker).fetch), controller: later((*Controller).fetch), needs: toFetch, controllerNeeds: clusterAction, refuse: form(fetchError)},
	{key: kmsg.ListOffsets, broker: on((*Broker).listOffsets), needs: toListOffsets},
	{key: kmsg.Metadata, broker: on((*Broker).metadata), needs: toGetMetadata},
	{key: kmsg.OffsetCommit, waits: true, broker: on((*Broker).offsetCommit), needs: toCommit, refuse: form(offsetCommitError)},
	{key: kmsg.OffsetFetch, waits: true, broker: on((*Broker).offsetFetch), needs: toFetchOffsets},
	{key: kmsg.FindCoordinator, broker: on((*Broker).findCoordinator), needs: toFindCoordinator},
	{key: kmsg.JoinGroup, broker: later((*Broker).joinGroup), needs: toJoin},
	{key: kmsg.Heartbeat, waits: true, broker: on((*Broker).heartbeat), needs: toHeartbeat},
	{key: kmsg.LeaveGroup, waits: true, broker: on((*Broker).leaveGroup), needs: toLeave},
	{key: kmsg.SyncGroup, broker: later((*Broker).syncGroup), needs: toSync},
	{key: kmsg.DescribeGroups, waits: true, broker: on((*Broker).describeGroups), needs: toDescribeGroups},
	{key: kmsg.ListGroups, waits: true, broker: on((*Broker).listGroups), needs: toListGroups},
	{key: kmsg.SASLHandshake, broker: noSASL[*Broker], controller: noSASL[*Controller], needs: anybody},
	{key: kmsg.ApiVersions, anyVersion: true, decode: decodeAPIVersions, broker: on((*Broker).apiVersions), controller: on((*Controller).apiVersions), needs: anybody},
	{key: kmsg.CreateTopics, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).createTopics), needs: toCreateTopics, changes: true, refuse: form(createTopicsError)},
	{key: kmsg.DeleteTopics, waits: true, broker: on((*Broker).deleteTopics), controller: on((*Controller).deleteAllowedTopics), needs: toDeleteTopics, changes: true, refuse: form(deleteTopicsError)},
	{key: kmsg.DeleteRecords, broker: later((*Broker).deleteRecords), needs: toDeleteRecords},
	{key: kmsg.InitProducerID, waits: true, broker: on((*Broker).initProducerID), needs: toInitProducer, refuse: form(initProducerIDError)},
	{key: kmsg.OffsetForLeaderEpoch, broker: on((*Broker).offsetForLeaderEpoch), needs: toFindEpochs},
	{key: kmsg.AddPartitionsToTxn, broker: later((*Broker).addPartitionsToTxn), needs: toAddPartitions, refuse: form(addPartitionsError)},
	{key: kmsg.AddOffsetsToTxn, broker: later((*Broker).addOffsetsToTxn), needs: toAddOffsets},
	{key: kmsg.EndTxn, waits: true, broker: on((*Broker).endTxn), needs: toEndTxn},
	{key: kmsg.WriteTxnMarkers, broker: later((*Broker).writeTxnMarkers), needs: toWriteMarkers, refuse: form(txnservice.AnswerMarkers)},
	{key: kmsg.TxnOffsetCommit, waits: true, broker: on((*Broker).txnOffsetCommit), needs: toCommitInTxn, refuse: form(txnOffsetCommitError)},
	{key: kmsg.DescribeACLs, broker: on((*Broker).describeACLs), controller: on((*Controller).describeACLs), needs: describeCluster},
	{key: kmsg.CreateACLs, waits: true, broker: on((*Broker).forwardACLs), controller: on((*Controller).createACLs), needs: alterCluster, changes: true, refuse: form(createACLsError)},
	{key: kmsg.DeleteACLs, waits: true, broker: on((*Broker).forwardACLs), controller: on((*Controller).deleteACLs), needs: alterCluster, changes: true, refuse: form(deleteACLsError)},
	{key: kmsg.DescribeConfigs, broker: on((*Broker).describeConfigs), controller: on((*Controller).describeConfigs), needs: toDescribeConfigs, refuse: form(describeConfigsError)},
	{key: kmsg.AlterConfigs, waits: true, broker: on((*Broker).alterConfigs), controller: on((*Controller).alterConfigs), needs: toReplaceConfigs.forLetters(), changes: true, refuse: form(alterConfigsError)},
	{key: kmsg.AlterReplicaLogDirs, broker: on((*Broker).alterReplicaLogDirs), needs: alterCluster, changes: true, refuse: form(alterReplicaLogDirsError)},
	{key: kmsg.DescribeLogDirs, broker: on((*Broker).describeLogDirs), needs: describeCluster},
	{key: kmsg.SASLAuthenticate, broker: noSASL[*Broker], controller: noSASL[*Controller], needs: anybody},
	{key: kmsg.CreatePartitions, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).createPartitions), needs: toCreatePartitions, changes: true, refuse: form(createPartitionsError)},
	{key: kmsg.CreateDelegationToken, waits: true, broker: on((*Broker).createToken), controller: on((*Controller).createToken), needs: toCreateToken, changes: true},
	{key: kmsg.RenewDelegationToken, waits: true, broker: (*Broker).forwarded, controller: tokenCommand((*controller.Core).RenewDelegationToken), needs: toChangeToken, changes: true, refuse: form(renewTokenError)},
	{key: kmsg.ExpireDelegationToken, waits: true, broker: (*Broker).forwarded, controller: tokenCommand((*controller.Core).ExpireDelegationToken), needs: toChangeToken, changes: true, refuse: form(expireTokenError)},
	{key: kmsg.DescribeDelegationToken, broker: on((*Broker).describeTokens), controller: on((*Controller).describeTokens), needs: toDescribeTokens},
	{key: kmsg.DeleteGroups, waits: true, broker: on((*Broker).deleteGroups), needs: toDeleteGroups, changes: true},
	{key: kmsg.ElectLeaders, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).electLeaders), needs: alterCluster, changes: true, refuse: form(electLeadersError)},
	{key: kmsg.IncrementalAlterConfigs, waits: true, broker: on((*Broker).incrementalAlterConfigs), controller: on((*Controller).incrementalAlterConfigs), needs: toChangeConfigs.forLetters(), changes: true, refuse: form(incrementalAlterConfigsError)},
	{key: kmsg.AlterPartitionAssignments, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).AlterPartitionReassignments), needs: alterCluster, changes: true},
	{key: kmsg.ListPartitionReassignments, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).listReassignments), needs: describeCluster},
	{key: kmsg.OffsetDelete, waits: true, broker: on((*Broker).offsetDelete), needs: toDeleteOffsets, changes: true},
	{key: kmsg.DescribeClientQuotas, broker: on((*Broker).describeClientQuotas), needs: describeConfigs},
	{key: kmsg.AlterClientQuotas, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).AlterClientQuotas), needs: alterConfigs, changes: true, refuse: form(alterClientQuotasError)},
	{key: kmsg.DescribeUserSCRAMCredentials, broker: on((*Broker).describeUsers), controller: on((*Controller).describeUsers), needs: describeCluster, refuse: form(describeUsersError)},
	{key: kmsg.AlterUserSCRAMCredentials, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).AlterUserSCRAMCredentials), needs: alterCluster, changes: true, refuse: form(alterUsersError)},
	{key: kmsg.Vote, unserved: reasonRaft},
	{key: kmsg.BeginQuorumEpoch, unserved: reasonRaft},
	{key: kmsg.EndQuorumEpoch, unserved: reasonRaft},
	{key: kmsg.DescribeQuorum, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).describeQuorum), needs: describeCluster},
	{key: kmsg.AlterPartition, controller: command((*controller.Core).AlterPartition), needs: clusterAction},
	{key: kmsg.UpdateFeatures, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).updateFeatures), needs: alterCluster, changes: true},
	{key: kmsg.Envelope, controller: on((*Controller).envelope), needs: clusterAction},
	{key: kmsg.FetchSnapshot, controller: on((*Controller).fetchSnapshot), needs: clusterAction},
	{key: kmsg.DescribeCluster, broker: on((*Broker).describeCluster), controller: on((*Controller).describeCluster), needs: toDescribeCluster, controllerNeeds: alterCluster},
	{key: kmsg.DescribeProducers, broker: on((*Broker).describeProducers), needs: toDescribeProducers},
	{key: kmsg.BrokerRegistration, controller: on((*Controller).registerBroker), needs: clusterAction},
	{key: kmsg.BrokerHeartbeat, controller: on((*Controller).brokerHeartbeat), needs: clusterAction},
	{key: kmsg.UnregisterBroker, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).UnregisterBroker), needs: alterCluster, changes: true},
	{key: kmsg.DescribeTransactions, waits: true, broker: on((*Broker).describeTransactions), needs: toDescribeTransactions},
	{key: kmsg.ListTransactions, waits: true, broker: on((*Broker).listTransactions), needs: toListTransactions},
	{key: kmsg.AllocateProducerIDs, controller: command((*controller.Core).AllocateProducerIDs), needs: clusterAction},
	{key: kmsg.ConsumerGroupHeartbeat, waits: true, broker: on((*Broker).consumerGroupHeartbeat), needs: toConsume},
	{key: kmsg.ConsumerGroupDescribe, waits: true, broker: on((*Broker).consumerGroupDescribe), needs: toDescribeConsumers},
	{key: kmsg.ControllerRegistration, controller: command((*controller.Core).RegisterController), needs: clusterAction},
	{key: kmsg.GetTelemetrySubscriptions, telemetry: true, broker: on((*Broker).getTelemetrySubscriptions), needs: anybody},
	{key: kmsg.PushTelemetry, telemetry: true, broker: on((*Broker).pushTelemetry), needs: anybody},
	{key: kmsg.AssignReplicasToDirs, controller: command((*controller.Core).AssignReplicasToDirs), needs: clusterAction},
	{key: kmsg.ListConfigResources, broker: on((*Broker).listConfigResources), needs: describeConfigs},
	{key: kmsg.DescribeTopicPartitions, broker: on((*Broker).describeTopicPartitions), needs: toDescribePartitions},
	{key: kmsg.ShareGroupHeartbeat, waits: true, broker: on((*Broker).shareGroupHeartbeat), needs: toShare},
	{key: kmsg.ShareGroupDescribe, waits: true, broker: on((*Broker).shareGroupDescribe), needs: toDescribeShares, refuse: form(shareGroupDescribeError)},
	{key: kmsg.ShareFetch, broker: later((*Broker).shareFetch), needs: toShareFetch},
	{key: kmsg.ShareAcknowledge, broker: later((*Broker).shareAcknowledge), needs: toShareAcknowledge},
	{key: kmsg.AddRaftVoter, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).addVoter), needs: alterCluster, changes: true},
	{key: kmsg.RemoveRaftVoter, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).removeVoter), needs: alterCluster, changes: true},
	{key: kmsg.UpdateRaftVoter, controller: on((*Controller).updateVoter), needs: clusterAction},
	{key: kmsg.InitializeShareGroupState, broker: onShareState((*shareservice.Service).ServeInitialize), needs: clusterAction, refuse: form(initializeStateError)},
	{key: kmsg.ReadShareGroupState, broker: onShareState((*shareservice.Service).ServeRead), needs: clusterAction, refuse: form(readStateError)},
	{key: kmsg.WriteShareGroupState, broker: onShareState((*shareservice.Service).ServeWrite), needs: clusterAction, refuse: form(writeStateError)},
	{key: kmsg.DeleteShareGroupState, broker: onShareState((*shareservice.Service).ServeDelete), needs: clusterAction, refuse: form(deleteStateError)},
	{key: kmsg.ReadShareGroupStateSummary, broker: onShareState((*shareservice.Service).ServeSummary), needs: clusterAction, refuse: form(stateSummaryError)},
	{key: kmsg.StreamsGroupHeartbeat, waits: true, broker: on((*Broker).streamsGroupHeartbeat), needs: toStream},
	{key: kmsg.StreamsGroupDescribe, waits: true, broker: on((*Broker).streamsGroupDescribe), needs: toDescribeStreams, refuse: form(streamsGroupDescribeError)},
	{key: kmsg.DescribeShareGroupOffsets, waits: true, broker: on((*Broker).describeShareGroupOffsets), needs: toDescribeShareOffsets, refuse: form(describeShareOffsetsError)},
	{key: kmsg.AlterShareGroupOffsets, waits: true, broker: on((*Broker).alterShareGroupOffsets), needs: toAlterShareOffsets, changes: true},
	{key: kmsg.DeleteShareGroupOffsets, waits: true, broker: on((*Broker).deleteShareGroupOffsets), needs: toDeleteShareOffsets, changes: true},
	{key: kmsg.StreamsGroupTopologyDescriptionUpdate, broker: on((*Broker).streamsTopologyDescriptionUpdate), needs: toPushTopology},
	{key: kmsg.UnregisterController, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).UnregisterController), needs: alterCluster, changes: true},
}

// reasonRaft is why this release does not serve an API of Apache Kafka 4.4.
const reasonRaft = "voters elect with raft messages of their own, so a quorum cannot mix Tidemark and Apache Kafka"
