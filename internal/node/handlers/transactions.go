package handlers

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txnservice"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// fencedSince returns a code for an API that has had PRODUCER_FENCED since a version (KIP-588).
func fencedSince(version int16, r *network.Request, c kerrors.Code) int16 {
	if c == kerrors.ProducerFenced && r.Header.Version < version {
		c = kerrors.InvalidProducerEpoch
	}
	return int16(c)
}

// The first versions with TRANSACTION_ABORTABLE. From the next ones on, the leader adds the partition.
const abortableProduce, abortableOffsetCommit = 11, 4

// dialectOf returns the dialect of a request.
func dialectOf(version, abortable int16) txnservice.Dialect {
	switch {
	case version < abortable:
		return txnservice.Classic
	case version == abortable:
		return txnservice.Abortable
	}
	return txnservice.Implicit
}

// initProducerID answers InitProducerId (22), versions 0 to 5. A producer without a transactional
// id gets a new producer id from any broker.
func (b *Broker) initProducerID(ctx context.Context, r *network.Request, req *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	var g txn.Grant
	switch {
	case req.TransactionalID != nil && *req.TransactionalID == "",
		(req.ProducerID == -1) != (req.ProducerEpoch == -1): // both or neither (KIP-360)
		g = txn.Refusal(kerrors.InvalidRequest)
	case req.TransactionalID != nil:
		g = b.d.Transactions.Init(ctx, *req.TransactionalID, req.TransactionTimeoutMillis, record.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch})
	default:
		var err error
		if g.Producer.ID, err = b.d.ProducerIDs.Next(ctx); err != nil {
			g = txn.Refusal(kerrors.CodeOf(err))
		}
	}
	return &kmsg.InitProducerIDResponse{ErrorCode: fencedSince(4, r, g.Code), ProducerID: g.Producer.ID, ProducerEpoch: g.Producer.Epoch}
}

// addPartitionsToTxn answers AddPartitionsToTxn (24), versions 0 to 5. Clients send versions 0
// to 3, for one transaction. Brokers send the later ones, and their requests wait side by side. Those
// need ClusterAction, on any listener, because some clients send the newest version that they are offered.
func (b *Broker) addPartitionsToTxn(_ context.Context, r *network.Request, req *kmsg.AddPartitionsToTxnRequest) {
	if r.Header.Version >= 4 {
		b.d.Transactions.AddPartitions(req, func(resp *kmsg.AddPartitionsToTxnResponse) { b.dispatcher.respond(r, resp) })
		return
	}
	if resp := b.refuseAdditions(r, req); resp != nil {
		b.dispatcher.respond(r, resp)
		return
	}
	only := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch}
	for _, t := range req.Topics {
		only.Topics = append(only.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(t))
	}
	req.Transactions = append(req.Transactions, only)
	b.d.Transactions.AddPartitions(req, func(resp *kmsg.AddPartitionsToTxnResponse) {
		for _, t := range resp.Transactions[0].Topics {
			out := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p.Partition, ErrorCode: fencedSince(2, r, kerrors.Code(p.ErrorCode))})
			}
			resp.Topics = append(resp.Topics, out)
		}
		b.dispatcher.respond(r, resp)
	})
}

// refuseAdditions returns nil if the client may write to all topics of its request. Otherwise nothing is
// added. Clients never add internal topics.
func (b *Broker) refuseAdditions(r *network.Request, req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	denied := map[string]bool{}
	for _, t := range req.Topics {
		if types.IsInternalTopic(t.Topic) || !b.dispatcher.caller(r).may(acl.Write, acl.Topic.Named(t.Topic)) {
			denied[t.Topic] = true
		}
	}
	if len(denied) == 0 {
		return nil
	}
	im, resp := b.d.Image(), kmsg.NewPtrAddPartitionsToTxnResponse()
	answerAdditions(req, resp, func(topic string, partition int32) kerrors.Code {
		if denied[topic] {
			return kerrors.TopicAuthorizationFailed
		}
		if t, ok := im.Topics.ByName(topic); !ok || partition < 0 || int(partition) >= len(t.Partitions) {
			return kerrors.UnknownTopicOrPartition
		}
		return kerrors.OperationNotAttempted
	})
	return resp
}

