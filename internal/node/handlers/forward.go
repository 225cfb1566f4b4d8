package handlers

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// forwarded handles the APIs that the active controller answers.
func (b *Broker) forwarded(ctx context.Context, r *network.Request, req any) kmsg.Response {
	return b.forward(ctx, r, req.(kmsg.Request))
}

// forward sends a request to the active controller and returns the response. It first waits
// until this broker's own metadata shows the change. Otherwise a client that was told
// "created" could get "unknown topic" from its next request. If no controller answers within
// request.timeout.ms, or the request's own timeout, forward returns REQUEST_TIMED_OUT.
func (b *Broker) forward(ctx context.Context, r *network.Request, req kmsg.Request) kmsg.Response {
	ctx, cancel := patience(ctx, req, time.Duration(b.d.Config.Requests.TimeoutMs)*time.Millisecond)
	defer cancel()
	before := b.d.Image()
	resp, err := b.sendFor(ctx, r.Identity, r.Header, req)
	if err != nil {
		b.d.Logger.Warn("the active controller did not answer a forwarded request",
			"api", kmsg.NameForKey(r.Header.Key), "client", r.Header.ClientID, "error", err)
		if c := kerrors.CodeOf(err); c == kerrors.UnsupportedVersion || errors.Is(err, errEnvelope) {
			return b.dispatcher.refuse(req, c) // asking again would not help
		}
		return b.dispatcher.refuse(req, kerrors.RequestTimedOut)
	}
	if t, ok := resp.(kmsg.ThrottleResponse); ok { // the controller has only this broker's connection
		if ms, _ := t.Throttle(); ms > 0 {
			r.Throttle(time.Duration(ms) * time.Millisecond)
		}
	}
	if created, ok := resp.(*kmsg.CreateTopicsResponse); ok {
		b.warnOfOtherDefaults(req.(*kmsg.CreateTopicsRequest), created)
	}
	b.settle(ctx, before, req, resp)
	return resp
}

// patience returns a context that ends after limit, or earlier if the request has a shorter
// timeout.
func patience(ctx context.Context, req kmsg.Request, limit time.Duration) (context.Context, context.CancelFunc) {
	if r, ok := req.(kmsg.TimeoutRequest); ok && r.Timeout() > 0 {
		limit = min(limit, time.Duration(r.Timeout())*time.Millisecond)
	}
	return context.WithTimeout(ctx, limit)
}

// settle waits until this broker's metadata shows the changes that resp reports. It finds
// topics by name, because old versions of the responses have no ids.
func (b *Broker) settle(ctx context.Context, before *image.Image, req kmsg.Request, resp kmsg.Response) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		if create, ok := req.(*kmsg.CreateTopicsRequest); ok && create.ValidateOnly {
			return
		}
		for _, t := range resp.Topics {
			if t.ErrorCode == 0 {
				b.settled(ctx, func(im *image.Image) bool {
					now, ok := im.Topics.ByName(t.Topic)
					return ok && (t.TopicID == [16]byte{} || now.ID == t.TopicID) // not one that was deleted just before
				})
			}
		}
	case *kmsg.CreatePartitionsResponse:
		grow, ok := req.(*kmsg.CreatePartitionsRequest)
		if !ok || grow.ValidateOnly {
			return
		}
		for _, t := range resp.Topics {
			if i := slices.IndexFunc(grow.Topics, func(g kmsg.CreatePartitionsRequestTopic) bool { return g.Topic == t.Topic }); i >= 0 && t.ErrorCode == 0 {
				b.settled(ctx, func(im *image.Image) bool {
					now, ok := im.Topics.ByName(t.Topic)
					return !ok || len(now.Partitions) >= int(grow.Topics[i].Count)
				})
			}
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			if t.ErrorCode != 0 || t.Topic == nil {
				continue
			}
			if old, ok := before.Topics.ByName(*t.Topic); ok {
				b.settled(ctx, func(im *image.Image) bool { _, ok := im.Topics.ByID(old.ID); return !ok })
			}
		}
	case *kmsg.CreateACLsResponse, *kmsg.DeleteACLsResponse:
		awaitACLs(ctx, b.d.AwaitImage, req, resp)
	default:
		b.settleSettings(ctx, req, resp)
	}
}

// settleTimeout limits how long a response waits for a change to show in this broker's metadata.
// A busy disk needs seconds for 50 new partitions, and franz-go gives up on a response after ten.
const settleTimeout = 8 * time.Second

// settled waits until this broker's metadata is ready, or ctx ends.
func (b *Broker) settled(ctx context.Context, ready func(*image.Image) bool) {
	_ = b.d.AwaitImage(ctx, ready) // after an error, the client may see older metadata
}
