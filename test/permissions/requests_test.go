package permissions

import (
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// builder returns a request for a version. It has an entry for each of all, if its API has a list for that.
// Whatever there is only one of comes from the first.
type builder func(version int16, all ...things) kmsg.Request

func each[T any](all []things, entry func(things) T) (list []T) {
	for _, it := range all {
		list = append(list, entry(it))
	}
	return list
}

func groupsOf(all []things) []string { return each(all, func(it things) string { return it.group }) }

// unknownProducer has no transaction, so the requests that name it change nothing.
const unknownProducer = 987_654

func batch(transactional bool) []byte {
	o := record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch}
	if transactional {
		o.Transactional, o.HasProducer, o.ProducerID = true, true, unknownProducer
	}
	b := record.NewBuilder(o)
	b.Append(time.Now().UnixMilli(), nil, []byte("v"))
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return built
}

// produce names a transactional id even without a transaction, because only the batches count.
func produce(transactional bool) builder {
	return func(_ int16, all ...things) kmsg.Request {
		return &kmsg.ProduceRequest{TransactionID: &all[0].txn, Acks: -1, TimeoutMillis: 20_000, Topics: each(all, func(it things) kmsg.ProduceRequestTopic {
			return kmsg.ProduceRequestTopic{Topic: it.topic, TopicID: it.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch(transactional)}}}
		})}
	}
}

func fetch(replica int32) builder {
	return func(version int16, all ...things) kmsg.Request {
		req := kmsg.NewPtrFetchRequest()
		if req.MaxBytes, req.ReplicaID = 1, replica; version >= 15 {
			req.ReplicaState.ID = replica
		}
		req.Topics = each(all, func(it things) kmsg.FetchRequestTopic {
			p := kmsg.NewFetchRequestTopicPartition()
			p.PartitionMaxBytes = 1
			return kmsg.FetchRequestTopic{Topic: it.topic, TopicID: it.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}
		})
		return req
	}
}

func fetchMetadataLog(version int16, _ ...things) kmsg.Request {
	req := fetch(-1)(version, things{topic: types.ClusterMetadataTopic, id: types.MetadataTopicID}).(*kmsg.FetchRequest)
	p := &req.Topics[0].Partitions[0]
	p.CurrentLeaderEpoch, p.LastFetchedEpoch = 0, 0 // that epoch is over, so both systems refuse it in the same way
	return req
}

func listOffsets(_ int16, all ...things) kmsg.Request {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 20_000, Topics: each(all, func(it things) kmsg.ListOffsetsRequestTopic {
		return kmsg.ListOffsetsRequestTopic{Topic: it.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}}
	})}
}

func metadata(topic func(things) kmsg.MetadataRequestTopic) builder {
	return func(_ int16, all ...things) kmsg.Request {
		req := &kmsg.MetadataRequest{IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true}
		if topic != nil {
			req.Topics = each(all, topic)
		}
		return req
	}
}

func byName(it things) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{Topic: &it.topic} }
func byID(it things) kmsg.MetadataRequestTopic   { return kmsg.MetadataRequestTopic{TopicID: it.id} }

// createOnDemand names a topic that cannot be created, so it is missing for the next user too.
func createOnDemand(_ int16, all ...things) kmsg.Request {
	return &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new(all[0].topic + "?")}}}
}

func describePartitions(_ int16, all ...things) kmsg.Request {
	return &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 100, Topics: each(all, func(it things) kmsg.DescribeTopicPartitionsRequestTopic {
		return kmsg.DescribeTopicPartitionsRequestTopic{Topic: it.topic}
	})}
}

func describeProducers(_ int16, all ...things) kmsg.Request {
	return &kmsg.DescribeProducersRequest{Topics: each(all, func(it things) kmsg.DescribeProducersRequestTopic {
		return kmsg.DescribeProducersRequestTopic{Topic: it.topic, Partitions: []int32{1}}
	})}
}

func findEpoch(_ int16, all ...things) kmsg.Request {
	return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: each(all, func(it things) kmsg.OffsetForLeaderEpochRequestTopic {
		return kmsg.OffsetForLeaderEpochRequestTopic{Topic: it.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}
	})}
}

func deleteRecords(_ int16, all ...things) kmsg.Request {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: 20_000, Topics: each(all, func(it things) kmsg.DeleteRecordsRequestTopic {
		return kmsg.DeleteRecordsRequestTopic{Topic: it.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}}
	})}
}

func createTopics(_ int16, all ...things) kmsg.Request {
	return &kmsg.CreateTopicsRequest{ValidateOnly: true, TimeoutMillis: 20_000, Topics: each(all, func(it things) kmsg.CreateTopicsRequestTopic {
		return kmsg.CreateTopicsRequestTopic{Topic: it.topic + "-new", NumPartitions: 1, ReplicationFactor: 1}
	})}
}

func createPartitions(_ int16, all ...things) kmsg.Request {
	return &kmsg.CreatePartitionsRequest{ValidateOnly: true, TimeoutMillis: 20_000, Topics: each(all, func(it things) kmsg.CreatePartitionsRequestTopic {
		return kmsg.CreatePartitionsRequestTopic{Topic: it.topic, Count: 3}
	})}
}

func deleteTopics(_ int16, all ...things) kmsg.Request {
	return &kmsg.DeleteTopicsRequest{
		TimeoutMillis: 20_000, TopicNames: each(all, func(it things) string { return it.topic }),
		Topics: each(all, func(it things) kmsg.DeleteTopicsRequestTopic { return kmsg.DeleteTopicsRequestTopic{Topic: &it.topic} }),
	}
}

