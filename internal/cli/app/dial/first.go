package dial

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	for range seeds {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-limit.C:
			return telling
		case err := <-results:
			if _, refused := errors.AsType[*kerr.Error](err); err == nil || refused {
				return err // the others would refuse the login too
			}
			if weight(err) > weight(telling) {
				telling = err
			}
		}
	}
	return telling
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

// weight orders errors by how much they tell: what a listener said, no listener, silence.
func weight(err error) int {
	if late, ok := errors.AsType[net.Error](err); ok && late.Timeout() {
		return 0
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return 1
	}
	return 2
}
