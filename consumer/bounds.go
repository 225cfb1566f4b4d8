package consumer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/consumer/internal/retry"
	"github.com/tidemark-io/tidemark/consumer/internal/startpos"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// listTimeout bounds a listing of log bounds.
const listTimeout = 15 * time.Second

// at returns a listed offset, or Absent if it could not be read.
func at(m kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, ok := m.Lookup(topic, partition); ok && o.Err == nil && o.Offset >= 0 {
		return o.Offset
	}
	return Absent
}

func (l *loop) topics() (out []string) {
	for _, p := range l.order {
		if n := len(out); n == 0 || out[n-1] != p.tp.Topic {
			out = append(out, p.tp.Topic)
		}
	}
	return out
}

// refreshBounds reads the log bounds every BeaconInterval. Without it, a partition that
// is paused or idle would not notice that retention has reached its records.
func (l *loop) refreshBounds(now int64) {
	if l.listing || len(l.order) == 0 || now-l.listedMs < l.cfg.BeaconInterval.Milliseconds() {
		return
	}
	l.listing, l.listedMs = true, now
	topics := l.topics()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
		defer cancel()
		b, _ := logbounds.Read(ctx, l.c.prod, topics...) // bounds that fail keep their values
		l.call(func() {
			l.listing = false
			for _, p := range l.order {
				if id := b.Topics[p.tp.Topic].ID; !id.IsZero() && !p.topicID.IsZero() && id != p.topicID {
					continue // these are the bounds of another topic
				}
				l.applyBounds(p, b)
				if !p.a.IntakeClosed() {
					l.keepCopies(p, nowMs())
				}
				l.keepSpares(p)
			}
		})
	}()
}

func (l *loop) applyBounds(p *part, b *logbounds.Bounds) {
	set := func(v *int64, o int64) {
		if o != Absent {
			*v = o
		}
	}
	set(&p.logStart, at(b.LogStart, p.tp.Topic, p.tp.Partition))
	set(&p.logEnd, at(b.HighWatermark, p.tp.Topic, p.tp.Partition))
	set(&p.stable, at(b.LastStable, p.tp.Topic, p.tp.Partition))
	it := p.a.Oldest()
	gone := it != nil && it.Offset < p.logStart
	if gone && !p.sourceGone {
		l.partEvent(EventSourceGone, p, it.Offset, fmt.Sprintf("the log now starts at %d: after a restart this record could not be read again", p.logStart), nil)
	}
	p.sourceGone = gone
}

// repair reads the log bounds after a fetch was refused as out of range, until it has
// them.
func (l *loop) repair(p *part) {
	if p.repairing || p.held != nil {
		return
	}
	p.repairing = true
	go func() {
		for {
			ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
			b, _ := logbounds.Read(ctx, l.c.prod, p.tp.Topic)
			cancel()
			start, end := at(b.LogStart, p.tp.Topic, p.tp.Partition), at(b.HighWatermark, p.tp.Topic, p.tp.Partition)
			again := start == Absent || end == Absent
			if !l.call(func() {
				if again = again && !p.a.IntakeClosed(); !again {
					p.repairing = false
					l.repaired(p, start, end, nowMs())
				}
			}) || !again {
				return
			}
			select {
			case <-time.After(time.Second):
			case <-l.dead:
				return
			}
		}
	}()
}

// repaired moves a partition whose position is outside its log. The rules are those for a
// new assignment. A partition that is being revoked stays as it is: its next owner
// decides where to continue.
func (l *loop) repaired(p *part, start, end, now int64) {
	if p.a.IntakeClosed() {
		return
	}
	p.logStart, p.logEnd = start, end
	position := p.a.Position()
	d := startpos.Decide(startpos.Input{Committed: position, LogStart: start, LogEnd: end, Policy: startpos.Policy(l.cfg.Start)})
	switch {
	case d.Held != "":
		p.held = &StartError{Topic: p.tp.Topic, Partition: p.tp.Partition, Offset: position, LogStart: start, LogEnd: end, Reason: d.Held}
		l.partEvent(EventHeld, p, position, "", p.held)
	case d.Truncated:
		l.partEvent(EventTruncated, p, position, fmt.Sprintf("the position is past the log end %d; going on at %d", end, d.Offset), nil)
		l.rebuild(p, d.Offset, -1, now)
	default:
		// Keep the delivered records: below the log start these are the last copies.
		if d.Expired > 0 {
			p.expire(d.Expired)
			l.partEvent(EventExpired, p, position, fmt.Sprintf("retention removed %d offsets unread; going on at %d", d.Expired, d.Offset), nil)
		}
		p.a.Advance(d.Offset)
		p.seek = true
		l.interruptPoll()
	}
}

// startLater tries to start a partition that is held for a reason that may pass: its log
// bounds could not be read, or OnAssigned refused it. It repeats that until the partition
// starts or is taken away.
func (l *loop) startLater(p *part, bg begin) {
	for tries := 1; bg.unknown || bg.refused; tries++ {
		if wait.Sleep(p.ctx, ms(retry.DelayMs(tries, l.cfg.RetryBackoff.Milliseconds(), l.cfg.RetryBackoffMax.Milliseconds(), 1))) != nil {
			return
		}
		if bg.unknown {
			ctx, cancel := context.WithTimeout(p.ctx, listTimeout)
			if b, err := logbounds.Read(ctx, l.c.prod, p.tp.Topic); err == nil {
				bg.locate(b, l.cfg.Start)
			}
			cancel()
		}
		l.ask(p.ctx, &bg)
		l.call(func() { l.triedToStart(p, bg) })
	}
}

// triedToStart applies one attempt of startLater. The position is set in the same turn of
// the loop that ends the hold. Otherwise a commit in between would carry an offset that
// nobody has decided on.
func (l *loop) triedToStart(p *part, bg begin) {
	if p.a.IntakeClosed() {
		return
	}
	p.held, p.refused = bg.held, bg.refused
	if bg.unknown || bg.refused {
		return
	}
	p.logStart, p.logEnd = bg.logStart, bg.logEnd
	if bg.held == nil {
		p.expire(bg.lost())
		p.start = bg.start
		p.a.Advance(bg.start) // nothing was delivered yet
		p.seek = true
		l.interruptPoll()
	}
	l.beginEvents(p, bg)
}

// Line returns the state of every assigned partition, sorted by topic and partition.
func (c *Consumer) Line(ctx context.Context) ([]Line, error) {
	// The state of the loop is read first and the log ends after it, so that no position is
	// above its log end.
	var out []Line
	if err := c.onLoop(ctx, func(l *loop) { out = l.lines(nowMs()) }); err != nil {
		return nil, err
	}
	var topics []string
	for _, ln := range out {
		if !slices.Contains(topics, ln.Topic) {
			topics = append(topics, ln.Topic)
		}
	}
	if len(topics) == 0 {
		return out, nil
	}
	b, err := logbounds.Read(ctx, c.prod, topics...)
	if err != nil {
		return out, err
	}
	for i := range out {
		ln := &out[i]
		ln.LogStart, ln.LogEnd, ln.LastStable = at(b.LogStart, ln.Topic, ln.Partition), at(b.HighWatermark, ln.Topic, ln.Partition), at(b.LastStable, ln.Topic, ln.Partition)
	}
	return out, b.Err()
}
