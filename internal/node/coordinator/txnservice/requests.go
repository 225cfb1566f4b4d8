package txnservice

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Init gives a transactional id its next producer (InitProducerId).
func (s *Service) Init(ctx context.Context, id string, timeoutMs int32, has record.Producer) txn.Grant {
	if timeoutMs <= 0 || int64(timeoutMs) > s.opts.Config.MaxTimeoutMs {
		// The response has no room for a message, and Flink's default is above the limit.
		s.opts.Logger.Info("refused a producer: its transaction.timeout.ms must be above 0 and at most the broker's transaction.max.timeout.ms",
			"transactional.id", id[:min(len(id), 200)], "transaction.timeout.ms", timeoutMs, "transaction.max.timeout.ms", s.opts.Config.MaxTimeoutMs)
		return txn.Refusal(kerrors.InvalidTransactionTimeout)
	}
	return s.grant(ctx, id, func(sh *txn.Shard, now coordinator.Now) coordinator.Result[txn.Grant] {
		tp, _, _ := s.shardOf(id)
		if err := s.runtime.Admit(tp, sh.GrowthOfInit(id), kerrors.PolicyViolation); err != nil {
			return coordinator.Result[txn.Grant]{Response: txn.Refusal(kerrors.CodeOf(err))}
		}
		return sh.Init(now, id, timeoutMs, has)
	})
}

// End commits or aborts a transaction (EndTxn).
func (s *Service) End(ctx context.Context, e txn.Ending) txn.Grant {
	return s.grant(ctx, e.ID, func(sh *txn.Shard, now coordinator.Now) coordinator.Result[txn.Grant] { return sh.End(now, e) })
}

// grant runs an operation that may need a new producer id. If none is at hand, it waits for
// the next block here, where no other request has to wait with it.
func (s *Service) grant(ctx context.Context, id string, op operation[txn.Grant]) txn.Grant {
	start := func(done func(txn.Grant, error)) { submit(s, id, op, done) }
	g, err := runtime.Await(ctx, start)
	if g.Code == txn.OutOfProducerIDs {
		if _, err = s.opts.ProducerIDs.Next(ctx); err == nil { // this one id stays unused
			g, err = runtime.Await(ctx, start)
		}
	}
	if err != nil {
		return txn.Refusal(unavailable(err))
	}
	return g
}

// Add adds partitions to a transaction, and calls done with a code for each.
func (s *Service) Add(a txn.Addition, done func([]kerrors.Code)) {
	submit(s, a.ID, func(sh *txn.Shard, now coordinator.Now) coordinator.Result[[]kerrors.Code] { return sh.Add(now, a) },
		func(codes []kerrors.Code, err error) {
			if err != nil {
				codes = s.refusal(&a, err)
			}
			done(codes)
		})
}

// refusal answers an addition that its shard could not. Kafka looks at the partitions before it looks for the shard.
func (s *Service) refusal(a *txn.Addition, err error) []kerrors.Code {
	if codes, all := a.Known(s.opts.Image()); !all {
		return codes
	}
	return a.Each(unavailable(err))
}

// AddPartitions answers AddPartitionsToTxn in the form that brokers send: version 4 or later.
// The response has the order of the request.
func (s *Service) AddPartitions(req *kmsg.AddPartitionsToTxnRequest, done func(*kmsg.AddPartitionsToTxnResponse)) {
	resp := &kmsg.AddPartitionsToTxnResponse{Transactions: make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))}
	parts := countdown{then: func() { done(resp) }}
	defer parts.done()
	for i, in := range req.Transactions {
		a := txn.Addition{ID: in.TransactionalID, Producer: record.Producer{ID: in.ProducerID, Epoch: in.ProducerEpoch}, VerifyOnly: in.VerifyOnly}
		for _, t := range in.Topics {
			for _, p := range t.Partitions {
				a.Partitions = append(a.Partitions, types.TopicPartition{Topic: t.Topic, Partition: p})
			}
		}
		parts.add()
		s.Add(a, func(codes []kerrors.Code) {
			defer parts.done()
			out := &resp.Transactions[i]
			out.TransactionalID = a.ID
			for _, t := range in.Topics {
				rt := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
				for j, p := range t.Partitions {
					rt.Partitions = append(rt.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: int16(codes[j])})
				}
				out.Topics, codes = append(out.Topics, rt), codes[len(t.Partitions):]
			}
		})
	}
}
