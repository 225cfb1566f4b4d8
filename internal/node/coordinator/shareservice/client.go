package shareservice

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Temporary reports whether a call that failed with err should be repeated. The other errors say that the
// caller is fenced, that the queue has no state, or that its topic is unknown.
func Temporary(err error) bool {
	switch kerrors.CodeOf(err) {
	case kerrors.None, kerrors.FencedLeaderEpoch, kerrors.FencedStateEpoch, kerrors.InvalidRequest, kerrors.UnknownTopicOrPartition:
		return false
	}
	return true
}

// call runs op on this broker if it has the queue's shard, and otherwise remote with the broker that has.
func (s *Service) call(ctx context.Context, k types.QueueKey, op operation, remote func(broker int32) (sharestate.State, error)) (sharestate.State, error) {
	_, leader, ok := s.shardOf(k)
	if !ok {
		s.opts.CreateTopic(ctx)
		_, leader, _ = s.shardOf(k)
	}
	switch {
	case leader < 0:
		return sharestate.State{}, kerrors.New(kerrors.CoordinatorNotAvailable, "the partition of %s for this queue has no leader", types.ShareGroupStateTopic)
	case leader != s.opts.NodeID:
		return remote(leader)
	}
	return runtime.Await(ctx, func(done func(sharestate.State, error)) { s.submit(k, op, done) })
}

func send[R kmsg.Response](ctx context.Context, s *Service, broker int32, req kmsg.Request) (resp R, err error) {
	r, err := s.opts.Send(ctx, broker, req)
	if err != nil {
		return resp, kerrors.Wrap(kerrors.NetworkException, err, "broker %d does not answer", broker)
	}
	return r.(R), nil
}

var errNoAnswer = kerrors.New(kerrors.UnknownServerError, "the share coordinator left the partition out of its answer")

func errorOf(code int16, message *string) error {
	switch {
	case code == 0:
		return nil
	case message == nil:
		return kerrors.Code(code)
	}
	return kerrors.New(kerrors.Code(code), "%s", *message)
}

// Initialize gives a queue a new state that begins at start, which may be sharestate.NotBegun. Each reset
// needs a higher state epoch than the last.
func (s *Service) Initialize(ctx context.Context, k types.QueueKey, stateEpoch int32, start int64) error {
	_, err := s.call(ctx, k, initialize(stateEpoch, start)(k), func(broker int32) (st sharestate.State, err error) {
		resp, err := send[*kmsg.InitializeShareGroupStateResponse](ctx, s, broker, &kmsg.InitializeShareGroupStateRequest{
			GroupID: k.Group, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
				TopicID: k.TopicID, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{Partition: k.Partition, StateEpoch: stateEpoch, StartOffset: start}},
			}},
		})
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return st, cmp.Or[error](err, errNoAnswer)
		}
		return st, errorOf(resp.Topics[0].Partitions[0].ErrorCode, resp.Topics[0].Partitions[0].ErrorMessage)
	})
	return err
}

// Delete removes the state of a queue, if that is of stateEpoch.
func (s *Service) Delete(ctx context.Context, k types.QueueKey, stateEpoch int32) error {
	_, err := s.call(ctx, k, remove(stateEpoch)(k), func(broker int32) (st sharestate.State, err error) {
		p := kmsg.DeleteShareGroupStateRequestTopicPartition{Partition: k.Partition}
		apis.DeletedStateEpoch.Set(&p.UnknownTags, int64(stateEpoch))
		resp, err := send[*kmsg.DeleteShareGroupStateResponse](ctx, s, broker, &kmsg.DeleteShareGroupStateRequest{
			GroupID: k.Group, Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
				TopicID: k.TopicID, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{p},
			}},
		})
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return st, cmp.Or[error](err, errNoAnswer)
		}
		return st, errorOf(resp.Topics[0].Partitions[0].ErrorCode, resp.Topics[0].Partitions[0].ErrorMessage)
	})
	return err
}

