package mirrorfetch

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// The timestamps of ListOffsets that ask for the log start and the high watermark.
const (
	earliest int64 = -2
	latest   int64 = -1
)

// fetchRequest names each topic by its name and its id, since the version decides which is sent. A topic is named
// again wherever the order of the partitions needs it.
func fetchRequest(parts []asked, maxBytes int, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = -1
	req.SessionEpoch = -1
	req.MinBytes = 1
	req.MaxBytes = int32(maxBytes)
	req.MaxWaitMillis = int32(wait.Milliseconds())
	for _, p := range parts {
		tp := p.TP()
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != tp.Topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: tp.Topic, TopicID: p.ID.TopicID})
		}
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition = tp.Partition
		part.CurrentLeaderEpoch = p.sourceEpoch
		part.FetchOffset = p.Offset
		part.PartitionMaxBytes = int32(maxBytes)
		if p.Probes {
			part.PartitionMaxBytes = int32(min(maxBytes, probeBytes))
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, part)
	}
	return req
}

// answers has the partitions of a Fetch response. Their keys have the topic's name or its id.
type answers map[types.TopicIDPartition]mirror.Answer

func answersOf(resp *kmsg.FetchResponse) answers {
	all := answers{}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			all[types.TopicIDPartition{Topic: t.Topic, TopicID: t.TopicID, Partition: p.Partition}] = mirror.Answer{
				Code: kerrors.Code(p.ErrorCode), LogStart: p.LogStartOffset, HighWatermark: p.HighWatermark,
				LastStable: p.LastStableOffset, Records: p.RecordBatches,
			}
		}
	}
	return all
}

func (all answers) of(t *task) (mirror.Answer, bool) {
	tp := t.TP()
	if a, ok := all[types.TopicIDPartition{TopicID: t.ID.TopicID, Partition: tp.Partition}]; ok {
		return a, true
	}
	a, ok := all[types.TopicIDPartition{Topic: tp.Topic, Partition: tp.Partition}]
	return a, ok
}

func beginsWithBatch(records []byte) bool {
	_, err := record.Parse(records)
	return err == nil
}

func listOffsetsRequest(tasks []*task, timestamp int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	places := map[string]int{}
	for _, t := range tasks {
		tp := t.TP()
		if _, ok := places[tp.Topic]; !ok {
			places[tp.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		part := kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition = tp.Partition
		part.CurrentLeaderEpoch = t.sourceEpoch
		part.Timestamp = timestamp
		topic := &req.Topics[places[tp.Topic]]
		topic.Partitions = append(topic.Partitions, part)
	}
	return req
}

// offsets has the partitions of a ListOffsets response.
type offsets map[types.TopicPartition]kmsg.ListOffsetsResponseTopicPartition

func offsetsOf(resp *kmsg.ListOffsetsResponse) offsets {
	all := offsets{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all[types.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p
		}
	}
	return all
}

func (all offsets) of(t *task) (int64, kerrors.Code) {
	p, ok := all[t.TP()]
	if !ok || p.ErrorCode == 0 && p.Offset < 0 {
		return 0, kerrors.OffsetNotAvailable
	}
	return p.Offset, kerrors.Code(p.ErrorCode)
}
