package txnservice

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Dialect is how much of KIP-890 a client knows. The version of its request tells.
type Dialect int8

// The dialects, oldest first.
const (
	Classic   Dialect = iota
	Abortable         // it understands TRANSACTION_ABORTABLE
	Implicit          // it leaves it to the leader to add the partition
)

// Write is a batch that a producer wants to append within its transaction.
type Write struct {
	TP       types.TopicPartition
	Sequence int32
	// Admit puts its verdict here.
	*replica.Admission
}

// Admit decides whether a producer may write to partitions that this broker leads. Before the
// first batch of a transaction in a partition, it waits for the coordinator to confirm that the
// transaction includes the partition. Otherwise no marker would ever come, and consumers with
// read_committed would stop there for good.
//
// If the coordinator cannot tell now, the error is NOT_ENOUGH_REPLICAS. Every producer retries
// that, but not all know the codes of a coordinator.
func (s *Service) Admit(ctx context.Context, id string, p record.Producer, d Dialect, writes []Write) {
	a := txn.Addition{ID: id, Producer: p, VerifyOnly: d != Implicit}
	var first []Write
	for _, w := range writes {
		if *w.Admission = s.opts.Replicas.Guard(w.TP, p, w.Sequence, d == Implicit); w.Guard.Pending() {
			first, a.Partitions = append(first, w), append(a.Partitions, w.TP)
		}
	}
	if len(first) == 0 {
		return
	}
	for i, code := range s.askCoordinator(ctx, a) {
		first[i].Err = d.explain(code)
	}
}

// gateTimeout limits the wait for a broker that may be gone. The client's retry finds its successor.
const gateTimeout = 2 * time.Second

func (s *Service) askCoordinator(ctx context.Context, a txn.Addition) []kerrors.Code {
	_, leader, err := s.shardOf(a.ID)
	if err != nil {
		return a.Each(kerrors.CodeOf(err))
	}
	in := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: a.ID, ProducerID: a.Producer.ID, ProducerEpoch: a.Producer.Epoch, VerifyOnly: a.VerifyOnly}
	for _, t := range txn.ByTopic(a.Partitions) {
		in.Topics = append(in.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(t))
	}
	if leader != s.opts.NodeID {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, gateTimeout)
		defer cancel()
	}
	resp, err := call(ctx, s, leader, &kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{in}}, s.AddPartitions)
	if err != nil {
		return a.Each(kerrors.CodeOf(err))
	}
	got := answers{}
	for _, out := range resp.Transactions {
		for _, t := range out.Topics {
			for _, p := range t.Partitions {
				got.put(t.Topic, p.Partition, p.ErrorCode)
			}
		}
	}
	codes := make([]kerrors.Code, len(a.Partitions))
	for i, tp := range a.Partitions {
		codes[i] = got.of(tp)
	}
	return codes
}

// explain turns the coordinator's answer into one that the client understands.
func (d Dialect) explain(code kerrors.Code) error {
	switch code {
	case kerrors.None:
		return nil
	case kerrors.ProducerFenced:
		return kerrors.InvalidProducerEpoch
	case kerrors.InvalidProducerIDMapping, kerrors.InvalidRequest:
		return code
	case kerrors.TransactionAbortable:
		if d == Classic {
			code = kerrors.InvalidTxnState
		}
		return kerrors.New(code, "the partition was not added to the transaction")
	case kerrors.ConcurrentTransactions:
		if d == Implicit {
			return code
		}
	}
	return kerrors.New(kerrors.NotEnoughReplicas, "the transaction coordinator cannot confirm the partition now: %s", code.Name())
}

// answers holds the codes of a response.
type answers map[types.TopicPartition]kerrors.Code

func (a answers) put(topic string, partition int32, code int16) {
	a[types.TopicPartition{Topic: topic, Partition: partition}] = kerrors.Code(code)
}

func (a answers) of(tp types.TopicPartition) kerrors.Code {
	if code, ok := a[tp]; ok {
		return code
	}
	return kerrors.NetworkException
}
