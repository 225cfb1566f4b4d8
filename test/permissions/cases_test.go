package permissions

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// request is a kind of request, and what it needs.
type request struct {
	build builder
	needs []need
	// variant tells apart the cases of one API.
	variant string
	// versions and on are all that are advertised, unless they are set.
	versions [2]int16
	on       []string
	// denial replaces the error that follows from the missing right.
	denial kerrors.Code
	// shows reports whether a response has what a user without the last need does not get to see.
	shows func(kmsg.Response, answer) bool
	// entries means that the request has a list whose entries are allowed one by one.
	entries bool
	// deletes means that the request deletes its topic.
	deletes bool
	// betweenBrokers means that Tidemark denies it on listeners for clients, and Kafka does not.
	betweenBrokers bool
	// plugIn means that Kafka serves it only with a plug-in.
	plugIn bool
}

func needs(all ...need) []need { return all }

// fixed is for a request that names none of our things.
func fixed(req kmsg.Request) builder { return func(int16, ...things) kmsg.Request { return req } }

// one is for a request without a list.
func one(build func(things) kmsg.Request) builder {
	return func(_ int16, all ...things) kmsg.Request { return build(all[0]) }
}

func listed(names ...string) func(kmsg.Response, answer) bool {
	return func(_ kmsg.Response, a answer) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.Contains(a.String(), ":"+name) })
	}
}

func since(version int16) [2]int16 { return [2]int16{version, 1 << 14} }

var (
	brokers     = []string{forClients, forBrokers}
	controllers = []string{forControllers}
)

func allRequests() []request {
	return slices.Concat(topicRequests(), configRequests(), groupRequests(), transactionRequests(), tokenRequests(), adminRequests(), nodeRequests(),
		shareRequests(), shareStateRequests(), streamsRequests())
}

func topicRequests() []request {
	describe, create, remove := onT(acl.Describe), onT(acl.Create).or(onC(acl.Create)), onT(acl.Delete).or(onC(acl.Delete))
	return []request{
		{build: produce(false), needs: needs(onT(acl.Write)), entries: true},
		{build: produce(true), needs: needs(onX(acl.Write), onT(acl.Write)), variant: "in a transaction"},
		{build: fetch(-1), needs: needs(onT(acl.Read)), on: brokers, entries: true},
		{build: listOffsets, needs: needs(describe), entries: true},
		{build: metadata(byName), needs: needs(describe), entries: true},
		{build: metadata(byID), needs: needs(describe), entries: true, versions: since(12), variant: "by id"},
		{build: metadata(nil), needs: needs(describe), shows: listed("t-here"), variant: "of all"},
		{build: createOnDemand, needs: needs(describe, create), variant: "on demand"},
		{build: describePartitions, needs: needs(describe), entries: true},
		{build: fixed(describePartitions(0)), needs: needs(describe), shows: listed("t-here"), variant: "of all"},
		{build: describeProducers, needs: needs(onT(acl.Read)), entries: true},
		{build: findEpoch, needs: needs(describe.or(onC(acl.ClusterAction))), entries: true},
		{build: deleteRecords, needs: needs(onT(acl.Delete)), entries: true},
		{build: createTopics, needs: needs(create), entries: true},
		{build: createPartitions, needs: needs(onT(acl.Alter)), entries: true},
		{build: deleteTopics, needs: needs(remove, describe.or(onC(acl.Delete))), deletes: true},
		{build: deleteTopicsByID, needs: needs(remove), deletes: true, versions: since(6), variant: "by id"},
	}
}

func configRequests() (all []request) {
	for _, r := range []struct {
		kind kmsg.ConfigResourceType
		on   func(acl.Operation) need
		own  bool
	}{
		{kmsg.ConfigResourceTypeTopic, onT, true}, {kmsg.ConfigResourceTypeGroupConfig, onG, true},
		{kmsg.ConfigResourceTypeBroker, onC, false}, {kmsg.ConfigResourceTypeClientMetrics, onC, false},
	} {
		all = append(all,
			request{build: describeConfigs(r.kind), needs: needs(r.on(acl.DescribeConfigs)), entries: r.own, variant: r.kind.String()},
			request{build: replaceConfigs(r.kind), needs: needs(r.on(acl.AlterConfigs)), entries: r.own, variant: r.kind.String()},
			request{build: changeConfigs(r.kind), needs: needs(r.on(acl.AlterConfigs)), entries: r.own, variant: r.kind.String()})
	}
	return append(all,
		request{build: fixed(&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{2}}), needs: needs(onC(acl.DescribeConfigs))},
		request{build: fixed(&kmsg.DescribeClientQuotasRequest{}), needs: needs(onC(acl.DescribeConfigs))},
		request{needs: needs(onC(acl.AlterConfigs)), build: fixed(&kmsg.AlterClientQuotasRequest{
			Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}}},
		})})
}

