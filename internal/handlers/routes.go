package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/coordinator/txnservice"
	"github.com/tidemark-io/tidemark/internal/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/network"
)

// route is how Tidemark serves one API of Apache Kafka 4.3.
type route struct {
	key kmsg.Key
	// broker and controller are the handlers for each kind of listener. nil means that
	// this kind does not serve the API.
	broker     handler[*Broker]
	controller handler[*Controller]
	// needs is the operation on the cluster that the client must be allowed to do. APIs
	// that need permission for single topics or groups leave it out: their handlers have
	// to check.
	needs clusterOperation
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
	// unserved is the reason why we do not serve an API that Kafka serves.
	unserved string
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

// routes has one row for each API of Apache Kafka 4.3, ordered by key. To serve another
// API, write its handler and name it in its row.
var routes = []route{
	{key: kmsg.Produce, decode: decodeProduce, broker: (*Broker).produce},
	{key: kmsg.Fetch, broker: later((*Broker).fetch), controller: later((*Controller).fetch)},
	{key: kmsg.ListOffsets, broker: on((*Broker).listOffsets)},
	{key: kmsg.Metadata, broker: on((*Broker).metadata)},
	{key: kmsg.OffsetCommit, waits: true, broker: on((*Broker).offsetCommit)},
	{key: kmsg.OffsetFetch, waits: true, broker: on((*Broker).offsetFetch)},
	{key: kmsg.FindCoordinator, broker: on((*Broker).findCoordinator)},
	{key: kmsg.JoinGroup, broker: later((*Broker).joinGroup)},
	{key: kmsg.Heartbeat, waits: true, broker: on((*Broker).heartbeat)},
	{key: kmsg.LeaveGroup, waits: true, broker: on((*Broker).leaveGroup)},
	{key: kmsg.SyncGroup, broker: later((*Broker).syncGroup)},
	{key: kmsg.DescribeGroups, waits: true, broker: on((*Broker).describeGroups)},
	{key: kmsg.ListGroups, waits: true, broker: on((*Broker).listGroups)},
	{key: kmsg.SASLHandshake, unserved: reasonSASL},
	{key: kmsg.ApiVersions, anyVersion: true, decode: decodeAPIVersions, broker: on((*Broker).apiVersions), controller: on((*Controller).apiVersions)},
	{key: kmsg.CreateTopics, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).createTopics), refuse: form(createTopicsError)},
	{key: kmsg.DeleteTopics, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).deleteTopics), refuse: form(deleteTopicsError)},
	{key: kmsg.DeleteRecords, broker: later((*Broker).deleteRecords)},
	{key: kmsg.InitProducerID, waits: true, broker: on((*Broker).initProducerID)},
	{key: kmsg.OffsetForLeaderEpoch, broker: on((*Broker).offsetForLeaderEpoch)},
	{key: kmsg.AddPartitionsToTxn, broker: later((*Broker).addPartitionsToTxn)},
	{key: kmsg.AddOffsetsToTxn, broker: later((*Broker).addOffsetsToTxn)},
	{key: kmsg.EndTxn, waits: true, broker: on((*Broker).endTxn)},
	{key: kmsg.WriteTxnMarkers, broker: later((*Broker).writeTxnMarkers), needs: clusterAction, refuse: form(txnservice.AnswerMarkers)},
	{key: kmsg.TxnOffsetCommit, waits: true, broker: on((*Broker).txnOffsetCommit)},
	{key: kmsg.DescribeACLs, broker: noAuthorizer[*Broker](describeACLsError), controller: noAuthorizer[*Controller](describeACLsError), needs: describeCluster},
	{key: kmsg.CreateACLs, broker: noAuthorizer[*Broker](createACLsError), controller: noAuthorizer[*Controller](createACLsError), needs: alterCluster, refuse: form(createACLsError)},
	{key: kmsg.DeleteACLs, broker: noAuthorizer[*Broker](deleteACLsError), controller: noAuthorizer[*Controller](deleteACLsError), needs: alterCluster, refuse: form(deleteACLsError)},
	{key: kmsg.DescribeConfigs, broker: on((*Broker).describeConfigs), controller: on((*Controller).describeConfigs), refuse: form(describeConfigsError)},
	{key: kmsg.AlterConfigs, waits: true, broker: on((*Broker).alterConfigs), controller: command((*controller.Core).AlterConfigs), refuse: form(alterConfigsError)},
	{key: kmsg.AlterReplicaLogDirs, broker: on((*Broker).alterReplicaLogDirs), needs: alterCluster, refuse: form(alterReplicaLogDirsError)},
	{key: kmsg.DescribeLogDirs, broker: on((*Broker).describeLogDirs)},
	{key: kmsg.SASLAuthenticate, unserved: reasonSASL},
	{key: kmsg.CreatePartitions, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).createPartitions), refuse: form(createPartitionsError)},
	{key: kmsg.CreateDelegationToken, unserved: reasonTokens},
	{key: kmsg.RenewDelegationToken, unserved: reasonTokens},
	{key: kmsg.ExpireDelegationToken, unserved: reasonTokens},
	{key: kmsg.DescribeDelegationToken, unserved: reasonTokens},
	{key: kmsg.DeleteGroups, waits: true, broker: on((*Broker).deleteGroups)},
	{key: kmsg.ElectLeaders, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).ElectLeaders), needs: alterCluster, refuse: form(electLeadersError)},
	{key: kmsg.IncrementalAlterConfigs, waits: true, broker: on((*Broker).incrementalAlterConfigs), controller: command((*controller.Core).IncrementalAlterConfigs), refuse: form(incrementalAlterConfigsError)},
	{key: kmsg.AlterPartitionAssignments, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).AlterPartitionReassignments), needs: alterCluster},
	{key: kmsg.ListPartitionReassignments, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).ListPartitionReassignments), needs: describeCluster},
	{key: kmsg.OffsetDelete, waits: true, broker: on((*Broker).offsetDelete)},
	{key: kmsg.DescribeClientQuotas, broker: on((*Broker).describeClientQuotas), needs: describeConfigs},
	{key: kmsg.AlterClientQuotas, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).AlterClientQuotas), needs: alterConfigs, refuse: form(alterClientQuotasError)},
	{key: kmsg.DescribeUserSCRAMCredentials, broker: on((*Broker).describeUsers), controller: on((*Controller).describeUsers), needs: describeCluster, refuse: form(describeUsersError)},
	{key: kmsg.AlterUserSCRAMCredentials, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).AlterUserSCRAMCredentials), needs: alterCluster, refuse: form(alterUsersError)},
	{key: kmsg.Vote, unserved: reasonRaft},
	{key: kmsg.BeginQuorumEpoch, unserved: reasonRaft},
	{key: kmsg.EndQuorumEpoch, unserved: reasonRaft},
	{key: kmsg.DescribeQuorum, waits: true, broker: (*Broker).forwarded, controller: on((*Controller).describeQuorum), needs: describeCluster},
	{key: kmsg.AlterPartition, controller: command((*controller.Core).AlterPartition), needs: clusterAction},
	{key: kmsg.UpdateFeatures, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).UpdateFeatures), needs: alterCluster},
	{key: kmsg.Envelope, unserved: reasonEnvelope},
	{key: kmsg.FetchSnapshot, controller: on((*Controller).fetchSnapshot), needs: clusterAction},
	{key: kmsg.DescribeCluster, broker: on((*Broker).describeCluster), controller: on((*Controller).describeCluster)},
	{key: kmsg.DescribeProducers, broker: on((*Broker).describeProducers)},
	{key: kmsg.BrokerRegistration, controller: on((*Controller).registerBroker), needs: clusterAction},
	{key: kmsg.BrokerHeartbeat, controller: on((*Controller).brokerHeartbeat), needs: clusterAction},
	{key: kmsg.UnregisterBroker, waits: true, broker: (*Broker).forwarded, controller: command((*controller.Core).UnregisterBroker), needs: alterCluster},
	{key: kmsg.DescribeTransactions, waits: true, broker: on((*Broker).describeTransactions)},
	{key: kmsg.ListTransactions, waits: true, broker: on((*Broker).listTransactions)},
	{key: kmsg.AllocateProducerIDs, controller: command((*controller.Core).AllocateProducerIDs), needs: clusterAction},
	{key: kmsg.ConsumerGroupHeartbeat, waits: true, broker: on((*Broker).consumerGroupHeartbeat)},
	{key: kmsg.ConsumerGroupDescribe, waits: true, broker: on((*Broker).consumerGroupDescribe)},
	{key: kmsg.ControllerRegistration, controller: command((*controller.Core).RegisterController), needs: clusterAction},
	{key: kmsg.GetTelemetrySubscriptions, unserved: reasonTelemetry},
	{key: kmsg.PushTelemetry, unserved: reasonTelemetry},
	{key: kmsg.AssignReplicasToDirs, controller: command((*controller.Core).AssignReplicasToDirs), needs: clusterAction},
	{key: kmsg.ListConfigResources, broker: on((*Broker).listConfigResources)},
	{key: kmsg.DescribeTopicPartitions, broker: on((*Broker).describeTopicPartitions)},
	{key: kmsg.ShareGroupHeartbeat, unserved: reasonShare},
	{key: kmsg.ShareGroupDescribe, unserved: reasonShare},
	{key: kmsg.ShareFetch, unserved: reasonShare},
	{key: kmsg.ShareAcknowledge, unserved: reasonShare},
	{key: kmsg.AddRaftVoter, unserved: reasonVoters},
	{key: kmsg.RemoveRaftVoter, unserved: reasonVoters},
	{key: kmsg.UpdateRaftVoter, unserved: reasonVoters},
	{key: kmsg.InitializeShareGroupState, unserved: reasonShare},
	{key: kmsg.ReadShareGroupState, unserved: reasonShare},
	{key: kmsg.WriteShareGroupState, unserved: reasonShare},
	{key: kmsg.DeleteShareGroupState, unserved: reasonShare},
	{key: kmsg.ReadShareGroupStateSummary, unserved: reasonShare},
	{key: kmsg.StreamsGroupHeartbeat, unserved: reasonStreams},
	{key: kmsg.StreamsGroupDescribe, unserved: reasonStreams},
	{key: kmsg.DescribeShareGroupOffsets, unserved: reasonShare},
	{key: kmsg.AlterShareGroupOffsets, unserved: reasonShare},
	{key: kmsg.DeleteShareGroupOffsets, unserved: reasonShare},
}

// Reasons why this release does not serve an API of Apache Kafka 4.3.
const (
	reasonSASL      = "SASL and SCRAM come with security"
	reasonTokens    = "delegation tokens come with security"
	reasonVoters    = "the voters are fixed when the cluster is formatted; adding and removing them comes later"
	reasonRaft      = "voters elect with raft messages of their own, so a quorum cannot mix Tidemark and Apache Kafka"
	reasonEnvelope  = "brokers send the forwarded request itself to the controller listener"
	reasonTelemetry = "Kafka, too, advertises it only with a telemetry exporter configured"
	reasonShare     = "share groups come with the share coordinator"
	reasonStreams   = "streams groups come with the group coordinator"
)
