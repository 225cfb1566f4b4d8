package handlers

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// dispatcher receives all requests of one kind of listener and passes them to their handlers,
// which are methods of H.
type dispatcher[H any] struct {
	open map[int16]*entry[H]
	// advertised lists the APIs for ApiVersions. That handler cannot compute the list from
	// routes, because routes refers to the handler, and Go does not allow such a cycle.
	advertised []apis.API
	auth       *Authorizer
	quotas     *Quotas // nil on the controller listener, where only brokers are clients
	image      func() *image.Image
	// exempt reports whether no quota applies to a request. It is set where quotas is.
	exempt func(*network.Request) bool
}

// entry is a route as one kind of listener serves it.
type entry[H any] struct {
	route
	api    apis.API
	handle handler[H]
	// forwards means that the controller carries out the change and tells the AuditSink, if the request gets there.
	forwards bool
}

// newDispatcher returns a dispatcher for the APIs for which handlerOf returns a handler.
func newDispatcher[H any](l apis.Listener, current func() *image.Image, handlerOf func(*route) handler[H]) dispatcher[H] {
	d := dispatcher[H]{open: map[int16]*entry[H]{}, image: current}
	for _, r := range routes {
		if h := handlerOf(&r); h != nil {
			api, _ := apis.ByKey(int16(r.key))
			r.needs = r.needsOn(l)
			if what := r.unstated(); what != "" {
				panic("handlers: the route of " + api.Name + " does not say " + what)
			}
			d.open[api.Key] = &entry[H]{r, api, h, l == apis.Broker && r.controller != nil}
			d.advertised = append(d.advertised, advertisedOn(l, r.key))
		}
	}
	return d
}

// serve is the path of every request: it checks the version, decodes the body, checks the
// client's permission, calls the handler, throttles the client, and answers. A handler
// that answers later calls respond or throttle itself.
//
// If the API or version is not served, or the body cannot be decoded, serve closes the
// connection, as Kafka does: there is no response that every client would understand.
func (d *dispatcher[H]) serve(ctx context.Context, h H, r *network.Request) {
	e, req, err := d.decode(r)
	if err != nil {
		r.Close(err)
	} else if resp := d.answer(ctx, h, e, r, req); resp != nil {
		d.respond(r, resp)
	}
}

// decode finds the route of a request, and decodes its body within the limits.
func (d *dispatcher[H]) decode(r *network.Request) (*entry[H], any, error) {
	e := d.open[r.Header.Key]
	if e == nil {
		return nil, nil, fmt.Errorf("%w: %s version %d on this listener", wire.ErrUnsupportedVersion, kmsg.NameForKey(r.Header.Key), r.Header.Version)
	}
	if !e.anyVersion && !e.api.Supports(r.Header.Version) {
		return nil, nil, fmt.Errorf("%w: %s version %d; use a client, or a protocol version in its settings, that sends one from %d to %d",
			wire.ErrUnsupportedVersion, e.api.Name, r.Header.Version, e.api.Min, e.api.Max)
	}
	decode := e.decode
	if decode == nil {
		decode = decodeRequest
	}
	req, err := decode(r)
	if err != nil {
		return nil, nil, err
	}
	if err := checkLimits(req, d.image); err != nil {
		return nil, nil, fmt.Errorf("%w: %s %w", wire.ErrTooMany, kmsg.NameForKey(r.Header.Key), err)
	}
	return e, req, nil
}

// errLoading closes the connection of a client that is denied before the ACLs are loaded. It then tries
// again, whereas it would take an error code for final.
var errLoading = errors.New("until the ACLs are loaded, only super.users are served; the principals of all nodes belong there")

// answer checks the client's permission, and calls the handler with as much of the request as is allowed.
// It returns nil if the request is answered elsewhere.
func (d *dispatcher[H]) answer(ctx context.Context, h H, e *entry[H], r *network.Request, req any) (resp kmsg.Response) {
	who, loading := d.caller(r), d.auth.loading()
	denial := e.needs.denial(who, req)
	switch {
	case denial != kerrors.None && loading:
		r.Close(fmt.Errorf("%s: %w", r.Identity.Principal, errLoading))
	case denial != kerrors.None:
		resp = d.refuse(req.(kmsg.Request), denial)
	case e.needs.screen != nil && d.auth.Enforces():
		resp = e.needs.screen(who, req.(kmsg.Request), func(allowed kmsg.Request) kmsg.Response { return e.handle(h, ctx, r, allowed) })
	default:
		resp = e.handle(h, ctx, r, req)
	}
	changes := e.audit.write != nil && !e.audit.byHandler
	if changes && (!e.forwards || denial != kerrors.None) && resp != nil && !notController(resp) {
		d.auth.changed(r, req.(kmsg.Request), resp)
	}
	return resp
}

func decodeRequest(r *network.Request) (any, error) { return wire.DecodeRequest(r.Header, r.Body) }

// refuse returns the API's response with the same error for every topic or resource that
// the request names (getErrorResponse in Kafka's request classes).
func (d *dispatcher[H]) refuse(req kmsg.Request, c kerrors.Code) kmsg.Response {
	resp := req.ResponseKind()
	if e := d.open[req.Key()]; e != nil && e.route.refuse != nil {
		e.route.refuse(req, resp, c)
	} else {
		topError(resp, c)
	}
	return resp
}

// Advertised returns the APIs that a kind of listener serves by default, ordered by key.
func Advertised(l apis.Listener) []apis.API {
	var out []apis.API
	for _, r := range routes {
		if !r.telemetry && (l == apis.Broker && r.broker != nil || l == apis.Controller && r.controller != nil) {
			out = append(out, advertisedOn(l, r.key))
		}
	}
	return out
}

// advertisedOn returns an API whose Min is the lowest version that ApiVersions lists on a kind of listener.
func advertisedOn(l apis.Listener, key kmsg.Key) apis.API {
	a, _ := apis.ByKey(int16(key))
	if l == apis.Broker {
		a.Min = a.AdvertisedMin
	}
	return a
}
