package consumer

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// pollRecords bounds one poll. The client keeps the rest of a fetch for the next one.
const pollRecords = 500

// polled is the result of one poll. The client was opened with BlockRebalanceOnPoll, so
// no rebalance callback runs until pollForever has read taken and allows it. A record
// therefore always reaches the assignment it was fetched for.
type polled struct {
	fetches kgo.Fetches
	taken   chan seeks
}

// seeks are positions to which the client must move before the next poll.
type seeks map[string]map[int32]kgo.EpochOffset

// pollForever polls on behalf of the loop, which must not block. It polls even when every
// partition is paused, because the client reports its errors through polls. It keeps no
// state.
func (l *loop) pollForever() {
	for {
		ctx, cancel := context.WithCancel(context.Background())
		size := 0
		if !l.call(func() { size = l.beginPoll(cancel) }) {
			cancel()
			return
		}
		p := polled{l.cl.PollRecords(ctx, size), make(chan seeks, 1)}
		cancel()
		select {
		case l.polled <- p:
		case <-l.dead:
			l.cl.AllowRebalance()
			return
		}
		select {
		case s := <-p.taken:
			if len(s) > 0 {
				l.cl.SetOffsets(s)
			}
		case <-l.dead:
		}
		l.cl.AllowRebalance()
		if p.fetches.IsClientClosed() {
			return
		}
	}
}

// beginPoll stores how to interrupt the poll that is about to begin, and returns how many
// records it may return.
func (l *loop) beginPoll(cancel context.CancelFunc) (size int) {
	if l.pollStop = cancel; l.pollSkip {
		cancel()
		l.pollSkip = false
	}
	return l.pollSize()
}

// pollSize returns how many records the next poll may return: what is left of
// TotalRecords, but not more than one partition may hold. It is at least 1, because
// errors arrive through polls too. Paused partitions return no records anyway.
func (l *loop) pollSize() int {
	room := l.cfg.TotalRecords
	for _, p := range l.order {
		room -= p.a.Unfinished()
	}
	return max(1, min(room, l.cfg.PartitionRecords, l.pollMost))
}

// intake processes the result of a poll. Its records belong to the assignments that are
// in l.parts now; see polled.
func (l *loop) intake(p polled, now int64) {
	move := seeks{}
	l.total.lastPollMs = now
	l.polls++
	for _, fetch := range p.fetches {
		for _, topic := range fetch.Topics {
			l.noteID(topic.Topic, topic.TopicID)
		}
	}
	// Errors come first. The client reports a truncation at the end of a poll, behind the
	// records that it has fetched since from where the log was cut.
	p.fetches.EachError(func(topic string, partition int32, err error) {
		l.fetchError(l.parts[types.TopicPartition{Topic: topic, Partition: partition}], topic, partition, err, now)
	})
	p.fetches.EachPartition(func(ftp kgo.FetchTopicPartition) {
		pt := l.parts[types.TopicPartition{Topic: ftp.Topic, Partition: ftp.Partition}]
		if pt == nil {
			return
		}
		if len(ftp.Records) > 0 {
			pt.logStart, pt.logEnd, pt.stable = ftp.LogStartOffset, ftp.HighWatermark, ftp.LastStableOffset
		}
		if pt.held == nil && !pt.seek {
			l.deliverAll(pt, ftp.Records, now)
		}
	})
	for _, pt := range l.order {
		if pt.seek {
			topic := move[pt.tp.Topic]
			if topic == nil {
				topic = map[int32]kgo.EpochOffset{}
				move[pt.tp.Topic] = topic
			}
			topic[pt.tp.Partition] = kgo.EpochOffset{Epoch: -1, Offset: pt.a.Position()}
			pt.seek = false // the client has moved before the next poll
		}
	}
	l.pollStop = nil // interruptPoll now means the next poll
	p.taken <- move
}

func (l *loop) deliverAll(pt *part, records []*kgo.Record, now int64) {
	var bytes int64
	for _, r := range records {
		bytes += int64(len(r.Key) + len(r.Value))
	}
	room := l.cfg.PartitionRecords
	if l.total.held != "" {
		room = min(room, 4*l.pollMost)
	}
	if share := l.sizer.add(len(records), bytes, room); share > 0 {
		l.cl.UpdateFetchMaxBytes(l.cfg.FetchBytes, share)
	}
	for _, r := range records {
		if r.Attrs.IsControl() {
			pt.a.Advance(r.Offset + 1)
			pt.dirtyLine = true
			continue
		}
		w := newWork(r, pt)
		switch pt.a.Deliver(now, r.Offset, r.LeaderEpoch, w.rec.Key, w.sizeBytes, w) {
		case assignment.Accepted:
			l.total.Delivered++
		case assignment.Restored:
			l.total.Delivered++
			l.total.Restored++
		case assignment.Regressed:
			// The offsets start again below the position: the log was truncated and
			// written again. Begin a new assignment there, because results for the old
			// records must not count.
			l.partEvent(EventTruncated, pt, r.Offset, "records came again below the position", nil)
			l.rebuild(pt, r.Offset, -1, now)
			return
		case assignment.Refused:
			return // the partition is being revoked; the next owner reads the record
		}
		pt.dirtyLine = true
	}
}