// partitionsToAdd also counts each transaction, because even an empty one is work for its shard.
func partitionsToAdd(req *kmsg.AddPartitionsToTxnRequest) int {
	named := len(req.Transactions)
	for _, t := range req.Topics {
		named += len(t.Partitions)
	}
	for _, in := range req.Transactions {
		for _, t := range in.Topics {
			named += len(t.Partitions)
		}
	}
	return named
}

// addOffsetsToTxn answers AddOffsetsToTxn (25), versions 0 to 4. It adds the group's partition of
// __consumer_offsets to the transaction.
func (b *Broker) addOffsetsToTxn(ctx context.Context, r *network.Request, req *kmsg.AddOffsetsToTxnRequest) {
	answer := func(c kerrors.Code) {
		b.dispatcher.respond(r, &kmsg.AddOffsetsToTxnResponse{ErrorCode: fencedSince(2, r, c)})
	}
	tp, _, err := b.ensureShard(ctx, types.ConsumerOffsetsTopic, req.Group)
	if err != nil {
		answer(kerrors.CodeOf(err))
		return
	}
	a := txn.Addition{ID: req.TransactionalID, Producer: record.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Partitions: []types.TopicPartition{tp}}
	b.d.Transactions.Add(a, func(codes []kerrors.Code) { answer(codes[0]) })
}

// endTxn answers EndTxn (26), versions 0 to 5. Version 5 raises the epoch, and returns the
// producer of the next transaction (KIP-890).
func (b *Broker) endTxn(ctx context.Context, r *network.Request, req *kmsg.EndTxnRequest) *kmsg.EndTxnResponse {
	e := txn.Ending{ID: req.TransactionalID, Producer: record.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Commit: req.Commit}
	if r.Header.Version >= 5 {
		e.Version = txn.EpochPerTransaction
	}
	g := b.d.Transactions.End(ctx, e)
	return &kmsg.EndTxnResponse{ErrorCode: fencedSince(2, r, g.Code), ProducerID: g.Producer.ID, ProducerEpoch: g.Producer.Epoch}
}

// writeTxnMarkers answers WriteTxnMarkers (27), versions 1 and 2. Version 2 names the transaction
// version (KIP-1228). Our own tagged fields count only if they come from a broker.
func (b *Broker) writeTxnMarkers(_ context.Context, r *network.Request, req *kmsg.WriteTxnMarkersRequest) {
	if load, ok := mirroring.LoadIn(req); ok {
		b.loadBatches(r, load)
		return
	}
	byOperator := b.dispatcher.auth.Enforces() && !b.fromNode(r, Listing)
	if byOperator {
		for i := range req.Markers {
			m := &req.Markers[i]
			m.UnknownTags = kmsg.Tags{}
			for j := range m.Topics {
				m.Topics[j].UnknownTags = kmsg.Tags{}
			}
		}
	}
	b.d.Transactions.WriteMarkers(req, func(resp *kmsg.WriteTxnMarkersResponse) {
		if byOperator {
			b.dispatcher.auth.changed(r, req, resp)
		}
		b.dispatcher.respond(r, resp)
	})
}

func partitionsToMark(req *kmsg.WriteTxnMarkersRequest) (named int) {
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			named += len(t.Partitions)
		}
	}
	return named
}

const (
	recentCommitMs = 15_000          // a producer that commits more rarely would miss the grace period anyway
	shutdownGrace  = 3 * time.Second // Apache Kafka takes about one heartbeat interval, which is 2 s
)

// ShutdownGrace returns how long the broker should keep answering NOT_COORDINATOR before it leaves the cluster.
// In librdkafka, send_offsets_to_transaction hangs if its cached coordinator leaves without that answer
// (confluentinc/librdkafka#5511).
func (b *Broker) ShutdownGrace() time.Duration {
	if b.d.NowMs() < b.graceUntilMs.Load() {
		return shutdownGrace
	}
	return 0
}