func deleteTopicsByID(_ int16, all ...things) kmsg.Request {
	return &kmsg.DeleteTopicsRequest{TimeoutMillis: 20_000, Topics: each(all, func(it things) kmsg.DeleteTopicsRequestTopic {
		return kmsg.DeleteTopicsRequestTopic{TopicID: it.id}
	})}
}

// configName returns the name of the resource of a kind.
func configName(kind kmsg.ConfigResourceType, it things) string {
	return map[kmsg.ConfigResourceType]string{
		kmsg.ConfigResourceTypeTopic: it.topic, kmsg.ConfigResourceTypeGroupConfig: it.group, kmsg.ConfigResourceTypeClientMetrics: it.topic,
	}[kind]
}

func describeConfigs(kind kmsg.ConfigResourceType) builder {
	return func(_ int16, all ...things) kmsg.Request {
		return &kmsg.DescribeConfigsRequest{Resources: each(all, func(it things) kmsg.DescribeConfigsRequestResource {
			return kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: configName(kind, it), ConfigNames: []string{"retention.ms"}}
		})}
	}
}

func replaceConfigs(kind kmsg.ConfigResourceType) builder {
	return func(_ int16, all ...things) kmsg.Request {
		return &kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: each(all, func(it things) kmsg.AlterConfigsRequestResource {
			r := kmsg.AlterConfigsRequestResource{ResourceType: kind, ResourceName: configName(kind, it)}
			if kind == kmsg.ConfigResourceTypeBroker { // Kafka does not let this one go
				r.Configs = []kmsg.AlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new("1")}}
			}
			return r
		})}
	}
}

func changeConfigs(kind kmsg.ConfigResourceType) builder {
	return func(_ int16, all ...things) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: each(all, func(it things) kmsg.IncrementalAlterConfigsRequestResource {
			return kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: configName(kind, it)}
		})}
	}
}

func findCoordinator(kind int8, key func(things) string) builder {
	return func(_ int16, all ...things) kmsg.Request {
		return &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKey: key(all[0]), CoordinatorKeys: each(all, key)}
	}
}

func commit(_ int16, all ...things) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Group: all[0].group, Generation: -1, RetentionTimeMillis: -1, Topics: each(all, func(it things) kmsg.OffsetCommitRequestTopic {
		return kmsg.OffsetCommitRequestTopic{Topic: it.topic, TopicID: it.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}
	})}
}

func fetchOffsets(_ int16, all ...things) kmsg.Request {
	req := fetchAllOffsets(0, all[0]).(*kmsg.OffsetFetchRequest)
	for _, it := range all {
		req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: it.topic, Partitions: []int32{0}})
		req.Groups[0].Topics = append(req.Groups[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: it.topic, TopicID: it.id, Partitions: []int32{0}})
	}
	return req
}

func fetchAllOffsets(_ int16, all ...things) kmsg.Request {
	return &kmsg.OffsetFetchRequest{Group: all[0].group, Groups: each(all, func(it things) kmsg.OffsetFetchRequestGroup {
		return kmsg.OffsetFetchRequestGroup{Group: it.group, MemberEpoch: -1}
	})}
}

// deleteOffsets names a partition without a commit.
func deleteOffsets(_ int16, all ...things) kmsg.Request {
	return &kmsg.OffsetDeleteRequest{Group: all[0].group, Topics: each(all, func(it things) kmsg.OffsetDeleteRequestTopic {
		return kmsg.OffsetDeleteRequestTopic{Topic: it.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 1}}}
	})}
}

func consumerHeartbeat(_ int16, all ...things) kmsg.Request {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: all[0].modern(), MemberID: "stranger", MemberEpoch: 9, RebalanceTimeoutMillis: -1,
		SubscribedTopicNames: each(all, func(it things) string { return it.topic }),
	}
}

func addPartitions(_ int16, all ...things) kmsg.Request {
	req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: all[0].txn, ProducerID: unknownProducer}
	req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: all[0].txn, ProducerID: unknownProducer}}
	for _, it := range all {
		t := kmsg.AddPartitionsToTxnRequestTopic{Topic: it.topic, Partitions: []int32{0}}
		req.Topics, req.Transactions[0].Topics = append(req.Topics, t), append(req.Transactions[0].Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(t))
	}
	return req
}

func commitInTxn(_ int16, all ...things) kmsg.Request {
	return &kmsg.TxnOffsetCommitRequest{
		TransactionalID: all[0].txn, Group: all[0].group, ProducerID: unknownProducer, Generation: -1,
		Topics: each(all, func(it things) kmsg.TxnOffsetCommitRequestTopic {
			return kmsg.TxnOffsetCommitRequestTopic{Topic: it.topic, TopicID: it.id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}
		}),
	}
}

func writeMarker(partition int32) builder {
	return func(_ int16, all ...things) kmsg.Request {
		return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: unknownProducer, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: all[0].topic, Partitions: []int32{partition}}},
		}}}
	}
}

// sealed returns an Envelope that claims to come from the user of a certificate.
func sealed(user string, req kmsg.Request) *kmsg.EnvelopeRequest {
	who := principal.Identity{Principal: principal.User("CN=" + user), Address: netip.MustParseAddrPort("127.0.0.1:1")}
	return wire.Seal(&who, wire.RequestHeader{Key: req.Key(), Version: req.GetVersion()}, req)
}
