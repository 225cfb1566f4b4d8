package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Seeds returns the way to the addresses with which the client was made, for requests that change
// nothing. They may answer when the addresses that the cluster advertises do not.
func (r *Reader) Seeds() kmsg.Requestor { return seeds{r} }

type seeds struct{ r *Reader }

// Request implements kmsg.Requestor.
func (s seeds) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	all := s.r.cl.SeedBrokers()
	resp, _, err := first(ctx, len(all), false, func(ctx context.Context, i int) (kmsg.Response, error) {
		return all[i].Request(ctx, clone(req))
	})
	return resp, err
}

// controllerEndpoints is the endpoint type of DescribeCluster for controllers (KIP-919).
const controllerEndpoints = 2

// Controllers asks the seeds, which must be listeners of controllers, for the cluster's id, its
// controllers, and the active one. That is -1 if the node knows of none.
func (r *Reader) Controllers(ctx context.Context) (Nodes, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = controllerEndpoints
	resp, err := req.RequestWith(ctx, r.Seeds())
	switch {
	case err != nil:
		return Nodes{}, err
	case resp.ErrorCode != 0:
		return Nodes{}, kerr.ErrorForCode(resp.ErrorCode)
	case resp.Version == 0: // it has no endpoint type, so a broker has answered
		return Nodes{}, kerr.MismatchedEndpointType
	}
	n := Nodes{ID: resp.ClusterID, Controller: resp.ControllerID, Brokers: []Broker{}}
	for _, b := range resp.Brokers {
		n.Brokers = append(n.Brokers, Broker{ID: b.NodeID, Host: b.Host, Port: b.Port})
	}
	slices.SortFunc(n.Brokers, func(a, b Broker) int { return int(a.ID - b.ID) })
	return n, nil
}
