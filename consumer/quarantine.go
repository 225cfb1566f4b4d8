package consumer

import (
	"container/heap"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	"github.com/tidemark-io/tidemark/consumer/internal/retry"
	format "github.com/tidemark-io/tidemark/consumer/quarantine"
)

// quarantine appends a record to the quarantine topic if there is one. Otherwise its
// handler is called again later. A record that only failed also needs budget: a database
// that refuses everything must not move the whole topic into quarantine. chosen says that
// the handler returned Quarantine, which needs no budget.
func (l *loop) quarantine(p *part, it *assignment.Item, chosen bool, reason string, now int64) {
	if l.cfg.QuarantineTopic == "" || !chosen && (l.outage.on || !l.budget.Take(now)) {
		why := "the budget is spent"
		if l.cfg.QuarantineTopic == "" {
			why = "there is no quarantine topic"
		} else if l.outage.on {
			why = "the consumer has paused"
		}
		l.total.QuarantineHeld++
		if w := it.Payload.(*work); !w.held { // report it once per record, not for every attempt
			w.held = true
			l.partEvent(EventQuarantineHeld, p, it.Offset, why+": "+reason, nil)
		}
		p.a.Wait(it, now, "quarantine held, "+why+": "+reason)
		heap.Push(&l.retries, retryItem{now + l.backoffMs(it.Attempts), p, it})
		return
	}
	it.Payload.(*work).quarantine = reason
	l.appendQuarantine(p, it, now)
}

// sourceGone starts the reason of a record that is quarantined because retention deletes
// it from its own topic.
const sourceGone = "retention removes the source before the next attempt: "

// giveUp quarantines a record although its handler has not asked for it. It returns false
// if there is no topic or no budget for it, and during an outage.
func (l *loop) giveUp(p *part, it *assignment.Item, reason string, now int64) bool {
	w := it.Payload.(*work)
	if w.quarantine != "" || l.outage.on || l.cfg.QuarantineTopic == "" || !l.budget.Take(now) {
		return false
	}
	l.retries.take(it)
	w.quarantine = reason
	l.appendQuarantine(p, it, now)
	return true
}

// keepCopies quarantines records that wait for a retry and that retention has deleted
// from the log. After a restart nobody could read them again. A record with a spare copy is
// safe already, and may only be waiting for its turn.
func (l *loop) keepCopies(p *part, now int64) {
	p.a.Each(func(it *assignment.Item) {
		if it.Stage == assignment.RetryWait && it.Offset < p.logStart && it.Payload.(*work).spare == nil {
			l.giveUp(p, it, sourceGone+it.LastError, now)
		}
	})
}

func (l *loop) backoffMs(attempts int) int64 {
	return retry.DelayMs(attempts, l.cfg.RetryBackoff.Milliseconds(), l.cfg.RetryBackoffMax.Milliseconds(), l.random.Float64())
}

// appendQuarantine appends a copy of the record to the quarantine topic. The record is
// closed only when the broker has acknowledged the copy. Until then the commit stays
// below it.
func (l *loop) appendQuarantine(p *part, it *assignment.Item, now int64) {
	p.a.Quarantine(it, now)
	l.appendCopy(p, it, it.Payload.(*work).quarantine, func(_ *kgo.Record, whole bool, err error) { l.quarantined(p, it, whole, err, nowMs()) })
}

// appendCopy writes a record to the quarantine topic, and calls done on the loop with the result.
func (l *loop) appendCopy(p *part, it *assignment.Item, reason string, done func(sent *kgo.Record, whole bool, err error)) {
	w := it.Payload.(*work)
	rec := &kgo.Record{
		Topic: l.cfg.QuarantineTopic, Key: w.rec.Key, Value: w.rec.Value,
		Headers: format.Append(w.rec.Headers, format.Origin{
			Topic: p.tp.Topic, Partition: p.tp.Partition, Offset: it.Offset, LeaderEpoch: w.rec.LeaderEpoch,
			TimestampMs: w.rec.Timestamp.UnixMilli(), Group: l.cfg.Group, Attempts: it.Attempts,
			Reason: reason, QuarantinedMs: wallMs(), TopicID: p.topicIDText,
		}),
	}
	// Use TryProduce, because Produce waits while the client's buffer is full. The loop
	// must not wait: it has to process the answers that make room.
	l.c.prod.TryProduce(context.Background(), rec, func(sent *kgo.Record, err error) {
		go func() {
			whole := true
			if errors.Is(err, kerr.MessageTooLarge) {
				sent, whole, err = l.c.appendLarge(p.ctx, *sent)
			}
			l.c.forgetOld(rec.Topic, err)
			l.call(func() { done(sent, whole, err) })
		}()
	})
}

// largestBatch is the largest request that franz-go writes by default.
const largestBatch = 100 << 20

