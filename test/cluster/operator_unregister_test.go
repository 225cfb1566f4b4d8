package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unregisterController does it twice. The second time needs a controller that has registered again.
func unregisterController(o *operator) *node {
	n := pick(o.random, o.controllers()...)
	o.tell("unregister controller %d", n.id)
	for range 2 {
		o.await("a registered controller", func(ctx context.Context) error {
			resp, err := (&kmsg.UnregisterControllerRequest{ControllerID: n.id}).RequestWith(ctx, o.cl)
			if err != nil || resp.ErrorCode == kerr.InvalidRequest.Code { // the active controller refuses
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
	}
	return n
}
