package handlers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Voters is the way from a broker to the controllers, active or not.
type Voters interface {
	IDs() []int32
	Try(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error)
}

// relayTimeout is how long a broker waits for a controller's answer. Commands give a broker a third of
// their ten seconds, and should hear which controller is silent.
const relayTimeout = 2500 * time.Millisecond

// relay passes a tool's question, which is a tagged field of req, on to a controller. Clients cannot reach controllers.
// The controller sees only this broker, so the caller must decide what the client may know.
func (b *Broker) relay(
	ctx context.Context, controller int32, req *kmsg.DescribeClusterRequest,
) (*kmsg.DescribeClusterResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	req.EndpointType = endpointControllers
	resp, err := b.d.Voters.Try(ctx, controller, req)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.DescribeClusterResponse), nil
}
