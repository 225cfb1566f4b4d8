package world

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// stateGroup is a share group that only the share coordinator knows.
const stateGroup = "only-state"

// stateKeeper speaks to the share coordinator as a group's coordinator and a queue's leader do. It uses each even epoch
// once, so an odd one never belongs to the state.
type stateKeeper struct {
	*caller
	topic *topic
}

func (js *jobs) keepState() {
	s := &stateKeeper{caller: js.newCaller("state keeper", []string{shareStateLog}), topic: js.topic}
	for epoch := int32(2); !js.isOver; epoch += 2 {
		js.pause(4 * time.Second)
		about := fmt.Sprint("in epoch ", epoch)
		if s.confirm(shareStateLog, s.initializeRequest(epoch), about) != nil || s.confirm(shareStateLog, s.readRequest(epoch), about) != nil {
			continue
		}
		js.pause(4 * time.Second)
		s.askInOldEpoch(epoch)
	}
}

// askInOldEpoch is called when both the state epoch and the leader epoch are confirmed. Any error is right.
func (s *stateKeeper) askInOldEpoch(epoch int32) {
	old := epoch - 1
	switch s.Random.IntN(5) {
	case 0:
		_ = s.requireRefused(promise.ResetStays, shareStateLog, s.initializeRequest(old), "in an old state epoch")
	case 1:
		_ = s.requireRefused(promise.ResetStays, shareStateLog, s.writeRequest(old, epoch), "in an old state epoch")
	case 2:
		_ = s.requireRefused(promise.AcceptStays, shareStateLog, s.writeRequest(epoch, old), "in an old leader epoch")
	case 3:
		_ = s.requireRefused(promise.ResetStays, shareStateLog, s.deleteRequest(old), "in an old state epoch")
	default:
		_ = s.requireRefused(promise.AcceptStays, shareStateLog, s.readRequest(old), "in an old leader epoch")
	}
}

func (s *stateKeeper) initializeRequest(stateEpoch int32) *kmsg.InitializeShareGroupStateRequest {
	return &kmsg.InitializeShareGroupStateRequest{GroupID: stateGroup, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
		TopicID: s.topic.id, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: stateEpoch}},
	}}}
}

func (s *stateKeeper) deleteRequest(stateEpoch int32) *kmsg.DeleteShareGroupStateRequest {
	partitions := make([]kmsg.DeleteShareGroupStateRequestTopicPartition, 1)
	apis.DeletedStateEpoch.Set(&partitions[0].UnknownTags, int64(stateEpoch))
	return &kmsg.DeleteShareGroupStateRequest{GroupID: stateGroup, Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
		TopicID: s.topic.id, Partitions: partitions,
	}}}
}

func (s *stateKeeper) readRequest(leaderEpoch int32) *kmsg.ReadShareGroupStateRequest {
	return &kmsg.ReadShareGroupStateRequest{GroupID: stateGroup, Topics: []kmsg.ReadShareGroupStateRequestTopic{{
		TopicID: s.topic.id, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{LeaderEpoch: leaderEpoch}},
	}}}
}

func (s *stateKeeper) writeRequest(stateEpoch, leaderEpoch int32) *kmsg.WriteShareGroupStateRequest {
	return &kmsg.WriteShareGroupStateRequest{GroupID: stateGroup, Topics: []kmsg.WriteShareGroupStateRequestTopic{{
		TopicID: s.topic.id, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{StateEpoch: stateEpoch, LeaderEpoch: leaderEpoch}},
	}}}
}