func groupRequests() []request {
	read, describe := onG(acl.Read), onG(acl.Describe)
	return []request{
		{build: findCoordinator(0, func(it things) string { return it.group }), needs: needs(describe), versions: [2]int16{0, 3}},
		{build: findCoordinator(0, func(it things) string { return it.group }), needs: needs(describe), versions: since(4), entries: true, variant: "of several"},
		{needs: needs(read), build: one(func(it things) kmsg.Request {
			return &kmsg.JoinGroupRequest{Group: it.group, SessionTimeoutMillis: 1, ProtocolType: "consumer"} // too short to join
		})},
		{needs: needs(read), build: one(func(it things) kmsg.Request {
			return &kmsg.SyncGroupRequest{Group: it.group, MemberID: "stranger", ProtocolType: new("consumer"), Protocol: new("range")}
		})},
		{needs: needs(read), build: one(func(it things) kmsg.Request { return &kmsg.HeartbeatRequest{Group: it.group, MemberID: "stranger"} })},
		{needs: needs(read), build: one(func(it things) kmsg.Request {
			return &kmsg.LeaveGroupRequest{Group: it.group, MemberID: "stranger", Members: []kmsg.LeaveGroupRequestMember{{MemberID: "stranger"}}}
		})},
		{build: consumerHeartbeat, needs: needs(read, onT(acl.Describe))},
		{build: commit, needs: needs(read, onT(acl.Read)), entries: true},
		{build: fetchOffsets, needs: needs(describe, onT(acl.Describe)), entries: true},
		{build: fetchAllOffsets, needs: needs(describe, onT(acl.Describe)), shows: listed("t-here", "#ours"), versions: since(2), variant: "of all"},
		{build: deleteOffsets, needs: needs(onG(acl.Delete), onT(acl.Read)), entries: true},
		{build: fixed(&kmsg.ListGroupsRequest{}), needs: needs(describe.or(onC(acl.Describe))), shows: listed("g-here")},
		{needs: needs(describe), entries: true, build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.DescribeGroupsRequest{Groups: groupsOf(all), IncludeAuthorizedOperations: true}
		}},
		{needs: needs(describe, onT(acl.Describe)), entries: true, build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.ConsumerGroupDescribeRequest{Groups: each(all, things.modern), IncludeAuthorizedOperations: true}
		}},
		{needs: needs(onG(acl.Delete)), entries: true, build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.DeleteGroupsRequest{Groups: each(all, things.modern)} // not empty
		}},
	}
}

func transactionRequests() []request {
	write, describe, idOf := onX(acl.Write), onX(acl.Describe), func(it things) string { return it.txn }
	return []request{
		{build: findCoordinator(1, idOf), needs: needs(describe), versions: since(1), variant: "of a transaction"},
		{build: fixed(kmsg.NewPtrInitProducerIDRequest()), needs: needs(onC(acl.IdempotentWrite).or(onT(acl.Write))), variant: "without an id"},
		{needs: needs(write), build: one(func(it things) kmsg.Request {
			return &kmsg.InitProducerIDRequest{TransactionalID: &it.txn, TransactionTimeoutMillis: -1, ProducerID: -1, ProducerEpoch: -1} // no valid timeout
		})},
		{build: addPartitions, needs: needs(write, onT(acl.Write)), versions: [2]int16{0, 3}},
		{needs: needs(write, onG(acl.Read)), build: one(func(it things) kmsg.Request {
			return &kmsg.AddOffsetsToTxnRequest{TransactionalID: it.txn, Group: it.group, ProducerID: unknownProducer}
		})},
		{build: commitInTxn, needs: needs(write, onG(acl.Read), onT(acl.Read)), entries: true},
		{needs: needs(write), build: one(func(it things) kmsg.Request {
			return &kmsg.EndTxnRequest{TransactionalID: it.txn, ProducerID: unknownProducer}
		})},
		{build: writeMarker(99), needs: needs(onC(acl.Alter).or(onC(acl.ClusterAction)))},
		{build: fixed(kmsg.NewPtrListTransactionsRequest()), needs: needs(describe), shows: listed("x-here")},
		{needs: needs(describe, onT(acl.Describe)), shows: listed("t-here"), entries: true, build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.DescribeTransactionsRequest{TransactionalIDs: each(all, idOf)}
		}},
	}
}

func tokenRequests() []request {
	// A renewer that is no user is refused after the permission is checked.
	renewers := []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "Machine", PrincipalName: "m"}}
	hasToken := func(resp kmsg.Response, _ answer) bool {
		return len(resp.(*kmsg.DescribeDelegationTokenResponse).TokenDetails) > 0
	}
	return []request{
		{build: fixed(&kmsg.CreateDelegationTokenRequest{Renewers: renewers})},
		{
			build: fixed(&kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: new("u-here"), Renewers: renewers}),
			needs: needs(need{{acl.CreateTokens, acl.User}}), versions: since(3), variant: "for another",
		},
		{build: fixed(&kmsg.RenewDelegationTokenRequest{HMAC: []byte("none")})},
		{build: fixed(&kmsg.ExpireDelegationTokenRequest{HMAC: []byte("none")})},
		{build: fixed(&kmsg.DescribeDelegationTokenRequest{}), shows: hasToken, needs: needs(need{{acl.DescribeTokens, acl.User}, {acl.Describe, acl.DelegationToken}})},
	}
}

