package cluster

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/text/words"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// minQuotaPause applies if a cluster rejects a request without a throttle time.
const minQuotaPause = time.Second

// ThrottledError means that a quota allows no change within the timeout. Nothing was changed.
type ThrottledError struct{ Pause time.Duration }

// Error implements error.
func (e *ThrottledError) Error() string {
	return fmt.Sprintf("throttled by the quota controller_mutation_rate for another %s, which exceeds the timeout", words.Time(e.Pause))
}

// Unwrap returns Kafka's error.
func (e *ThrottledError) Unwrap() error { return kerr.ThrottlingQuotaExceeded }

// Mutations returns the requestor for CreateTopics, CreatePartitions and DeleteTopics, which controller_mutation_rate
// limits even if they only validate (KIP-599). It waits out that quota, and sets the timeout of each attempt. A request
// must name a single topic, because it is retried as a whole.
func (r *Reader) Mutations() kmsg.Requestor { return mutations{r} }

type mutations struct{ r *Reader }

// Request implements kmsg.Requestor.
func (m mutations) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := m.r.withDeadline(ctx)
	defer cancel()
	deadline, _ := ctx.Deadline()
	for {
		if err := m.r.AwaitQuota(ctx); err != nil {
			return nil, err
		}
		// The cluster gives up first, because its error says more than a timeout.
		req.(kmsg.SetTimeoutRequest).SetTimeout(int32(min(max(1, time.Until(deadline).Milliseconds()*3/4), math.MaxInt32)))
		resp, err := m.r.cl.Request(ctx, req)
		if err != nil {
			return nil, err
		}
		throttleMs, _ := resp.(kmsg.ThrottleResponse).Throttle()
		pause := time.Duration(throttleMs) * time.Millisecond
		if !exceedsQuota(resp) {
			m.r.throttleFor(pause) // the broker mutes the connection after an accepted request too
			return resp, nil
		}
		m.r.throttleFor(max(pause, minQuotaPause))
	}
}

// AwaitQuota waits out the throttle time of the last mutation. If that would outlast ctx, it returns a *ThrottledError
// immediately.
func (r *Reader) AwaitQuota(ctx context.Context) error {
	r.mu.Lock()
	until := r.throttledUntil
	r.mu.Unlock()
	pause := time.Until(until)
	if pause <= 0 {
		return nil
	}
	if deadline, ok := ctx.Deadline(); ok && until.After(deadline) {
		return &ThrottledError{pause}
	}
	if r.Note != nil {
		r.Note(fmt.Sprintf("throttled by a quota; waiting %s", words.Time(pause)))
	}
	return wait.Sleep(ctx, pause)
}

func (r *Reader) throttleFor(pause time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if until := time.Now().Add(pause); until.After(r.throttledUntil) {
		r.throttledUntil = until
	}
}

// withDeadline applies the reader's timeout, unless ctx has a deadline.
func (r *Reader) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, 3*r.patience)
}

func exceedsQuota(resp kmsg.Response) bool {
	code := kerr.ThrottlingQuotaExceeded.Code
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return slices.ContainsFunc(resp.Topics, func(t kmsg.CreateTopicsResponseTopic) bool { return t.ErrorCode == code })
	case *kmsg.CreatePartitionsResponse:
		return slices.ContainsFunc(resp.Topics, func(t kmsg.CreatePartitionsResponseTopic) bool { return t.ErrorCode == code })
	case *kmsg.DeleteTopicsResponse:
		return slices.ContainsFunc(resp.Topics, func(t kmsg.DeleteTopicsResponseTopic) bool { return t.ErrorCode == code })
	}
	return false
}
