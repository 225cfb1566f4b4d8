package world

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

const (
	transactionalID = "transactor"
	// positionGroup gets the id of each transaction as its offset, within that transaction.
	positionGroup = "position"
)

// transact runs one transactional producer after the other. Each ends at its first error, or is killed, and the next
// one aborts what it has left open.
func transact(w *world) {
	withOffsets := w.hasOffsetsInTransactions()
	if withOffsets {
		w.checkInTheEnd(promise.Atomic, func(ctx context.Context) error { return w.checkPosition(ctx, w.transactions) })
	}
	pace := choose(w, "transaction-pace", 50*time.Millisecond, 400*time.Millisecond)
	for !w.isOver {
		failed := make(chan struct{})
		producer := w.clientHost.Start(func() {
			defer close(failed)
			client := w.transactionalClient()
			for !w.isOver && !w.Current().IsDead() {
				t := &transaction{id: len(w.transactions)}
				w.transactions = append(w.transactions, t)
				if err := w.runTransaction(client, t, pace, withOffsets); err != nil {
					w.tell("transaction %d has failed: %v", t.id, err)
					return
				}
				if w.hasOlderTransactions() {
					return // a late request could become part of the next transaction in this producer epoch
				}
				time.Sleep(w.UpTo(pace))
				for w.awaitsSlowCopy() {
					time.Sleep(pace)
				}
			}
		})
		select {
		case <-failed:
		case <-time.After(w.UpTo(30 * time.Second)):
		}
		producer.Kill()
		time.Sleep(w.UpTo(500 * time.Millisecond))
		for w.awaitsSlowCopy() {
			time.Sleep(pace)
		}
	}
}

func (w *world) hasOffsetsInTransactions() bool { return w.has("offsets-in-transactions", 60) }

// hasOlderTransactions reports whether the producer speaks the protocol from before KIP-890.
func (w *world) hasOlderTransactions() bool { return w.has("older-transactions", 45) }

func (w *world) transactionalClient() *kgo.Client {
	options := []kgo.Opt{kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(5 * time.Second)}
	if w.hasOlderTransactions() {
		options = append(options, olderVersions())
	}
	return w.client(options...)
}

func (w *world) runTransaction(client *kgo.Client, t *transaction, pace time.Duration, withOffsets bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), 6*time.Second)
	defer cancel()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var refused error
	var written []*partition
	for range 1 + w.Random.IntN(4) {
		wr := w.newWrite(w.busyPartition(), t)
		written = append(written, wr.partition)
		w.send(client, wr, func(err error) { refused = errors.Join(refused, err) })
		time.Sleep(w.UpTo(pace))
	}
	if err := client.Flush(ctx); err != nil || refused != nil {
		return errors.Join(err, refused)
	}
	if withOffsets {
		if err := w.commitPosition(ctx, client, t); err != nil {
			return err
		}
	}
	for _, p := range written {
		p.awaitsMarker = true
	}
	t.mayCommit = w.Chance(60)
	w.tell("transaction %d shall end; it shall be committed: %v", t.id, t.mayCommit)
	requireStored := w.expectRecordIn(transactionLog)
	if err := client.EndTransaction(ctx, kgo.TransactionEndTry(t.mayCommit)); err != nil {
		return err
	}
	if t.mayCommit && !w.Current().IsDead() {
		w.tell("the commit of transaction %d is confirmed", t.id)
		w.count("committed transactions")
		requireStored(promise.DecisionIsKept)
		w.decide(t, committed, "the answer to its producer")
	}
	return nil
}

func (w *world) commitPosition(ctx context.Context, client *kgo.Client, t *transaction) error {
	request := kmsg.NewPtrTxnOffsetCommitRequest()
	var err error
	if request.ProducerID, request.ProducerEpoch, err = client.ProducerID(ctx); err != nil {
		return err
	}
	if w.hasOlderTransactions() {
		add := kmsg.AddOffsetsToTxnRequest{
			TransactionalID: transactionalID, ProducerID: request.ProducerID, ProducerEpoch: request.ProducerEpoch, Group: positionGroup,
		}
		added, err := add.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(added.ErrorCode); err != nil {
			return err
		}
		w.count("offsets added to transactions")
	}
	request.TransactionalID = transactionalID
	request.Group = positionGroup
	request.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic:      w.topics[0].name,
		TopicID:    w.topics[0].id,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(t.id), LeaderEpoch: -1}},
	}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// checkPosition requires that the offset of positionGroup is the last transaction that has committed.
func (w *world) checkPosition(ctx context.Context, all []*transaction) error {
	position, err := w.committedOffset(kadm.RequireStable(ctx), positionGroup)
	if err != nil || w.hasLostInternalTopic() || w.topics[0].partitions[0].maySetGroupsBack {
		return err
	}
	if position >= 0 {
		w.decide(all[position], committed, "the offset that it has committed")
	}
	for _, t := range all[position+1:] {
		if t.outcome == committed {
			return fmt.Errorf("transaction %d is committed, but its offset is not: the group has %d", t.id, position)
		}
	}
	return nil
}

// hasLostInternalTopic reports whether a fault may have taken records from the log of any coordinator.
func (w *world) hasLostInternalTopic() bool {
	for _, p := range w.partitions {
		if strings.HasPrefix(p.Topic, "__") && p.mayHaveLost {
			return true
		}
	}
	return false
}
