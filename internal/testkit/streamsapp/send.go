package streamsapp

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Coordinator finds the broker that coordinates the member's group now.
func (m *Member) Coordinator(ctx context.Context, cl *kgo.Client) (int32, error) {
	found := kadm.NewClient(cl).FindGroupCoordinators(ctx, m.Group)[m.Group]
	return found.NodeID, found.Err
}

// Send sends a request of the member once, and gives it the response.
func (m *Member) Send(ctx context.Context, cl *kgo.Client, req *kmsg.StreamsGroupHeartbeatRequest) error {
	coordinator, err := m.Coordinator(ctx, cl)
	if err != nil {
		return err
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(coordinator)))
	if err != nil {
		return err
	}
	return m.Take(resp)
}
