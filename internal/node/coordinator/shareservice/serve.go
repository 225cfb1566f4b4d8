package shareservice

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Tagged fields of a partition: sharereport.Notes in a write and in the response to a read, and the mark of a
// write that replaces the state.
const (
	notesTag   = 10_000
	replaceTag = 10_001
)

// notesIn returns a copy of the notes in tags, or nil if there are none.
func notesIn(tags *kmsg.Tags) []byte {
	notes, found := apis.FindTag(tags, notesTag)
	if !found {
		return nil
	}
	return append([]byte{}, notes...)
}

// fanOut runs the partitions of one request on their shards.
type fanOut struct {
	s     *Service
	group string
	more  atomic.Int64
	then  func()
}

// run submits op for one partition, and fills in its part of the response. answer may be nil.
func (f *fanOut) run(topic types.UUID, partition int32, op func(types.QueueKey) operation, code *int16, message **string, answer func(sharestate.State)) {
	f.more.Add(1)
	k := types.QueueKey{Group: f.group, TopicID: topic, Partition: partition}
	f.s.submit(k, op(k), func(st sharestate.State, err error) {
		if err != nil {
			*code, *message = int16(kerrors.CodeOf(err)), new(err.Error())
		} else if answer != nil {
			answer(st)
		}
		f.done()
	})
}

// done ends one part. The caller of run ends one more when it has started all.
func (f *fanOut) done() {
	if f.more.Add(-1) < 0 {
		f.then()
	}
}

func initialize(stateEpoch int32, start int64) func(types.QueueKey) operation {
	return func(k types.QueueKey) operation {
		return func(sh *sharestate.Shard, now coordinator.Now) (sharestate.Outcome, error) {
			return sh.Initialize(now, k, stateEpoch, start)
		}
	}
}

func read(leaderEpoch int32) func(types.QueueKey) operation {
	return func(k types.QueueKey) operation {
		return func(sh *sharestate.Shard, now coordinator.Now) (sharestate.Outcome, error) {
			return sh.Read(now, k, leaderEpoch)
		}
	}
}

func write(c sharestate.Change) func(types.QueueKey) operation {
	return func(k types.QueueKey) operation {
		return func(sh *sharestate.Shard, now coordinator.Now) (sharestate.Outcome, error) {
			return sh.Write(now, k, c)
		}
	}
}

func remove(stateEpoch int32) func(types.QueueKey) operation {
	return func(k types.QueueKey) operation {
		return func(sh *sharestate.Shard, _ coordinator.Now) (sharestate.Outcome, error) {
			return sh.Delete(k, stateEpoch)
		}
	}
}

func summarize(k types.QueueKey) operation {
	return func(sh *sharestate.Shard, _ coordinator.Now) (sharestate.Outcome, error) { return sh.Summary(k) }
}

// ServeInitialize answers InitializeShareGroupState (83), version 0.
func (s *Service) ServeInitialize(req *kmsg.InitializeShareGroupStateRequest, done func(*kmsg.InitializeShareGroupStateResponse)) {
	resp := &kmsg.InitializeShareGroupStateResponse{Topics: make([]kmsg.InitializeShareGroupStateResponseTopic, len(req.Topics))}
	f := &fanOut{s: s, group: req.GroupID, then: func() { done(resp) }}
	defer f.done()
	for i, t := range req.Topics {
		out := make([]kmsg.InitializeShareGroupStateResponseTopicPartition, len(t.Partitions))
		resp.Topics[i].TopicID, resp.Topics[i].Partitions = t.TopicID, out
		for j, p := range t.Partitions {
			out[j].Partition = p.Partition
			f.run(t.TopicID, p.Partition, initialize(p.StateEpoch, p.StartOffset), &out[j].ErrorCode, &out[j].ErrorMessage, nil)
		}
	}
}

// ServeRead answers ReadShareGroupState (84), version 0.
func (s *Service) ServeRead(req *kmsg.ReadShareGroupStateRequest, done func(*kmsg.ReadShareGroupStateResponse)) {
	resp := &kmsg.ReadShareGroupStateResponse{Topics: make([]kmsg.ReadShareGroupStateResponseTopic, len(req.Topics))}
	f := &fanOut{s: s, group: req.GroupID, then: func() { done(resp) }}
	defer f.done()
	for i, t := range req.Topics {
		resp.Topics[i].TopicID, resp.Topics[i].Partitions = t.TopicID, make([]kmsg.ReadShareGroupStateResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			out := &resp.Topics[i].Partitions[j]
			out.Partition = p.Partition
			f.run(t.TopicID, p.Partition, read(p.LeaderEpoch), &out.ErrorCode, &out.ErrorMessage, func(st sharestate.State) {
				out.StateEpoch, out.StartOffset = st.StateEpoch, st.StartOffset
				for _, b := range st.Batches {
					out.StateBatches = append(out.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
						FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Deliveries,
					})
				}
				if st.Notes != nil {
					out.UnknownTags.Set(notesTag, st.Notes)
				}
			})
		}
	}
}

