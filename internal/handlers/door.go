package handlers

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/apis"
	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/network"
	"github.com/tidemark-io/tidemark/internal/wire"
)

// clusterOperation is an operation on the whole cluster that needs permission
// (AclOperation in Apache Kafka 4.3).
type clusterOperation int8

const (
	noOperation     clusterOperation = 0
	alterCluster    clusterOperation = 7
	describeCluster clusterOperation = 8
	clusterAction   clusterOperation = 9 // what brokers ask of the controller
	describeConfigs clusterOperation = 10
	alterConfigs    clusterOperation = 11
)

// door receives all requests of one kind of listener and passes them to their handlers,
// which are methods of H.
type door[H any] struct {
	open map[int16]*entry[H]
	// advertised lists the APIs for ApiVersions. That handler cannot compute the list from
	// routes, because routes refers to the handler, and Go does not allow such a cycle.
	advertised []apis.API
	// authorize reports whether the client of a connection may do an operation.
	authorize func(*network.Conn, clusterOperation) bool
	quotas    *Quotas // nil on the controller listener, where only brokers are clients
	image     func() *image.Image
}

// entry is a route as one kind of listener serves it.
type entry[H any] struct {
	route
	api    apis.API
	handle handler[H]
}

// newDoor returns a door for the APIs for which handlerOf returns a handler. There is no
// authorizer yet, so every client may do everything.
func newDoor[H any](l apis.Listener, current func() *image.Image, handlerOf func(*route) handler[H]) door[H] {
	d := door[H]{
		open: map[int16]*entry[H]{}, advertised: Advertised(l), image: current,
		authorize: func(*network.Conn, clusterOperation) bool { return true },
	}
	for _, r := range routes {
		if h := handlerOf(&r); h != nil {
			api, _ := apis.ByKey(int16(r.key))
			d.open[api.Key] = &entry[H]{r, api, h}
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
func (d *door[H]) serve(ctx context.Context, h H, r *network.Request) {
	e := d.open[r.Header.Key]
	if e == nil || !e.anyVersion && !e.api.Supports(r.Header.Version) {
		r.Close(fmt.Errorf("%w: %s version %d on this listener", wire.ErrUnsupportedVersion, kmsg.NameForKey(r.Header.Key), r.Header.Version))
		return
	}
	decode := e.decode
	if decode == nil {
		decode = decodeRequest
	}
	req, err := decode(r)
	if err != nil {
		r.Close(err)
		return
	}
	if err := checkLimits(req, d.image); err != nil {
		r.Close(fmt.Errorf("%w: %s %w", wire.ErrTooMany, kmsg.NameForKey(r.Header.Key), err))
		return
	}
	if e.needs != noOperation && !d.authorize(r.Conn, e.needs) {
		d.respond(r, d.refuse(req.(kmsg.Request), kerrors.ClusterAuthorizationFailed))
		return
	}
	if resp := e.handle(h, ctx, r, req); resp != nil {
		d.respond(r, resp)
	}
}

func decodeRequest(r *network.Request) (any, error) { return wire.DecodeRequest(r.Header, r.Body) }

// refuse returns the API's response with the same error for every topic or resource that
// the request names (getErrorResponse in Kafka's request classes).
func (d *door[H]) refuse(req kmsg.Request, c kerrors.Code) kmsg.Response {
	resp := req.ResponseKind()
	if e := d.open[req.Key()]; e != nil && e.route.refuse != nil {
		e.route.refuse(req, resp, c)
	} else {
		topError(resp, c)
	}
	return resp
}

// Advertised returns the APIs that a kind of listener serves, ordered by key. Min is the
// lowest version that ApiVersions lists there.
func Advertised(l apis.Listener) []apis.API {
	var out []apis.API
	for _, r := range routes {
		if l == apis.Broker && r.broker == nil || l == apis.Controller && r.controller == nil {
			continue
		}
		a, _ := apis.ByKey(int16(r.key))
		if l == apis.Broker {
			a.Min = a.AdvertisedMin
		}
		out = append(out, a)
	}
	return out
}
