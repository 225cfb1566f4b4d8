package handlers

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/replacing"
	"github.com/tidemark-io/tidemark/internal/node/auth/audit"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// assignReplicasToDirs also takes the report that a broker makes while another one is down.
func (c *Controller) assignReplicasToDirs(ctx context.Context, _ *network.Request, req *kmsg.AssignReplicasToDirsRequest) kmsg.Response {
	var report *replacing.Report
	if encoded, found := apis.FindTag(&req.UnknownTags, replacing.ReportTag); found {
		var err error
		if report, err = replacing.ParseReport(encoded); err != nil {
			c.d.Logger.Warn("a broker's report of its disks cannot be read", "broker", req.BrokerID, "error", err)
			return c.dispatcher.refuse(req, kerrors.InvalidRequest)
		}
	}
	return submit(ctx, c, req, func(core *controller.Core, in quorumcontroller.Input) controller.Result[*kmsg.AssignReplicasToDirsResponse] {
		if report != nil {
			core.NoteDisks(in.NowMs, req.BrokerID, req.BrokerEpoch, report)
		}
		return core.AssignReplicasToDirs(req)
	})
}

// tellReplacements says what becomes of the brokers that are down, if the request asks for that.
func tellReplacements(core *controller.Core, nowMs int64, req *kmsg.ListPartitionReassignmentsRequest, resp *kmsg.ListPartitionReassignmentsResponse) {
	if !apis.HasTag(&req.UnknownTags, replacing.StatusTag) {
		return
	}
	if all := core.ReplacementStatus(nowMs); len(all) > 0 {
		resp.UnknownTags.Set(replacing.StatusTag, replacing.EncodeStatus(all))
	}
}

// Replaced writes a move that the controller has begun or cancelled by itself to the audit log. The line is that of a
// person's reassignment, without a client. failure says why it may not have taken effect.
func (au *Auditor) Replaced(r controller.Replacement, failure error) {
	e := audit.Event{
		Kind: audit.Change, Result: audit.OK, API: kmsg.AlterPartitionAssignments.Name(), ResourceType: acl.Topic.String(), Resource: r.Topic,
		Detail: fmt.Sprintf("partition %d to %v, by broker.replace.after.ms: %s", r.Partition, r.To, r.Why),
	}
	if r.To == nil {
		e.Detail = fmt.Sprintf("partition %d stays, by broker.replace.after.ms: %s", r.Partition, r.Why)
	}
	if failure != nil {
		e.Result = kerrors.CodeOf(failure).Name()
	}
	au.log.Record(e)
}