// Summary returns the epochs, the start offset and the count of finished offsets of a queue.
func (s *Service) Summary(ctx context.Context, k types.QueueKey) (sharestate.State, error) {
	return s.call(ctx, k, summarize(k), func(broker int32) (st sharestate.State, err error) {
		resp, err := send[*kmsg.ReadShareGroupStateSummaryResponse](ctx, s, broker, &kmsg.ReadShareGroupStateSummaryRequest{
			GroupID: k.Group, Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
				TopicID: k.TopicID, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{Partition: k.Partition}},
			}},
		})
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return st, cmp.Or[error](err, errNoAnswer)
		}
		p := resp.Topics[0].Partitions[0]
		st.StateEpoch, st.LeaderEpoch, st.StartOffset, st.Finished = p.StateEpoch, p.LeaderEpoch, p.StartOffset, p.DeliveryCompleteCount
		return st, errorOf(p.ErrorCode, p.ErrorMessage)
	})
}

// Read returns the state epoch, the start offset, the batches and the notes of a queue. It fences the
// leaders of earlier epochs, so only the partition's leader may call it.
func (s *Service) Read(ctx context.Context, k types.QueueKey, leaderEpoch int32) (sharestate.State, error) {
	return s.call(ctx, k, read(leaderEpoch)(k), func(broker int32) (st sharestate.State, err error) {
		resp, err := send[*kmsg.ReadShareGroupStateResponse](ctx, s, broker, &kmsg.ReadShareGroupStateRequest{
			GroupID: k.Group, Topics: []kmsg.ReadShareGroupStateRequestTopic{{
				TopicID: k.TopicID, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{Partition: k.Partition, LeaderEpoch: leaderEpoch}},
			}},
		})
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return st, cmp.Or[error](err, errNoAnswer)
		}
		p := resp.Topics[0].Partitions[0]
		st.StateEpoch, st.StartOffset = p.StateEpoch, p.StartOffset
		st.Notes = notesIn(&p.UnknownTags)
		for _, b := range p.StateBatches {
			st.Batches = append(st.Batches, stateBatch(b.FirstOffset, b.LastOffset, b.DeliveryState, b.DeliveryCount))
		}
		return st, errorOf(p.ErrorCode, p.ErrorMessage)
	})
}

// Write stores a change of a queue.
func (s *Service) Write(ctx context.Context, k types.QueueKey, c sharestate.Change) error {
	_, err := s.call(ctx, k, write(c)(k), func(broker int32) (sharestate.State, error) {
		return runtime.Await(ctx, func(done func(sharestate.State, error)) {
			s.enqueue(laneKey{broker, k.Group}, queuedWrite{k, c, func(err error) { done(sharestate.State{}, err) }})
		})
	})
	return err
}

// EndOf returns the high watermark of a partition of any broker, for the lag of its queues.
func (s *Service) EndOf(ctx context.Context, tp types.TopicIDPartition) (int64, error) {
	if led, code := s.opts.Replicas.Lead(tp); code == kerrors.None {
		_, end, err := led.Bounds(false)
		return end, err
	}
	p, ok := s.opts.Image().Topics.Partition(tp.TopicID, tp.Partition)
	if !ok || p.Leader < 0 || p.Leader == s.opts.NodeID {
		return -1, kerrors.LeaderNotAvailable
	}
	const latest, consumer = -1, -1
	resp, err := send[*kmsg.ListOffsetsResponse](ctx, s, p.Leader, &kmsg.ListOffsetsRequest{ReplicaID: consumer, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: tp.Partition, CurrentLeaderEpoch: p.LeaderEpoch, Timestamp: latest}},
	}}})
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return -1, cmp.Or[error](err, errNoAnswer)
	}
	return resp.Topics[0].Partitions[0].Offset, errorOf(resp.Topics[0].Partitions[0].ErrorCode, nil)
}
