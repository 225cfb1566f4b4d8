package world

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

// first returns the zero value for an empty list.
func first[T any](list []T) (element T) {
	if len(list) > 0 {
		return list[0]
	}
	return element
}

// summaryOf returns the first error code in the answer to a request about one thing, and the result for the story.
func summaryOf(answer kmsg.Response) (code int16, result string) {
	switch a := answer.(type) {
	// Records.
	case *kmsg.ProduceResponse:
		p := first(first(a.Topics).Partitions)
		return p.ErrorCode, fmt.Sprint("at offset ", p.BaseOffset)
	case *kmsg.FetchResponse:
		p := first(first(a.Topics).Partitions)
		return cmp.Or(a.ErrorCode, p.ErrorCode), fmt.Sprintf("with %d bytes, stable below %d", len(p.RecordBatches), p.LastStableOffset)
	case *kmsg.ListOffsetsResponse:
		p := first(first(a.Topics).Partitions)
		return p.ErrorCode, fmt.Sprint("offset ", p.Offset)
	case *kmsg.DeleteRecordsResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""

	// Transactions.
	case *kmsg.InitProducerIDResponse:
		return a.ErrorCode, fmt.Sprintf("producer %d, epoch %d", a.ProducerID, a.ProducerEpoch)
	case *kmsg.AddPartitionsToTxnResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""
	case *kmsg.AddOffsetsToTxnResponse:
		return a.ErrorCode, ""
	case *kmsg.TxnOffsetCommitResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""
	case *kmsg.EndTxnResponse:
		return a.ErrorCode, fmt.Sprint("next epoch ", a.ProducerEpoch)
	case *kmsg.WriteTxnMarkersResponse:
		if loaded, ok := mirroring.LoadedIn(a); ok {
			return loaded.ErrorCode, fmt.Sprint("up to offset ", loaded.End)
		}
		return first(first(first(a.Markers).Topics).Partitions).ErrorCode, ""
	case *kmsg.DescribeTransactionsResponse:
		return first(a.TransactionStates).ErrorCode, ""

	// Groups.
	case *kmsg.FindCoordinatorResponse:
		return first(a.Coordinators).ErrorCode, ""
	case *kmsg.OffsetCommitResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""
	case *kmsg.OffsetFetchResponse:
		p := first(first(first(a.Groups).Topics).Partitions)
		return cmp.Or(first(a.Groups).ErrorCode, p.ErrorCode), fmt.Sprint("offset ", p.Offset)
	case *kmsg.OffsetDeleteResponse:
		return cmp.Or(a.ErrorCode, first(first(a.Topics).Partitions).ErrorCode), ""
	case *kmsg.JoinGroupResponse:
		return a.ErrorCode, fmt.Sprintf("as %s in generation %d", a.MemberID, a.Generation)
	case *kmsg.SyncGroupResponse:
		return a.ErrorCode, string(a.MemberAssignment)
	case *kmsg.HeartbeatResponse:
		return a.ErrorCode, ""
	case *kmsg.LeaveGroupResponse:
		return cmp.Or(a.ErrorCode, first(a.Members).ErrorCode), ""
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return a.ErrorCode, fmt.Sprintf("epoch %d%s", a.MemberEpoch, describeAssignment(a.Assignment))
	case *kmsg.StreamsGroupHeartbeatResponse:
		return a.ErrorCode, fmt.Sprint("epoch ", a.MemberEpoch)
	case *kmsg.DescribeGroupsResponse:
		return first(a.Groups).ErrorCode, ""
	case *kmsg.DeleteGroupsResponse:
		return first(a.Groups).ErrorCode, ""

	// Share groups.
	case *kmsg.ShareGroupHeartbeatResponse:
		return a.ErrorCode, fmt.Sprint("epoch ", a.MemberEpoch)
	case *kmsg.ShareFetchResponse:
		p := first(first(a.Topics).Partitions)
		for _, r := range p.AcquiredRecords {
			result += fmt.Sprintf("[%d to %d, delivery %d]", r.FirstOffset, r.LastOffset, r.DeliveryCount)
		}
		return cmp.Or(a.ErrorCode, p.ErrorCode), result
	case *kmsg.ShareAcknowledgeResponse:
		return cmp.Or(a.ErrorCode, first(first(a.Topics).Partitions).ErrorCode), ""
	case *kmsg.DescribeShareGroupOffsetsResponse:
		p := first(first(first(a.Groups).Topics).Partitions)
		return cmp.Or(first(a.Groups).ErrorCode, p.ErrorCode), fmt.Sprint("start offset ", p.StartOffset)
	case *kmsg.AlterShareGroupOffsetsResponse:
		return cmp.Or(a.ErrorCode, first(first(a.Topics).Partitions).ErrorCode), ""
	case *kmsg.InitializeShareGroupStateResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""
	case *kmsg.DeleteShareGroupStateResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""
	case *kmsg.ReadShareGroupStateResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""
	case *kmsg.WriteShareGroupStateResponse:
		return first(first(a.Topics).Partitions).ErrorCode, ""
	case *kmsg.DeleteShareGroupOffsetsResponse:
		return cmp.Or(a.ErrorCode, first(a.Topics).ErrorCode), ""

	// Metadata.
	case *kmsg.MetadataResponse:
		return first(a.Topics).ErrorCode, ""
	case *kmsg.CreateTopicsResponse:
		return first(a.Topics).ErrorCode, ""
	case *kmsg.CreatePartitionsResponse:
		return first(a.Topics).ErrorCode, ""
	case *kmsg.DeleteTopicsResponse:
		return first(a.Topics).ErrorCode, ""
	case *kmsg.DescribeConfigsResponse:
		return first(a.Resources).ErrorCode, ""
	case *kmsg.IncrementalAlterConfigsResponse:
		return first(a.Resources).ErrorCode, ""
	case *kmsg.CreateACLsResponse:
		return first(a.Results).ErrorCode, ""
	case *kmsg.DeleteACLsResponse:
		return first(a.Results).ErrorCode, ""
	case *kmsg.CreateDelegationTokenResponse:
		return a.ErrorCode, a.TokenID
	case *kmsg.ExpireDelegationTokenResponse:
		return a.ErrorCode, ""
	}
	return first(errorCodesOf(answer)), ""
}

// errorCodesOf returns the errors in all parts of an answer.
func errorCodesOf(answer kmsg.Response) []int16 {
	return appendErrorCodes(nil, reflect.ValueOf(answer).Elem())
}

func appendErrorCodes(codes []int16, part reflect.Value) []int16 {
	if code := part.FieldByName("ErrorCode"); code.IsValid() && !code.IsZero() {
		codes = append(codes, int16(code.Int()))
	}
	for i := range part.NumField() {
		if list := part.Field(i); list.Kind() == reflect.Slice && list.Type().Elem().Kind() == reflect.Struct {
			for _, element := range list.Seq2() {
				codes = appendErrorCodes(codes, element)
			}
		}
	}
	return codes
}

func describeAssignment(assignment *kmsg.ConsumerGroupHeartbeatResponseAssignment) (text string) {
	if assignment == nil {
		return ""
	}
	for _, t := range assignment.Topics {
		text += fmt.Sprintf(", %v of topic %.4x", t.Partitions, t.TopicID[:])
	}
	return cmp.Or(text, ", no partitions")
}