// ServeWrite answers WriteShareGroupState (85), versions 0 and 1. Version 1 has the count of finished offsets.
func (s *Service) ServeWrite(req *kmsg.WriteShareGroupStateRequest, done func(*kmsg.WriteShareGroupStateResponse)) {
	resp := &kmsg.WriteShareGroupStateResponse{Topics: make([]kmsg.WriteShareGroupStateResponseTopic, len(req.Topics))}
	f := &fanOut{s: s, group: req.GroupID, then: func() { done(resp) }}
	defer f.done()
	for i, t := range req.Topics {
		out := make([]kmsg.WriteShareGroupStateResponseTopicPartition, len(t.Partitions))
		resp.Topics[i].TopicID, resp.Topics[i].Partitions = t.TopicID, out
		for j, p := range t.Partitions {
			c := sharestate.Change{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, Start: p.StartOffset, Finished: p.DeliveryCompleteCount}
			c.Notes = notesIn(&p.UnknownTags)
			c.Replace = apis.HasTag(&p.UnknownTags, replaceTag)
			for _, b := range p.StateBatches {
				c.Batches = append(c.Batches, stateBatch(b.FirstOffset, b.LastOffset, b.DeliveryState, b.DeliveryCount))
			}
			out[j].Partition = p.Partition
			f.run(t.TopicID, p.Partition, write(c), &out[j].ErrorCode, &out[j].ErrorMessage, nil)
		}
	}
}

func stateBatch(first, last int64, state int8, deliveries int16) recordschema.StateBatch {
	return recordschema.StateBatch{First: first, Last: last, State: recordschema.DeliveryState(state), Deliveries: deliveries}
}

// ServeDelete answers DeleteShareGroupState (86), version 0.
func (s *Service) ServeDelete(req *kmsg.DeleteShareGroupStateRequest, done func(*kmsg.DeleteShareGroupStateResponse)) {
	resp := &kmsg.DeleteShareGroupStateResponse{Topics: make([]kmsg.DeleteShareGroupStateResponseTopic, len(req.Topics))}
	f := &fanOut{s: s, group: req.GroupID, then: func() { done(resp) }}
	defer f.done()
	for i, t := range req.Topics {
		out := make([]kmsg.DeleteShareGroupStateResponseTopicPartition, len(t.Partitions))
		resp.Topics[i].TopicID, resp.Topics[i].Partitions = t.TopicID, out
		for j, p := range t.Partitions {
			out[j].Partition = p.Partition
			stateEpoch := int32(apis.DeletedStateEpoch.Or(&p.UnknownTags, int64(sharestate.AnyEpoch)))
			f.run(t.TopicID, p.Partition, remove(stateEpoch), &out[j].ErrorCode, &out[j].ErrorMessage, nil)
		}
	}
}

// ServeSummary answers ReadShareGroupStateSummary (87), versions 0 and 1. Version 1 has the count of
// finished offsets.
func (s *Service) ServeSummary(req *kmsg.ReadShareGroupStateSummaryRequest, done func(*kmsg.ReadShareGroupStateSummaryResponse)) {
	resp := &kmsg.ReadShareGroupStateSummaryResponse{Topics: make([]kmsg.ReadShareGroupStateSummaryResponseTopic, len(req.Topics))}
	f := &fanOut{s: s, group: req.GroupID, then: func() { done(resp) }}
	defer f.done()
	for i, t := range req.Topics {
		resp.Topics[i].TopicID, resp.Topics[i].Partitions = t.TopicID, make([]kmsg.ReadShareGroupStateSummaryResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			out := &resp.Topics[i].Partitions[j]
			out.Partition, out.DeliveryCompleteCount = p.Partition, -1
			f.run(t.TopicID, p.Partition, summarize, &out.ErrorCode, &out.ErrorMessage, func(st sharestate.State) {
				out.StateEpoch, out.LeaderEpoch, out.StartOffset, out.DeliveryCompleteCount = st.StateEpoch, st.LeaderEpoch, st.StartOffset, st.Finished
			})
		}
	}
}
