package sharefetch

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// maxReads bounds the reads of the log for one partition of a fetch. Records to deliver again may lie far apart.
const maxReads = 16

// next returns the offset from which r may get records, or false if it would get none now.
func (q *queue) next(r *request) (from int64, ok bool, err error) {
	logStart, end, err := q.led.Bounds(r.settings.readCommitted)
	if err != nil {
		q.kill(err)
		return 0, false, err
	}
	if err := q.led.Confirm(); err != nil { // a successor may have delivered these records, and seen them accepted
		return 0, false, err
	}
	q.update(func(now sharepartition.Now) {
		if q.current(r.session, now) {
			q.core.Config = r.settings.forTopic(q.topic)
			q.core.LogStartMoved(now, logStart)
			from, ok = q.core.Wanted(now)
		}
	})
	return from, ok && from < end, nil
}

// available returns about how many bytes deliver would add, up to limit.
func (q *queue) available(r *request, limit int) int {
	from, ok, _ := q.next(r)
	if !ok {
		return 0
	}
	sizeBytes, err := q.led.Available(from, limit)
	if err != nil {
		return limit // deliver tells the client
	}
	return sizeBytes
}

// deliver acquires records for r, within what is left of its limits. The caller holds r.mu.
func (q *queue) deliver(r *request, to *Answer) error {
	q.reading.Lock()
	defer q.reading.Unlock()
	sent := int64(-1) // the last offset of the batches in the answer
	for range maxReads {
		if r.full() {
			return nil
		}
		from, ok, err := q.next(r)
		if !ok || from <= sent {
			return err
		}
		d, last, err := q.deliverFrom(r, to, from)
		if kerrors.CodeOf(err) == kerrors.OffsetOutOfRange { // retention has passed it meanwhile
			continue
		}
		if err != nil || d.Alone || last < 0 {
			return err
		}
		if d.Count > 0 {
			sent = last
		}
	}
	return nil
}

// deliverFrom makes one read. last is the last offset of what it has sent, or else of what it has seen, or -1.
func (q *queue) deliverFrom(r *request, to *Answer, from int64) (d sharepartition.Delivery, last int64, err error) {
	records, aborted, err := q.led.Read(from, r.left.MaxBytes, r.settings.readCommitted)
	if errors.Is(err, replica.ErrLoading) { // the load wakes the queue
		return d, -1, nil
	}
	if records.File == nil {
		return d, -1, err
	}
	s, err := scan(records, aborted, from, r.left.MaxRecords)
	defer s.file.Release()
	if len(s.batches) == 0 {
		return d, -1, err // an error after the first batch comes again with the next read
	}
	if r.acquired && records.Len > r.left.MaxBytes { // only the first batch of a response may pass the limit
		return d, -1, nil
	}
	if r.left.Admit != nil && !r.left.Admit(int(s.places[len(s.batches)]-s.places[0])) {
		r.left.MaxBytes = 0
		return d, -1, nil
	}
	q.update(func(now sharepartition.Now) {
		want := sharepartition.Want{
			Holder: r.session.holder, MaxRecords: r.left.MaxRecords, BatchSize: r.left.BatchSize,
			Exact: r.left.Exact, Beside: len(to.Acquired) > 0,
		}
		d = q.core.Acquire(now, want, from, s.batches)
	})
	if d.Count == 0 && len(to.Acquired) > 0 {
		return d, -1, nil
	}
	if d.Count == 0 {
		return d, s.batches[len(s.batches)-1].Last, nil
	}
	before := to.Records.SizeBytes()
	s.appendTo(&to.Records, d.Batches)
	to.Acquired, r.acquired = append(to.Acquired, d.Ranges...), true
	r.left.MaxBytes -= to.Records.SizeBytes() - before
	r.left.MaxRecords -= d.Count
	return d, s.batches[d.Batches[len(d.Batches)-1]].Last, nil
}
