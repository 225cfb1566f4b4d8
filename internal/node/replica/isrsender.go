package replica

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Limits of one request about partitions to the controller. If it fails, they are sent
// again.
const (
	PartitionRequestTimeout = 10 * time.Second
	MaxPartitionsPerRequest = 2000
)

// isrSender sends changes of the in-sync replicas to the active controller
// (AlterPartition, KIP-497). One request is in flight at a time, and the next one carries
// what was proposed meanwhile. A follower that dies changes thousands of partitions at
// once, and the controller answers each request only after a commit.
//
// A partition makes one proposal at a time, which bounds the queue.
type isrSender struct {
	nodeID int32
	epoch  func() int64
	send   func(context.Context, kmsg.Request) (kmsg.Response, error)

	mu      sync.Mutex
	queue   []isrProposal
	sending bool // a goroutine empties the queue
}

// NewISRSender returns the sender of a broker. epoch returns the epoch of its registration, and send
// reaches the active controller.
func NewISRSender(nodeID int32, epoch func() int64, send func(context.Context, kmsg.Request) (kmsg.Response, error)) AlterPartitionSender {
	return &isrSender{nodeID: nodeID, epoch: epoch, send: send}
}

type isrProposal struct {
	partition.AlterPartition
	key  types.PartitionKey
	done func(partition.AlterResult)
}

// AlterPartition implements AlterPartitionSender.
func (s *isrSender) AlterPartition(tp types.TopicIDPartition, a partition.AlterPartition, done func(partition.AlterResult)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, isrProposal{a, tp.Key(), done})
	if !s.sending {
		s.sending = true
		go s.drain()
	}
}

func (s *isrSender) drain() {
	for batch := s.take(); len(batch) > 0; batch = s.take() {
		ctx, cancel := context.WithTimeout(context.Background(), PartitionRequestTimeout)
		results, otherwise := alterResults(s.send(ctx, s.request(batch)))
		cancel()
		for _, p := range batch {
			res, ok := results[p.key]
			if !ok {
				res.Code = otherwise
			}
			res.Token = p.Token
			p.done(res)
		}
	}
}

// take returns the proposals of the next request. After new metadata, a partition may propose
// again while its old proposal is still here. A request can name it only once.
func (s *isrSender) take() (batch []isrProposal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var later []isrProposal
	taken := map[types.PartitionKey]bool{}
	for _, p := range s.queue {
		if taken[p.key] || len(batch) == MaxPartitionsPerRequest {
			later = append(later, p)
			continue
		}
		taken[p.key], batch = true, append(batch, p)
	}
	s.queue, s.sending = later, len(batch) > 0
	return batch
}

func (s *isrSender) request(batch []isrProposal) *kmsg.AlterPartitionRequest {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.BrokerID, req.BrokerEpoch = s.nodeID, s.epoch()
	topics := map[types.UUID]int{}
	for _, a := range batch {
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition, p.LeaderEpoch, p.PartitionEpoch = a.key.Partition, a.LeaderEpoch, a.PartitionEpoch
		for _, m := range a.ISR {
			p.NewEpochISR = append(p.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: m.ID, BrokerEpoch: m.BrokerEpoch})
		}
		if a.Fsynced {
			apis.FlagFsynced.Set(&p.UnknownTags)
		}
		if a.Transfer != partition.NoTransfer {
			apis.FlagHandOver.Set(&p.UnknownTags)
		}
		switch a.Transfer {
		case partition.Unreachable:
			apis.FlagCutOff.Set(&p.UnknownTags)
		case partition.LacksCommitted:
			apis.FlagLacksCommitted.Set(&p.UnknownTags)
		}
		i, ok := topics[a.key.TopicID]
		if !ok {
			i, topics[a.key.TopicID] = len(req.Topics), len(req.Topics)
			req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: a.key.TopicID})
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
	}
	return req
}

// alterResults returns the answers, and the code for partitions that got none.
func alterResults(resp kmsg.Response, err error) (results map[types.PartitionKey]partition.AlterResult, otherwise kerrors.Code) {
	if err != nil {
		return nil, kerrors.CodeOf(err)
	}
	r := resp.(*kmsg.AlterPartitionResponse)
	if r.ErrorCode != 0 {
		return nil, kerrors.Code(r.ErrorCode)
	}
	results = map[types.PartitionKey]partition.AlterResult{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			results[types.PartitionKey{TopicID: t.TopidID, Partition: p.Partition}] = partition.AlterResult{
				Code: kerrors.Code(p.ErrorCode), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
				ISR: p.ISR, Recovering: p.LeaderRecoveryState == 1, OthersEligible: apis.FlagOthersEligible.In(&p.UnknownTags),
			}
		}
	}
	return results, kerrors.UnknownServerError
}
