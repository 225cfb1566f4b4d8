package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// The value of a record says what becomes of it.
const (
	jobAborted   = "aborted"
	jobEasy      = "easy"
	jobFailsOnce = "fails once"
	jobPoison    = "always fails"
	jobInvalid   = "is rejected"
)

var jobs = []string{jobEasy, jobPoison, jobEasy, jobFailsOnce, jobEasy, jobEasy, jobInvalid, jobEasy, jobFailsOnce, jobEasy, jobEasy}

// produce runs transactions until one is committed after last was closed. After a failure it starts anew, which
// ends the transaction that was open.
func (q *queue) produce(ctx context.Context, last <-chan struct{}) {
	for n, done := 0, false; !done && ctx.Err() == nil; {
		cl := q.client(kgo.TransactionalID(q.name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(5*time.Millisecond), kgo.UnknownTopicRetries(-1))
		closed := context.AfterFunc(ctx, cl.Close)
		for err := error(nil); err == nil && !done; time.Sleep(50 * time.Millisecond) {
			n++
			commit := n%4 != 0
			err = q.transact(ctx, cl, n, commit)
			select {
			case <-last:
				done = commit && err == nil
			default:
			}
		}
		if closed() {
			cl.Close()
		}
	}
}

// transact writes three records to each partition. The next transaction replaces the one in the middle.
func (q *queue) transact(ctx context.Context, cl *kgo.Client, n int, commit bool) error {
	const replaced = "replaced"
	var records []*kgo.Record
	for i := range 3 * queuePartitions {
		r := &kgo.Record{Topic: q.name, Partition: int32(i / 3), Key: fmt.Append(nil, n, i), Value: []byte(jobs[(n+i)%len(jobs)])}
		if i%3 == 1 {
			r.Key = []byte(replaced)
		}
		if !commit {
			r.Value = []byte(jobAborted)
		}
		records = append(records, r)
	}
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	if err := cl.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil || !commit {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range records {
		q.committed[place{r.Partition, r.Offset}] = string(r.Key) == replaced
	}
	return nil
}

// leadership is a broker, and the leader epoch that it had when a session began.
type leadership struct{ broker, epoch int32 }

// holding is a record that a worker has got and not yet begun to acknowledge.
type holding struct {
	broker int32
	other  string // has got it from the same broker meanwhile
}

// confirmation is an accept that a leader has confirmed, after so many others.
type confirmation struct {
	leadership
	after int
}

// queueWorker sends its requests itself, because a client library fetches ahead. Then nobody could tell whether
// a record was delivered before its accept was confirmed.
type queueWorker struct {
	*queue
	cl        *kgo.Client
	member    string
	partition int32

	at      leadership
	session int32 // the epoch of the next request
}

// run tries the brokers in turn, and stays with one that leads until something fails.
func (w *queueWorker) run(ctx context.Context) {
	defer w.cl.Close()
	for i := 0; ctx.Err() == nil; i++ {
		id := w.nodes[i%len(w.nodes)].id
		broker := w.cl.Broker(int(id))
		w.resting.RLock()
		_, epoch, err := w.ask(ctx, broker, w.partition)
		w.at, w.session = leadership{id, epoch}, 0
		for err == nil {
			err = w.turn(ctx, broker)
			if w.resting.RUnlock(); !w.resting.TryRLock() { // the epoch may be old after a rest
				w.resting.RLock()
				break
			}
		}
		w.resting.RUnlock()
		time.Sleep(30 * time.Millisecond)
	}
}

func shareFetch(group, member string, epoch int32, topic types.UUID, partition int32) *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &group, MemberID: &member, ShareSessionEpoch: epoch, MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 20,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: partition}}}},
	}
}

type shareAnswer = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func shareAcknowledge(group, member string, epoch int32, topic types.UUID, partition int32, answers ...shareAnswer) *kmsg.ShareAcknowledgeRequest {
	return &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: &group, MemberID: &member, ShareSessionEpoch: epoch, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{Partition: partition, AcknowledgementBatches: answers}},
	}}}
}

