package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Unregister makes the cluster forget a broker (KIP-746). One that is not registered is no error.
// A broker that still runs registers again.
func (r *Reader) Unregister(ctx context.Context, broker int32) error {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = broker
	resp, err := req.RequestWith(ctx, once{r})
	switch {
	case err != nil:
		return Failed(err, "unregister broker %d", broker)
	case resp.ErrorCode == kerr.BrokerIDNotRegistered.Code:
		return nil
	}
	return Refused(resp.ErrorCode, resp.ErrorMessage, "unregister broker %d", broker)
}

// UnregisterController makes the cluster forget a controller (KIP-1312), and reports whether it was registered.
// One that still runs registers again.
func (r *Reader) UnregisterController(ctx context.Context, controller int32) (bool, error) {
	resp, err := (&kmsg.UnregisterControllerRequest{ControllerID: controller}).RequestWith(ctx, once{r})
	switch {
	case err != nil:
		return false, Failed(err, "unregister controller %d", controller)
	case resp.ErrorCode == kerr.ControllerIDNotRegistered.Code:
		return false, nil
	}
	return resp.ErrorCode == 0, Refused(resp.ErrorCode, resp.ErrorMessage, "unregister controller %d", controller)
}