// rebuild replaces the assignment of a partition by one that reads again from offset
// from, after its log was truncated there. Records below from keep their state: the
// finished ones stay finished, the unfinished ones are read again. A held partition stays
// held.
//
// It does nothing while the partition is being revoked. The revoke works on the
// assignment it began with, and a new one would go on committing.
//
// epoch is the leader epoch of the record before from, -1 if unknown. The next commit
// carries it, so that the next owner notices if the log is truncated again.
func (l *loop) rebuild(old *part, from int64, epoch int32, now int64) {
	if old.a.IntakeClosed() {
		return
	}
	was := old.a.Snapshot(now)
	keep := was.Done[:0]
	for _, r := range was.Done {
		if r.Last = min(r.Last, from-1); r.First <= r.Last {
			keep = append(keep, r)
		}
	}
	start := from
	if was.Effect < from {
		start, epoch = was.Effect, old.a.EffectEpoch()
	}
	p := l.newPart(old.tp, assignment.Options{Start: start, StartEpoch: epoch, Restored: keep, RestoredEpoch: was.DoneEpoch})
	p.commit, p.member, p.since, p.retentionMs = old.commit, old.member, old.since, old.retentionMs
	p.logStart, p.logEnd, p.stable, p.expired = old.logStart, old.logEnd, old.stable, old.expired
	p.passed = old.passed
	p.setTopicID(old.topicID)
	p.home = old.home
	p.assignedAt, p.stoppedMs, p.logLine = old.assignedAt, old.stoppedMs, old.logLine
	p.held, p.refused, p.seek = old.held, old.refused, true
	l.add(p)
	l.interruptPoll()
	if p.refused { // the start has changed, so ask OnAssigned again
		go l.startLater(p, begin{
			tp: p.tp, topicID: p.topicID, start: start, committed: p.commit.Committed, movedFrom: Absent, ignored: Absent,
			logStart: p.logStart, logEnd: p.logEnd, held: p.held, refused: true,
		})
	}
}

// interruptPoll makes the running poll return now, so that seeks are done and Drain can
// end. Between two polls it interrupts the next one: if everything is paused, that poll
// would otherwise wait for ever.
func (l *loop) interruptPoll() {
	if l.pollStop == nil {
		l.pollSkip = true
		return
	}
	l.pollStop()
}

// repeatErrorMs is how long the same error of a partition is not reported again. Every poll may bring it.
const repeatErrorMs = 30_000

// fetchError handles an error that a poll returned.
func (l *loop) fetchError(pt *part, topic string, partition int32, err error, now int64) {
	var lost *kgo.ErrDataLoss
	var session *kgo.ErrGroupSession
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, kgo.ErrClientClosed):
	case errors.As(err, &session):
		l.event(Event{Kind: EventGroupError, Offset: Absent, Err: err})
	case pt == nil:
		l.event(Event{Kind: EventFetchError, Topic: topic, Partition: partition, Offset: Absent, Err: err})
	case errors.As(err, &lost):
		// The client has found where the logs diverge and continues from there.
		l.partEvent(EventTruncated, pt, lost.ConsumedTo, "", err)
		if lost.ResetTo < pt.a.Position() {
			l.rebuild(pt, lost.ResetTo, lost.ResetToEpoch, now)
		}
	case errors.Is(err, kerr.OffsetOutOfRange):
		l.repair(pt)
	case errors.Is(err, pt.fetchErr) && now-pt.fetchErrMs < repeatErrorMs:
	default:
		pt.fetchErr = err
		pt.fetchErrMs = now
		l.partEvent(EventFetchError, pt, pt.a.Position(), "", err)
	}
}

// runningNow counts the running handlers of live assignments.
func (l *loop) runningNow() (n int) {
	for _, p := range l.order {
		n += p.a.Count(assignment.Running)
	}
	return n
}

func (l *loop) setLogCompletion(topic string, partition int32, on bool) {
	tp := types.TopicPartition{Topic: topic, Partition: partition}
	l.logLines[tp] = on
	if p := l.parts[tp]; p != nil {
		p.logLine, p.dirtyLine = on, true
	}
}

// live returns the current assignments among the partitions of a callback.
func (l *loop) live(m map[string][]int32) (out []*part) {
	for topic, partitions := range m {
		for _, partition := range partitions {
			if p := l.parts[types.TopicPartition{Topic: topic, Partition: partition}]; p != nil {
				out = append(out, p)
			}
		}
	}
	slices.SortFunc(out, func(a, b *part) int { return int(a.tp.Partition) - int(b.tp.Partition) })
	return out
}