// txnOffsetCommit answers TxnOffsetCommit (28), versions 0 to 6. It is an OffsetCommit whose
// records are written within a transaction.
//
// Version notes: v2 has leader epochs; v3 names the member, so that the group can fence it
// (KIP-447); v5 needs no AddOffsetsToTxn before it (KIP-890); v6 has the topic ids and the
// errors of OffsetCommit v10 (KIP-1319).
func (b *Broker) txnOffsetCommit(ctx context.Context, r *network.Request, req *kmsg.TxnOffsetCommitRequest) *kmsg.TxnOffsetCommitResponse {
	if name, _ := r.Conn.ClientSoftware(); strings.Contains(name, "rdkafka") || strings.HasPrefix(name, "confluent-kafka") {
		b.graceUntilMs.Store(b.d.NowMs() + recentCommitMs)
	}
	plain, byID := kmsg.NewPtrOffsetCommitRequest(), r.Header.Version >= 6
	if byID {
		plain.Version = 10
	}
	plain.Group, plain.Generation, plain.MemberID, plain.InstanceID = req.Group, req.Generation, req.MemberID, req.InstanceID
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata})
		}
		plain.Topics = append(plain.Topics, topic)
	}
	committed := b.commitKnown(r, plain, byID, func(known *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
		return b.d.Groups.CommitInTransaction(sentBy(ctx, r), known, func(tp types.TopicPartition) (runtime.Transaction, error) {
			p, a := record.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, replica.Admission{}
			b.d.Transactions.Admit(ctx, req.TransactionalID, p, dialectOf(r.Header.Version, abortableOffsetCommit), []txnservice.Write{{TP: tp, Admission: &a}})
			return runtime.Transaction{Producer: p, Guard: a.Guard}, a.Err
		})
	})
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range committed.Topics {
		out := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			if r.Header.Version < 2 && p.ErrorCode == int16(kerrors.CoordinatorLoadInProgress) { // KAFKA-7296
				p.ErrorCode = int16(kerrors.CoordinatorNotAvailable)
			}
			out.Partitions = append(out.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// describeTransactions answers DescribeTransactions (65), version 0 (KIP-664).
func (b *Broker) describeTransactions(ctx context.Context, r *network.Request, req *kmsg.DescribeTransactionsRequest) *kmsg.DescribeTransactionsResponse {
	resp, who := b.d.Transactions.Describe(ctx, req), b.dispatcher.caller(r)
	for i := range resp.TransactionStates {
		s := &resp.TransactionStates[i]
		s.Topics = slices.DeleteFunc(s.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
			return !who.sees(acl.Describe, acl.Topic.Named(t.Topic))
		})
	}
	return resp
}

// listTransactions answers ListTransactions (66), versions 0 to 2. Version 1 can filter by
// duration (KIP-994), version 2 by a pattern (KIP-1152).
func (b *Broker) listTransactions(ctx context.Context, r *network.Request, req *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse {
	resp, who := b.d.Transactions.List(ctx, req), b.dispatcher.caller(r)
	resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
		return !who.sees(acl.Describe, acl.TransactionalID.Named(s.TransactionalID))
	})
	return resp
}

// admit sets the admission of each transactional batch of a Produce request. It waits for the
// coordinator on the connection's reader goroutine, so that the producer's next batch cannot
// overtake this one.
func (b *Broker) admit(ctx context.Context, id string, in *replica.ProduceInput) {
	var writes []txnservice.Write
	var producer record.Producer
	for i := range in.Partitions {
		part := &in.Partitions[i]
		batch, err := record.Parse(part.Records)
		if err != nil || !batch.IsTransactional() {
			continue
		}
		p := record.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()}
		if len(writes) > 0 && p != producer {
			for j := range in.Partitions {
				in.Partitions[j].Err = kerrors.New(kerrors.InvalidProducerIDMapping, "the batches of one transaction name different producers")
			}
			return
		}
		producer = p
		writes = append(writes, txnservice.Write{TP: part.TP.TopicPartition(), Sequence: batch.BaseSequence(), Admission: &part.Admission})
	}
	b.d.Transactions.Admit(ctx, id, producer, dialectOf(in.Version, abortableProduce), writes)
}
