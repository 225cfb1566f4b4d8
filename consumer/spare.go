package consumer

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	format "github.com/tidemark-io/tidemark/consumer/quarantine"
)

// spare is a copy in the quarantine topic of an unfinished record that is no longer in its log.
//
// Nothing need be wrong with such a record, so it keeps its place in the queue and is handled in
// its turn. The copy is for the case that this consumer ends before that, or loses the
// partition. It is marked as handled once the record is closed.
type spare struct {
	mark *kgo.Record // nil until the copy is acknowledged
}

// spareReason returns the reason that a spare copy carries.
func (l *loop) spareReason(p *part, it *assignment.Item) string {
	switch {
	case p.logDeleted():
		return "its topic was deleted before it was done"
	case l.outage.on:
		return "retention removed the source during a pause: " + l.outage.reason
	}
	return "retention removed the source before it was done: " + cmp.Or(it.LastError, "it waited for its turn")
}

// keepSpares copies the unfinished records that the log has lost and that have no copy yet. That takes no
// budget, because no record leaves its queue by it.
func (l *loop) keepSpares(p *part) {
	if !p.sourceGone && !p.logDeleted() || l.cfg.QuarantineTopic == "" {
		return
	}
	var gone []*assignment.Item
	p.a.Each(func(it *assignment.Item) {
		if (p.logDeleted() || it.Offset < p.logStart) && it.Stage != assignment.Quarantining && it.Payload.(*work).spare == nil {
			gone = append(gone, it)
		}
	})
	slices.SortFunc(gone, func(a, b *assignment.Item) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, it := range gone {
		it.Payload.(*work).spare = &spare{}
		p.sparing++
		l.appendCopy(p, it, l.spareReason(p, it), func(sent *kgo.Record, _ bool, err error) { l.spared(p, it, sent, err) })
	}
}

// spared takes the result of the append. After a failure, the next keepSpares tries again.
func (l *loop) spared(p *part, it *assignment.Item, sent *kgo.Record, err error) {
	p.sparing--
	w := it.Payload.(*work)
	if err != nil {
		if w.spare = nil; !w.held {
			w.held = true
			l.partEvent(EventQuarantineHeld, p, it.Offset, "the copy of a record that retention has removed failed", err)
		}
		return
	}
	w.spare.mark = format.Mark(sent.Topic, sent.Partition, sent.Offset)
	if it.Stage == assignment.Closed {
		l.dropSpare(w)
	}
}

// dropSpare notes that the spare copy of a closed record, if it has one, is not needed any more.
func (l *loop) dropSpare(w *work) {
	if w.spare != nil && w.spare.mark != nil {
		l.marks = append(l.marks, w.spare.mark)
	}
}

// stepMarks writes the marks of spare copies. One that fails is given up: its copy then stays listed,
// and a redrive repeats the record, which is allowed.
func (l *loop) stepMarks() {
	if l.marking || len(l.marks) == 0 {
		return
	}
	marks := l.marks
	l.marks, l.marking = nil, true
	go func() {
		err := l.c.appendMarks(marks)
		l.call(func() {
			if l.marking = false; err != nil {
				l.event(Event{Kind: EventQuarantineHeld, Offset: Absent, Detail: "copies of finished records were not marked as handled", Err: err})
			}
		})
	}()
}

// appendMarks has a client of its own, because a mark belongs in the partition of its copy.
func (c *Consumer) appendMarks(marks []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(context.Background(), c.cfg.SendTimeout)
	defer cancel()
	cl, err := kgo.NewClient(append(c.cfg.dial(), kgo.AlwaysRetryEOF(), kgo.AllowIdempotentProduceCancellation(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return cl.ProduceSync(ctx, marks...).FirstErr()
}
