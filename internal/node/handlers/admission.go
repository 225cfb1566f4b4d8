package handlers

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/handlers/quota"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// maxProduceHold is how long a Produce request waits for its quota. That is longer than the default timeout of any
	// client, on purpose: a client that times out sends all its requests again in their order, whereas the request behind
	// a refused one can overtake it.
	maxProduceHold = 2 * time.Minute
	// lookAtQuota is how often the first request of a line asks. The quota may change while it waits.
	lookAtQuota = 100 * time.Millisecond
)

var errOverQuota = kerrors.New(kerrors.RequestTimedOut, "nothing was written, because the client is far above its producer_byte_rate")

// produceLine is the Produce requests that wait for one quota. They are admitted in the order of their arrival.
type produceLine struct {
	first   chan struct{} // full while a request is the first
	waiting int
}

// admitProduce counts a Produce request before anything is written, and pauses its connection if the client is then
// above its quota. If it was far above already, the request first waits for its turn. After an error, nothing of the
// request may be written.
func (q *Quotas) admitProduce(r *network.Request, acks int16) (pauseMs int64, err error) {
	answered, limit := acks != 0, maxProduceHold
	if !answered {
		limit = r.Conn.MaxIdle()
	}
	pauseMs, ok := q.produceInTurn(r, limit)
	switch {
	case !ok && !answered: // a refusal would lose the records
		pauseMs = q.record(r, quota.Produce, r.SizeBytes())
	case !ok:
		err = errOverQuota
	case answered && r.ClientGaveUp():
		q.record(r, quota.Produce, -r.SizeBytes())
		return 0, errOverQuota
	}
	if answered { // the time of this request is counted with its response, when further ones may have been read
		pauseMs = max(pauseMs, q.record(r, quota.Request, 0))
	}
	pause(r, pauseMs)
	return pauseMs, err
}

// produceInTurn is quota.Core.Produce, after the requests that are waiting for the same quota.
func (q *Quotas) produceInTurn(r *network.Request, limit time.Duration) (pauseMs int64, ok bool) {
	who := clientOf(r)
	q.mu.Lock()
	bucket, limited := q.core.BucketOf(quota.Produce, who)
	if q.lines[bucket] == nil {
		pauseMs, ok = q.core.Produce(q.nowMs(), who, r.SizeBytes())
	}
	q.mu.Unlock()
	if limited {
		r.Conn.FixReceiveBuffer()
	}
	if ok {
		return pauseMs, true
	}
	r.Hold(limit, func(ctx context.Context) {
		q.whenFirst(ctx, bucket, func() bool {
			q.mu.Lock()
			defer q.mu.Unlock()
			pauseMs, ok = q.core.Produce(q.nowMs(), who, r.SizeBytes())
			return ok
		})
	})
	if !ok {
		pauseMs = q.core.MaxDebtMs()
	}
	return pauseMs, ok
}

// whenFirst waits in the line of a bucket, and then calls admit until that returns true. It gives up when ctx ends.
func (q *Quotas) whenFirst(ctx context.Context, bucket quota.Bucket, admit func() bool) {
	line := q.joinLine(bucket)
	defer q.leaveLine(bucket)
	select {
	case line.first <- struct{}{}:
		_ = wait.Until(ctx, lookAtQuota, func() (bool, error) { return admit(), nil })
		<-line.first
	case <-ctx.Done():
	}
}

func (q *Quotas) joinLine(bucket quota.Bucket) *produceLine {
	q.mu.Lock()
	defer q.mu.Unlock()
	line := q.lines[bucket]
	if line == nil {
		line = &produceLine{first: make(chan struct{}, 1)}
		q.lines[bucket] = line
	}
	line.waiting++
	return line
}

func (q *Quotas) leaveLine(bucket quota.Bucket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	line := q.lines[bucket]
	line.waiting--
	if line.waiting == 0 {
		delete(q.lines, bucket)
	}
}

// fetchBytes returns how much to read for a client. If its records will be withheld, one batch is enough to learn that
// there are some.
func (q *Quotas) fetchBytes(r *network.Request) int32 {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.core.MayFetch(q.nowMs(), clientOf(r), r.Conn.ID()) {
		return 1
	}
	return q.core.Burst(quota.Fetch, clientOf(r))
}

// admitFetch counts the records of a response, or reports that they must be withheld. It is asked when they have been
// found, and not when the request arrives, because one append wakes all requests that wait for it.
func (q *Quotas) admitFetch(r *network.Request, sizeBytes int) (pauseMs int64, ok bool) {
	if sizeBytes == 0 {
		return q.record(r, quota.Fetch, 0), true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.core.Fetch(q.nowMs(), clientOf(r), r.Conn.ID(), sizeBytes)
}

// shareQuota is what one ShareFetch takes from its client's consumer_byte_rate. Records are admitted before they are
// acquired, because withholding them afterwards would use up one of their deliveries.
type shareQuota struct {
	q            *Quotas
	r            *network.Request
	countedBytes int
	withheldMs   int64 // the pause, if records were withheld
}

// admit is sharefetch.Limits.Admit.
func (s *shareQuota) admit(sizeBytes int) bool {
	pauseMs, ok := s.q.admitFetch(s.r, sizeBytes)
	if ok {
		s.countedBytes += sizeBytes
	} else {
		s.withheldMs = pauseMs
	}
	return ok
}

// settle corrects the count to the size of the response, and returns the pause. s may be nil.
func (s *shareQuota) settle(sizeBytes int) (pauseMs int64) {
	if s == nil {
		return 0
	}
	return max(s.withheldMs, s.q.record(s.r, quota.Fetch, sizeBytes-s.countedBytes))
}
