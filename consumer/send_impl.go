package consumer

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ledger counts the results of Send. It also counts produce requests, which tells whether
// a refused record can still be in a log.
type ledger struct {
	sink                    func(SendResult)
	acked, rejected, unsure atomic.Int64
	written                 atomic.Int64 // requests that were at least partly written to a socket
	lost                    atomic.Int64 // those of them that got no answer
	// patient is true when the client gives up a record only after each of its requests
	// was answered. That is franz-go's default; Config.Options can change it.
	patient bool
}

// OnBrokerWrite implements a hook of franz-go. It counts written produce requests.
func (g *ledger) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, err error) {
	if key == int16(kmsg.Produce) && (err == nil || n > 0) {
		g.written.Add(1)
	}
}

// OnBrokerE2E implements a hook of franz-go, which is called when a request was answered
// or has failed. It counts produce requests without an answer.
func (g *ledger) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, r kgo.BrokerE2E) {
	if key == int16(kmsg.Produce) && r.BytesWritten > 0 && r.Err() != nil {
		g.lost.Add(1)
	}
}

// traces tells whether any produce request was written, or lost its answer, since a
// record was handed to the client. The record may have been in any of them.
type traces struct{ written, lost bool }

// since compares the counts with those of an earlier moment.
func (g *ledger) since(written, lost int64) traces {
	return traces{g.written.Load() > written, g.lost.Load() > lost}
}

func (g *ledger) counts() SendCounts {
	return SendCounts{Acked: g.acked.Load(), Rejected: g.rejected.Load(), Unknown: g.unsure.Load()}
}

// errNoWord is the error of Send when SendTimeout has passed.
var errNoWord = errors.New("no last word of the brokers within SendTimeout")

// cancelGrace is how long Send waits after its context ended. Within that time the client
// usually reports that the record was never sent.
const cancelGrace = time.Second

// Send appends a record and waits for the result, which is also passed to Config.Ledger.
// The record carries id in the header HeaderEventID.
func (c *Consumer) Send(ctx context.Context, id string, r *kgo.Record) SendResult {
	rec := *r
	rec.Headers = append(append([]kgo.RecordHeader{}, r.Headers...), kgo.RecordHeader{Key: HeaderEventID, Value: []byte(id)})
	ctx, cancel := context.WithTimeoutCause(ctx, c.cfg.SendTimeout, errNoWord)
	defer cancel()
	written, lost := c.sends.written.Load(), c.sends.lost.Load()
	last := func(err error) SendResult { return c.sent(id, &rec, c.sends.since(written, lost), err) }
	done := make(chan error, 1)
	c.prod.Produce(ctx, &rec, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err := <-done:
		return last(err)
	case <-ctx.Done():
	}
	grace := time.NewTimer(cancelGrace)
	defer grace.Stop()
	select {
	case err := <-done:
		return last(err)
	case <-grace.C:
	}
	// The record is in a request that has no answer yet, or the leader has the record and
	// other replicas do not. The client keeps retrying, because it must not skip a
	// sequence number. Report unknown now, and add a second entry for the id when the
	// client is done.
	res := SendResult{ID: id, Topic: r.Topic, Partition: -1, Epoch: -1, Offset: Absent, Outcome: SendUnknown, Append: AppendUnknown, Err: context.Cause(ctx), At: time.Now()}
	c.sends.book(res)
	go func() { last(<-done) }()
	return res
}

// forgetOld drops what the client knows of a topic that was deleted and created again.
// Otherwise it would use the old topic's id for ever, and every record would be refused.
func (c *Consumer) forgetOld(topic string, err error) {
	if errors.Is(err, kerr.UnknownTopicID) {
		c.prod.PurgeTopicsFromProducing(topic)
	}
}

// sent records the final result of the client.
func (c *Consumer) sent(id string, rec *kgo.Record, t traces, err error) SendResult {
	c.forgetOld(rec.Topic, err)
	res := SendResult{ID: id, Topic: rec.Topic, Partition: -1, Epoch: -1, Offset: Absent, Err: err, At: time.Now()}
	res.Outcome, res.Append = c.sends.classify(err, t)
	if res.Outcome == SendAcked {
		res.Partition, res.Offset = rec.Partition, rec.Offset
		if _, epoch, err := c.prod.PartitionLeader(rec.Topic, rec.Partition); err == nil {
			res.Epoch = epoch
		}
		if acks, ok := c.prod.OptValue(kgo.RequiredAcks).(kgo.Acks); ok && acks != kgo.AllISRAcks() {
			res.Append = AppendLeader
		}
	}
	c.sends.book(res)
	return res
}

func (g *ledger) book(res SendResult) {
	switch res.Outcome {
	case SendAcked:
		g.acked.Add(1)
	case SendRejected:
		g.rejected.Add(1)
	default:
		g.unsure.Add(1)
	}
	if g.sink != nil {
		g.sink(res)
	}
}

// classify derives from the client's final error whether the record can be in the log.
func (g *ledger) classify(err error, t traces) (SendOutcome, AppendState) {
	var ke *kerr.Error
	switch {
	case err == nil:
		return SendAcked, AppendCommitted
	case !t.written:
		return SendRejected, AppendNo
	case t.lost:
		// A later try was refused, but an earlier one got no answer and may have appended
		// it.
		return SendUnknown, AppendUnknown
	case errors.Is(err, kerr.RequestTimedOut), errors.Is(err, kerr.NetworkException), errors.Is(err, kerr.UnknownServerError), errors.Is(err, kerr.NotEnoughReplicasAfterAppend):
		// The broker may return these errors after it appended the record.
		return SendUnknown, AppendUnknown
	case errors.As(err, &ke):
		return SendRejected, AppendNo
	case g.patient && (errors.Is(err, kgo.ErrRecordTimeout) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)):
		return SendRejected, AppendNo // refused every time, as with NOT_ENOUGH_REPLICAS
	}
	return SendUnknown, AppendUnknown
}