// turn fetches and acknowledges once.
func (w *queueWorker) turn(ctx context.Context, broker *kgo.Broker) error {
	w.mu.Lock()
	before, began := len(w.confirmed), time.Now()
	w.mu.Unlock()
	got, err := shareFetch(w.name, w.member, w.session, w.id, w.partition).RequestWith(ctx, broker)
	if w.session++; err != nil {
		return err
	}
	if len(got.Topics) == 0 || len(got.Topics[0].Partitions[0].AcquiredRecords) == 0 {
		for _, t := range got.Topics {
			err = kerr.ErrorForCode(t.Partitions[0].ErrorCode)
		}
		return errors.Join(err, kerr.ErrorForCode(got.ErrorCode))
	}
	mine := &holding{broker: w.at.broker}
	answers := w.take(&got.Topics[0].Partitions[0], mine, before)
	time.Sleep(10 * time.Millisecond) // the work, during which the other worker fetches
	other, inTime := w.drop(answers, mine), time.Since(began) < queueLock
	resp, err := shareAcknowledge(w.name, w.member, w.session, w.id, w.partition, answers...).RequestWith(ctx, broker)
	if w.session++; err != nil || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return errors.Join(err, errors.New("the acknowledgement is not confirmed"))
	}
	w.confirm(answers)
	if other != "" && inTime {
		if _, epoch, err := w.ask(ctx, broker, w.partition); err == nil && epoch == w.at.epoch {
			w.violation("%s and %s have both held one of %+v in %+v", w.member, other, answers, w.at)
		}
	}
	return nil
}

// take checks a delivery that was asked for after so many confirmations, and returns the answers to it. Only a
// leader that was replaced without knowing it may deliver what is confirmed.
func (w *queueWorker) take(p *kmsg.ShareFetchResponseTopicPartition, mine *holding, confirmations int) (answers []shareAnswer) {
	values := map[int64]string{}
	for b := range record.Batches(p.Records) {
		for r := range b.Records(1 << 20) {
			values[r.Offset] = string(r.Value)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range p.AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			at := place{w.partition, offset}
			if c, ok := w.confirmed[at]; ok && c.after < confirmations && (c.broker == w.at.broker || c.epoch <= w.at.epoch) {
				w.violation("%+v of %s is delivered by %+v after its accept was confirmed by %+v", at, w.name, w.at, c.leadership)
			}
			if h := w.held[at]; h != nil && h.broker == mine.broker {
				h.other = w.member
			}
			answer := w.decide(at, values[offset], a.DeliveryCount)
			w.held[at], w.accepted[at] = mine, w.accepted[at] || answer == sharepartition.Accept
			answers = append(answers, shareAnswer{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{answer}})
		}
	}
	return answers
}

func (w *queueWorker) decide(at place, job string, deliveries int16) int8 {
	switch {
	case job == "":
		return sharepartition.Gap
	case job == jobInvalid:
		return sharepartition.Reject
	case job == jobPoison || job == jobFailsOnce && deliveries == 1:
		return sharepartition.Release
	case job != jobEasy && job != jobFailsOnce:
		w.violation("%+v of %s is delivered, which is %q", at, w.name, job)
	}
	return sharepartition.Accept
}

// drop ends a holding, and returns who else has got one of its records.
func (w *queueWorker) drop(answers []shareAnswer, mine *holding) (other string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range answers {
		if at := (place{w.partition, a.FirstOffset}); w.held[at] == mine {
			delete(w.held, at)
		}
	}
	return mine.other
}

func (w *queueWorker) confirm(answers []shareAnswer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range answers {
		at := place{w.partition, a.FirstOffset}
		if _, known := w.confirmed[at]; !known && a.AcknowledgeTypes[0] == sharepartition.Accept {
			w.confirmed[at] = confirmation{w.at, len(w.confirmed)}
		}
	}
}
