package apis

// listeners is a set of the kinds of listener that serve an API.
type listeners uint8

const (
	brokers listeners = 1 << iota
	controllers
)

const never = NeverFlexible

func row(key int16, name string, minV, maxV, flexible int16, on listeners) API {
	a := API{
		Key: key, Name: name, Min: minV, Max: maxV, AdvertisedMin: minV, FirstFlexible: flexible,
		Broker: on&brokers != 0, Controller: on&controllers != 0,
	}
	if name == "Produce" {
		a.AdvertisedMin = 0 // librdkafka needs it (KAFKA-18659); versions 0 to 2 are refused
	}
	return a
}

// table lists every API of Apache Kafka 4.4 by key. Kafka has removed the missing keys.
var table = []API{
	row(0, "Produce", 3, 13, 9, brokers),
	row(1, "Fetch", 4, 18, 12, brokers|controllers),
	row(2, "ListOffsets", 1, 11, 6, brokers),
	row(3, "Metadata", 0, 13, 9, brokers),
	row(8, "OffsetCommit", 2, 10, 8, brokers),
	row(9, "OffsetFetch", 1, 10, 6, brokers),
	row(10, "FindCoordinator", 0, 6, 3, brokers),
	row(11, "JoinGroup", 0, 9, 6, brokers),
	row(12, "Heartbeat", 0, 4, 4, brokers),
	row(13, "LeaveGroup", 0, 5, 4, brokers),
	row(14, "SyncGroup", 0, 5, 4, brokers),
	row(15, "DescribeGroups", 0, 6, 5, brokers),
	row(16, "ListGroups", 0, 5, 3, brokers),
	row(17, "SaslHandshake", 0, 1, never, brokers|controllers),
	row(18, "ApiVersions", 0, 5, 3, brokers|controllers),
	row(19, "CreateTopics", 2, 7, 5, brokers|controllers),
	row(20, "DeleteTopics", 1, 6, 4, brokers|controllers),
	row(21, "DeleteRecords", 0, 2, 2, brokers),
	row(22, "InitProducerId", 0, 5, 2, brokers),
	row(23, "OffsetForLeaderEpoch", 2, 4, 4, brokers),
	row(24, "AddPartitionsToTxn", 0, 5, 3, brokers),
	row(25, "AddOffsetsToTxn", 0, 4, 3, brokers),
	row(26, "EndTxn", 0, 5, 3, brokers),
	row(27, "WriteTxnMarkers", 1, 2, 1, brokers),
	row(28, "TxnOffsetCommit", 0, 6, 3, brokers),
	row(29, "DescribeAcls", 1, 3, 2, brokers|controllers),
	row(30, "CreateAcls", 1, 3, 2, brokers|controllers),
	row(31, "DeleteAcls", 1, 3, 2, brokers|controllers),
	row(32, "DescribeConfigs", 1, 4, 4, brokers|controllers),
	row(33, "AlterConfigs", 0, 2, 2, brokers|controllers),
	row(34, "AlterReplicaLogDirs", 1, 2, 2, brokers),
	row(35, "DescribeLogDirs", 1, 5, 2, brokers),
	row(36, "SaslAuthenticate", 0, 2, 2, brokers|controllers),
	row(37, "CreatePartitions", 0, 3, 2, brokers|controllers),
	row(38, "CreateDelegationToken", 1, 3, 2, brokers|controllers),
	row(39, "RenewDelegationToken", 1, 2, 2, brokers|controllers),
	row(40, "ExpireDelegationToken", 1, 2, 2, brokers|controllers),
	row(41, "DescribeDelegationToken", 1, 3, 2, brokers|controllers),
	row(42, "DeleteGroups", 0, 3, 2, brokers),
	row(43, "ElectLeaders", 0, 2, 2, brokers|controllers),
	row(44, "IncrementalAlterConfigs", 0, 1, 1, brokers|controllers),
	row(45, "AlterPartitionReassignments", 0, 1, 0, brokers|controllers),
	row(46, "ListPartitionReassignments", 0, 0, 0, brokers|controllers),
	row(47, "OffsetDelete", 0, 0, never, brokers),
	row(48, "DescribeClientQuotas", 0, 1, 1, brokers),
	row(49, "AlterClientQuotas", 0, 1, 1, brokers|controllers),
	row(50, "DescribeUserScramCredentials", 0, 0, 0, brokers|controllers),
	row(51, "AlterUserScramCredentials", 0, 0, 0, brokers|controllers),
	row(52, "Vote", 0, 2, 0, controllers),
	row(53, "BeginQuorumEpoch", 0, 1, 1, controllers),
	row(54, "EndQuorumEpoch", 0, 1, 1, controllers),
	row(55, "DescribeQuorum", 0, 2, 0, brokers|controllers),
	row(56, "AlterPartition", 2, 3, 0, controllers),
	row(57, "UpdateFeatures", 0, 2, 0, brokers|controllers),
	row(58, "Envelope", 0, 0, 0, controllers),
	row(59, "FetchSnapshot", 0, 1, 0, controllers),
	row(60, "DescribeCluster", 0, 2, 0, brokers|controllers),
	row(61, "DescribeProducers", 0, 0, 0, brokers),
	row(62, "BrokerRegistration", 0, 4, 0, controllers),
	row(63, "BrokerHeartbeat", 0, 2, 0, controllers),
	row(64, "UnregisterBroker", 0, 0, 0, brokers|controllers),
	row(65, "DescribeTransactions", 0, 0, 0, brokers),
	row(66, "ListTransactions", 0, 2, 0, brokers),
	row(67, "AllocateProducerIds", 0, 0, 0, controllers),
	row(68, "ConsumerGroupHeartbeat", 0, 1, 0, brokers),
	row(69, "ConsumerGroupDescribe", 0, 1, 0, brokers),
	row(70, "ControllerRegistration", 0, 0, 0, controllers),
	row(71, "GetTelemetrySubscriptions", 0, 0, 0, brokers),
	row(72, "PushTelemetry", 0, 0, 0, brokers),
	row(73, "AssignReplicasToDirs", 0, 0, 0, controllers),
	row(74, "ListConfigResources", 0, 1, 0, brokers),
	row(75, "DescribeTopicPartitions", 0, 0, 0, brokers),
	row(76, "ShareGroupHeartbeat", 1, 1, 0, brokers),
	row(77, "ShareGroupDescribe", 1, 1, 0, brokers),
	row(78, "ShareFetch", 1, 2, 0, brokers),
	row(79, "ShareAcknowledge", 1, 2, 0, brokers),
	row(80, "AddRaftVoter", 0, 1, 0, brokers|controllers),
	row(81, "RemoveRaftVoter", 0, 0, 0, brokers|controllers),
	row(82, "UpdateRaftVoter", 0, 0, 0, controllers),
	row(83, "InitializeShareGroupState", 0, 0, 0, brokers),
	row(84, "ReadShareGroupState", 0, 0, 0, brokers),
	row(85, "WriteShareGroupState", 0, 1, 0, brokers),
	row(86, "DeleteShareGroupState", 0, 0, 0, brokers),
	row(87, "ReadShareGroupStateSummary", 0, 1, 0, brokers),
	row(88, "StreamsGroupHeartbeat", 0, 1, 0, brokers),
	row(89, "StreamsGroupDescribe", 0, 1, 0, brokers),
	row(90, "DescribeShareGroupOffsets", 0, 1, 0, brokers),
	row(91, "AlterShareGroupOffsets", 0, 0, 0, brokers),
	row(92, "DeleteShareGroupOffsets", 0, 0, 0, brokers),
	row(93, "StreamsGroupTopologyDescriptionUpdate", 0, 0, 0, brokers),
	row(94, "UnregisterController", 0, 0, 0, brokers|controllers),
}
