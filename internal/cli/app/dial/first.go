package dial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// FirstContact asks all seeds of a client at once, and returns when one has answered. If
// none does within the timeout, it returns the error that says most.
func (d *Dialer) FirstContact(ctx context.Context, cl *kgo.Client) error {
	seeds := cl.SeedBrokers()
	results := make(chan error, len(seeds))
	for _, seed := range seeds {
		go func() { results <- d.greet(cl, seed) }()
	}
	limit := time.NewTimer(d.timeout)
	defer limit.Stop()
	telling := context.DeadlineExceeded
	failed := 0 // the seeds that are not silent
	for range seeds {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-limit.C:
			return d.withSilent(telling, failed, len(seeds)-failed)
		case err := <-results:
			if _, refused := errors.AsType[*kerr.Error](err); err == nil || refused {
				return err // the others would refuse the login too
			}
			if weight(err) > silenceWeight {
				failed++
			}
			if weight(err) > weight(telling) {
				telling = err
			}
		}
	}
	return d.withSilent(telling, failed, len(seeds)-failed)
}

var errSilent = errors.New("no answer")

// withSilent adds the silent seeds to the error of those that could not be dialed. A node that waits for its cluster
// is silent, and "connection refused" alone would say that it does not run.
func (d *Dialer) withSilent(telling error, failed, silent int) error {
	op, ok := errors.AsType[*net.OpError](telling)
	if !ok || weight(telling) != noListenerWeight || silent == 0 {
		return telling
	}
	return fmt.Errorf("%w (%s), %w within %v (%s)",
		op.Err, words.Of(failed, "address"), errSilent, d.timeout, words.Of(silent, "address"))
}

// greet goes on after another seed has answered. So a silent one is known as such before a
// request is lost on it.
func (d *Dialer) greet(cl *kgo.Client, seed *kgo.Broker) error {
	ctx, cancel := context.WithTimeout(cl.Context(), d.timeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(ctx, seed)
	if err == nil && (len(resp.Brokers) > 1 || len(cl.SeedBrokers()) > 1) {
		d.several.Store(true)
	}
	return err
}

// NobodyAnswers reports whether an error of FirstContact is that of a cluster which is down: no seed has accepted a
// connection and then said something.
func NobodyAnswers(err error) bool { return weight(err) < answerWeight || errors.Is(err, errSilent) }

// Weights of errors. What a listener said tells most.
const (
	silenceWeight = iota
	noListenerWeight
	answerWeight
)

// weight orders errors by how much they tell.
func weight(err error) int {
	if late, ok := errors.AsType[net.Error](err); ok && late.Timeout() {
		return silenceWeight
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return noListenerWeight
	}
	return answerWeight
}
