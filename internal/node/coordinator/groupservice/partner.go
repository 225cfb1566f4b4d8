package groupservice

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// partnerReadBytes is the size of one read of another shard's log.
	partnerReadBytes = 1 << 20
	// maxPartnerReads bounds the logs that are read at the same time.
	maxPartnerReads = 4
)

// Timestamps of ListOffsets.
const (
	latestOffset   = -1
	earliestOffset = -2
)

var (
	errUncommitted = errors.New("its last records are not committed yet")
	errNoPartition = errors.New("the answer is not about that partition")
)

// readCommitted replays all records of a partition of __consumer_offsets that are committed now,
// whichever broker leads it. After an error, core must not be used.
func (s *Service) readCommitted(tp types.TopicPartition, core runtime.Replayer) error {
	select {
	case s.partnerReads <- struct{}{}:
		defer func() { <-s.partnerReads }()
	case <-s.stopping.Done():
		return s.stopping.Err()
	}
	before, err := s.opts.Log.Tail(tp)
	if err != nil {
		return s.readRemote(tp, core)
	}
	// The high watermark may be an old one, so read everything, and check afterwards.
	err = replay(core, before.LogStart, before.LogEnd, func(offset int64) ([]byte, error) {
		return runtime.ReadBatches(s.opts.Log, tp, offset, before.LogEnd, partnerReadBytes)
	})
	if err != nil {
		return err
	}
	after, err := s.opts.Log.Tail(tp)
	if err == nil && (after.LeaderEpoch != before.LeaderEpoch || after.HighWatermark < before.LogEnd) {
		return errUncommitted
	}
	return err
}

func replay(core runtime.Replayer, offset, end int64, read func(offset int64) ([]byte, error)) error {
	for offset < end {
		data, err := read(offset)
		if err != nil || len(data) == 0 {
			return err
		}
		if err := runtime.ReplayBatches(core, data, offset, func(next int64, _ int) { offset = next }); err != nil {
			return err
		}
	}
	return nil
}

// remotePartition is a partition that another broker leads. It is read like a consumer does,
// which brokers of every release allow.
type remotePartition struct {
	s             *Service
	tp            types.TopicPartition
	topicID       types.UUID
	leader, epoch int32
}

func (s *Service) readRemote(tp types.TopicPartition, core runtime.Replayer) error {
	topic, ok := s.topics.Load().im.Topics.ByName(tp.Topic)
	if !ok || int(tp.Partition) >= len(topic.Partitions) || topic.Partitions[tp.Partition].Leader < 0 {
		return kerrors.LeaderNotAvailable
	}
	p := topic.Partitions[tp.Partition]
	if p.Leader == s.opts.NodeID {
		return kerrors.NotLeaderOrFollower // not yet
	}
	r := remotePartition{s, tp, topic.ID, p.Leader, p.LeaderEpoch}
	end, err := r.offset(latestOffset) // refused while a new leader's high watermark is behind (KIP-207)
	if err != nil {
		return err
	}
	start, err := r.offset(earliestOffset)
	if err != nil {
		return err
	}
	return replay(core, start, end, r.fetch)
}

func (r remotePartition) offset(timestamp int64) (int64, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.Timestamp = r.tp.Partition, r.epoch, timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	answer, err := r.s.opts.Send(r.s.stopping, r.leader, req)
	if err != nil {
		return 0, err
	}
	resp := answer.(*kmsg.ListOffsetsResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errNoPartition
	}
	if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
		return 0, kerrors.Code(code)
	}
	return resp.Topics[0].Partitions[0].Offset, nil
}

func (r remotePartition) fetch(offset int64) ([]byte, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = r.tp.Partition, r.epoch, offset, partnerReadBytes
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.tp.Topic, TopicID: r.topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	answer, err := r.s.opts.Send(r.s.stopping, r.leader, req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.FetchResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 { // also if a quota has emptied it
		return nil, errNoPartition
	}
	if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
		return nil, kerrors.Code(code)
	}
	return resp.Topics[0].Partitions[0].RecordBatches, nil
}
