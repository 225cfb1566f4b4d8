package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// This file has the error forms of the requests that a broker answers by itself. Those of forwarded
// requests are in errors.go.

// fetchError sets the code of each partition too, as long as topics have names, because the first
// versions have no other.
func fetchError(req *kmsg.FetchRequest, resp *kmsg.FetchResponse, c kerrors.Code) {
	if resp.ErrorCode = int16(c); req.Version >= 13 {
		return
	}
	for _, t := range req.Topics {
		out := kmsg.FetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			part := kmsg.NewFetchResponseTopicPartition()
			part.Partition, part.ErrorCode, part.HighWatermark, part.RecordBatches = p.Partition, int16(c), -1, []byte{}
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func listOffsetsError(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse, c kerrors.Code) {
	for _, t := range req.Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			part := kmsg.NewListOffsetsResponseTopicPartition()
			part.Partition, part.ErrorCode = p.Partition, int16(c)
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func offsetForLeaderEpochError(req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse, c kerrors.Code) {
	for _, t := range req.Topics {
		out := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			part := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			part.Partition, part.ErrorCode = p.Partition, int16(c)
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func describeProducersError(req *kmsg.DescribeProducersRequest, resp *kmsg.DescribeProducersResponse, c kerrors.Code) {
	words := new(c.Description())
	for _, t := range req.Topics {
		out := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.DescribeProducersResponseTopicPartition{Partition: p, ErrorCode: int16(c), ErrorMessage: words})
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func offsetCommitError(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, c kerrors.Code) {
	for _, t := range req.Topics {
		out := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(c)})
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func txnOffsetCommitError(req *kmsg.TxnOffsetCommitRequest, resp *kmsg.TxnOffsetCommitResponse, c kerrors.Code) {
	for _, t := range req.Topics {
		out := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(c)})
		}
		resp.Topics = append(resp.Topics, out)
	}
}

func describeGroupsError(req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse, c kerrors.Code) {
	for _, id := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.DescribeGroupsResponseGroup{Group: id, ErrorCode: int16(c), AuthorizedOperations: noOperations})
	}
}

func consumerGroupDescribeError(req *kmsg.ConsumerGroupDescribeRequest, resp *kmsg.ConsumerGroupDescribeResponse, c kerrors.Code) {
	for _, id := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.ConsumerGroupDescribeResponseGroup{Group: id, ErrorCode: int16(c), AuthorizedOperations: noOperations})
	}
}

func deleteGroupsError(req *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse, c kerrors.Code) {
	for _, id := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: int16(c)})
	}
}

func describeTransactionsError(req *kmsg.DescribeTransactionsRequest, resp *kmsg.DescribeTransactionsResponse, c kerrors.Code) {
	for _, id := range req.TransactionalIDs {
		resp.TransactionStates = append(resp.TransactionStates, kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: int16(c)})
	}
}

func initProducerIDError(_ *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse, c kerrors.Code) {
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = int16(c), -1, -1
}

// addPartitionsError covers both forms: versions up to 3 have topics, and later ones a top-level code.
func addPartitionsError(req *kmsg.AddPartitionsToTxnRequest, resp *kmsg.AddPartitionsToTxnResponse, c kerrors.Code) {
	resp.ErrorCode = int16(c)
	answerAdditions(req, resp, func(string, int32) kerrors.Code { return c })
}

// answerAdditions fills resp with the answer for each partition of a request up to version 3.
func answerAdditions(req *kmsg.AddPartitionsToTxnRequest, resp *kmsg.AddPartitionsToTxnResponse, answer func(topic string, partition int32) kerrors.Code) {
	for _, t := range req.Topics {
		out := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p, ErrorCode: int16(answer(t.Topic, p))})
		}
		resp.Topics = append(resp.Topics, out)
	}
}