// appendLarge appends a record that the client refused as too large. The client compares
// the size before compression with its limit, but the producer had probably compressed
// the record. So a client with a higher limit sends it alone and compressed. If the
// broker refuses even that, only the headers are appended and whole is false. Otherwise
// the record would hold up its partition for ever.
func (c *Consumer) appendLarge(ctx context.Context, rec kgo.Record) (sent *kgo.Record, whole bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.SendTimeout)
	defer cancel()
	select { // one at a time: every record of a refused batch may come here
	case c.large <- struct{}{}:
		defer func() { <-c.large }()
	case <-ctx.Done():
		return nil, true, ctx.Err()
	}
	cl, err := kgo.NewClient(append(c.cfg.dial(), kgo.AlwaysRetryEOF(), kgo.AllowIdempotentProduceCancellation(),
		kgo.ProducerBatchMaxBytes(largestBatch), kgo.BrokerMaxWriteBytes(largestBatch),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()))...)
	if err != nil {
		return nil, true, err
	}
	defer cl.Close()
	sent, err = cl.ProduceSync(ctx, &kgo.Record{Topic: rec.Topic, Key: rec.Key, Value: rec.Value, Headers: rec.Headers}).First()
	if !errors.Is(err, kerr.MessageTooLarge) {
		return sent, true, err
	}
	sent, err = cl.ProduceSync(ctx, &kgo.Record{Topic: rec.Topic, Headers: format.WithoutRecord(rec)}).First()
	return sent, false, err
}

func (l *loop) quarantined(p *part, it *assignment.Item, whole bool, err error, now int64) {
	if p.dropped || !p.a.Owns(it) {
		// The next owner reads the record again and may quarantine it a second time. The
		// origin headers show that both copies are the same record.
		l.total.Stale++
		return
	}
	p.dirtyLine = true
	w := it.Payload.(*work)
	if err != nil {
		w.appends++
		l.partEvent(EventQuarantineHeld, p, it.Offset, "the quarantine append failed", err)
		p.a.Wait(it, now, fmt.Sprintf("quarantine append: %v", err))
		heap.Push(&l.retries, retryItem{now + l.backoffMs(w.appends), p, it})
		return
	}
	if !whole {
		w.quarantine += fmt.Sprintf("; only its headers are kept, since it is larger than max.message.bytes of %s", l.cfg.QuarantineTopic)
	}
	p.a.Close(it, now)
	l.dropSpare(w)
	l.total.Quarantined++
	p.passed.setAside = p.passed.setAside.Add(1, wallMs())
	l.partEvent(EventQuarantined, p, it.Offset, w.quarantine, nil)
}

// inspectMs is how often running handlers are checked.
const inspectMs = 200

// inspect looks for records that hold up their partition, and for handlers that run too
// long or never return.
func (l *loop) inspect(now int64) {
	if now-l.checkedMs < inspectMs {
		return
	}
	l.checkedMs = now
	for _, p := range l.order {
		if p.held != nil || p.a.IntakeClosed() {
			continue
		}
		if l.cfg.PoisonHead && p.a.PoisonHead(l.cfg.PartitionWindow) {
			l.poison(p, now)
		}
		if l.cfg.ProcessingDeadline > 0 {
			l.overtime(p, now)
		}
	}
}

// poison quarantines the first unfinished record of a partition that it holds up. If its
// handler is running, the handler is cancelled first; finish then quarantines the record.
func (l *loop) poison(p *part, now int64) {
	it := p.a.Oldest()
	w := it.Payload.(*work)
	switch it.Stage {
	case assignment.Running:
		if !w.poison {
			w.poison = true
			l.partEvent(EventPoison, p, it.Offset, "the window is full and nearly all of it is completed", nil)
			w.cancel(ErrPoisonHead)
		}
	case assignment.RetryWait: // without an attempt, it only waits after a pause
		if it.Attempts > 0 && l.giveUp(p, it, "held up its partition: "+it.LastError, now) {
			l.partEvent(EventPoison, p, it.Offset, "the window is full and nearly all of it is completed", nil)
		}
	}
}

func (l *loop) overtime(p *part, now int64) {
	deadline := l.cfg.ProcessingDeadline.Milliseconds()
	p.a.Each(func(it *assignment.Item) {
		if it.Stage != assignment.Running || now-it.StageSince <= deadline {
			return
		}
		w := it.Payload.(*work)
		if !w.overtime {
			w.overtime = true
			l.total.DeadlinePassed++
			l.partEvent(EventDeadline, p, it.Offset, "the handler runs beyond the processing deadline; its context has ended", nil)
		}
		if stuck := l.cfg.StuckAfter; stuck > 0 && now-it.StageSince > deadline+stuck.Milliseconds() {
			l.partEvent(EventStuck, p, it.Offset, "the handler ignores the end of its context: leaving the group", nil)
			l.c.fail(fmt.Errorf("%w: %s offset %d, %v after its deadline", ErrStuck, p.tp, it.Offset, stuck))
		}
	})
}

// take removes one record from the waiting ones.
func (h *retryHeap) take(it *assignment.Item) {
	for i, r := range *h {
		if r.it == it {
			heap.Remove(h, i)
			return
		}
	}
}
