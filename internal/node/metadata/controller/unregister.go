package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// UnregisterController removes the registration of a controller (KIP-1312). It takes no vote away, and a
// controller that still runs registers again.
func (c *Core) UnregisterController(req *kmsg.UnregisterControllerRequest) Result[*kmsg.UnregisterControllerResponse] {
	resp := &kmsg.UnregisterControllerResponse{Version: req.Version}
	if err := c.mayUnregister(req.ControllerID); err != nil {
		resp.ErrorCode, resp.ErrorMessage = errCode(err), messagePtr(err)
		return Result[*kmsg.UnregisterControllerResponse]{Response: resp}
	}
	records := []recordschema.MetadataRecord{&recordschema.UnregisterControllerRecord{ControllerID: req.ControllerID}}
	return Result[*kmsg.UnregisterControllerResponse]{Records: records, Response: resp, Atomic: true}
}

func (c *Core) mayUnregister(id int32) *kerrors.Error {
	if id == c.opts.NodeID {
		return kerrors.New(kerrors.InvalidRequest, "controller %d is the active one, and cannot unregister itself", id)
	}
	if err := c.needLevel(metadataVersionUnregister, "to unregister a controller"); err != nil {
		return err
	}
	if _, ok := c.now().Cluster.Controller(id); !ok {
		return kerrors.New(kerrors.ControllerIDNotRegistered, "controller %d is not registered", id)
	}
	return nil
}