// stranger is the id of a node that the cluster does not have.
const stranger = 99

func adminRequests() []request {
	describe, alter := needs(onC(acl.Describe)), needs(onC(acl.Alter))
	hasDirs := func(resp kmsg.Response, _ answer) bool { return len(resp.(*kmsg.DescribeLogDirsResponse).Dirs) > 0 }
	return []request{
		{build: fixed(&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1})},
		{build: fixed(&kmsg.GetTelemetrySubscriptionsRequest{}), plugIn: true},
		{build: fixed(&kmsg.PushTelemetryRequest{}), plugIn: true},
		{build: fixed(&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true}), on: brokers},
		{build: fixed(&kmsg.DescribeClusterRequest{EndpointType: 2, IncludeClusterAuthorizedOperations: true}), needs: alter, on: controllers, variant: "of controllers"},
		{build: fixed(&kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}), needs: describe, versions: since(3)},
		{build: fixed(&kmsg.DescribeLogDirsRequest{}), needs: describe, versions: [2]int16{1, 2}, shows: hasDirs, variant: "without a code"},
		{needs: alter, build: fixed(&kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
			{Dir: "/none", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t-here", Partitions: []int32{0}}}},
		}})},
		{needs: describe, build: fixed(&kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, ResourceName: new("g-")})},
		{needs: alter, build: fixed(&kmsg.CreateACLsRequest{Creations: owner.acls()})},
		{needs: alter, build: fixed(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
			{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, ResourceName: new("none")},
		}})},
		{needs: describe, build: fixed(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "none"}}})},
		{needs: alter, build: fixed(&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "none", Mechanism: 1}}})},
		{needs: alter, build: fixed(&kmsg.ElectLeadersRequest{TimeoutMillis: 20_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t-here", Partitions: []int32{0}}}})},
		{needs: alter, build: fixed(&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 20_000, AllowReplicationFactorChange: true})},
		{needs: describe, build: fixed(&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 20_000})},
		{needs: alter, build: fixed(&kmsg.UpdateFeaturesRequest{TimeoutMillis: 20_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "none", MaxVersionLevel: 1, UpgradeType: 1}}})},
		{needs: alter, build: fixed(&kmsg.UnregisterBrokerRequest{BrokerID: stranger})},
		{needs: alter, build: fixed(&kmsg.UnregisterControllerRequest{ControllerID: stranger})},
		{needs: alter, build: fixed(&kmsg.AddRaftVoterRequest{ClusterID: new("another"), TimeoutMillis: 20_000, VoterID: stranger})},
		{needs: alter, build: fixed(&kmsg.RemoveRaftVoterRequest{ClusterID: new("another"), VoterID: stranger})},
		{needs: describe, build: fixed(describeQuorum())},
	}
}

func describeQuorum() kmsg.Request {
	return &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
}

func nodeRequests() []request {
	node := needs(onC(acl.ClusterAction))
	return []request{
		{build: fetch(stranger), needs: node, denial: kerrors.TopicAuthorizationFailed, on: brokers, betweenBrokers: true, variant: "as a replica"},
		{build: addPartitions, needs: node, versions: since(4), variant: "as a broker"},
		{build: fetchMetadataLog, needs: node, on: controllers, variant: "of the metadata log"},
		{build: fixed(&kmsg.FetchSnapshotRequest{ClusterID: new("another")}), needs: node},
		{build: fixed(sealed(testkit.Superuser, describeQuorum())), needs: node},
		{build: fixed(&kmsg.AlterPartitionRequest{BrokerID: stranger, Topics: make([]kmsg.AlterPartitionRequestTopic, 1)}), needs: node},
		{build: fixed(&kmsg.BrokerRegistrationRequest{BrokerID: stranger, ClusterID: "another", PreviousBrokerEpoch: -1}), needs: node},
		{build: fixed(&kmsg.BrokerHeartbeatRequest{BrokerID: stranger}), needs: node},
		{build: fixed(&kmsg.AllocateProducerIDsRequest{BrokerID: stranger}), needs: node},
		{build: fixed(&kmsg.AssignReplicasToDirsRequest{BrokerID: stranger}), needs: node},
		{build: fixed(&kmsg.UpdateRaftVoterRequest{ClusterID: new("another"), VoterID: stranger}), needs: node},
		{build: fixed(&kmsg.ControllerRegistrationRequest{ControllerID: stranger}), needs: node},
	}
}
