package shareservice

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// laneRequests is how many requests of a lane may be under way. Further writes share the next one.
	laneRequests = 4
	// writesPerRequest keeps a request small: one write has at most 200 KiB.
	writesPerRequest = 256
)

// laneKey says which writes can share a request, which names one group.
type laneKey struct {
	broker int32
	group  string
}

// lane holds the writes that wait for a request. Each queue has one at most.
type lane struct {
	waiting []queuedWrite
	senders int
}

type queuedWrite struct {
	key    types.QueueKey
	change sharestate.Change
	done   func(error)
}

func (s *Service) enqueue(to laneKey, w queuedWrite) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lanes[to]
	if l == nil {
		l = &lane{}
		s.lanes[to] = l
	}
	if l.waiting = append(l.waiting, w); l.senders < laneRequests {
		l.senders++
		go s.drain(to, l)
	}
}

func (s *Service) drain(to laneKey, l *lane) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(l.waiting) > 0 {
		n := min(len(l.waiting), writesPerRequest)
		writes := l.waiting[:n]
		l.waiting = l.waiting[n:]
		s.mu.Unlock()
		s.sendWrites(to, writes)
		s.mu.Lock()
	}
	if l.senders--; l.senders == 0 {
		delete(s.lanes, to)
	}
}

// sendWrites gives each write a topic entry of its own, so that the answers are in the same order.
func (s *Service) sendWrites(to laneKey, writes []queuedWrite) {
	req := &kmsg.WriteShareGroupStateRequest{GroupID: to.group}
	for _, w := range writes {
		req.Topics = append(req.Topics, kmsg.WriteShareGroupStateRequestTopic{
			TopicID: w.key.TopicID, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{w.encode()},
		})
	}
	resp, err := send[*kmsg.WriteShareGroupStateResponse](s.stopping, s, to.broker, req)
	for i, w := range writes {
		switch {
		case err != nil:
			w.done(err)
		case i >= len(resp.Topics) || resp.Topics[i].TopicID != w.key.TopicID || len(resp.Topics[i].Partitions) != 1:
			w.done(errNoAnswer)
		default:
			w.done(errorOf(resp.Topics[i].Partitions[0].ErrorCode, resp.Topics[i].Partitions[0].ErrorMessage))
		}
	}
}

func (w *queuedWrite) encode() kmsg.WriteShareGroupStateRequestTopicPartition {
	c := &w.change
	p := kmsg.WriteShareGroupStateRequestTopicPartition{
		Partition: w.key.Partition, StateEpoch: c.StateEpoch, LeaderEpoch: c.LeaderEpoch, StartOffset: c.Start, DeliveryCompleteCount: c.Finished,
	}
	for _, b := range c.Batches {
		p.StateBatches = append(p.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Deliveries,
		})
	}
	if c.Notes != nil {
		p.UnknownTags.Set(notesTag, c.Notes)
	}
	if c.Replace {
		p.UnknownTags.Set(replaceTag, []byte{1})
	}
	return p
}
