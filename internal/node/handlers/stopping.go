package handlers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/stopping"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// This file has the questions of "tidemark cluster may-stop". They come in a tagged field of two requests
// that brokers forward, and so have the permission of those: Describe on the cluster to look, and Alter to
// change a lease.

func (c *Controller) listReassignments(ctx context.Context, _ *network.Request, req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	return submit(ctx, c, req, func(core *controller.Core, in quorumcontroller.Input) controller.Result[*kmsg.ListPartitionReassignmentsResponse] {
		result := core.ListPartitionReassignments(req)
		tellReplacements(core, in.NowMs, req, result.Response)
		if answer, asked := c.askToStop(core, in, &req.UnknownTags, false); asked {
			result.Records = answer.Records
			stopping.Put(&result.Response.UnknownTags, answer.Response)
		}
		return result
	})
}

func (c *Controller) electLeaders(ctx context.Context, _ *network.Request, req *kmsg.ElectLeadersRequest) kmsg.Response {
	return submit(ctx, c, req, func(core *controller.Core, in quorumcontroller.Input) controller.Result[*kmsg.ElectLeadersResponse] {
		answer, asked := c.askToStop(core, in, &req.UnknownTags, true)
		if !asked {
			return core.ElectLeaders(req)
		}
		resp := &kmsg.ElectLeadersResponse{Version: req.Version}
		stopping.Put(&resp.UnknownTags, answer.Response)
		return controller.Result[*kmsg.ElectLeadersResponse]{Records: answer.Records, Response: resp}
	})
}

// askToStop answers the question in tags, if there is one.
func (c *Controller) askToStop(core *controller.Core, in quorumcontroller.Input, tags *kmsg.Tags, mayChange bool) (r controller.Result[stopping.Answer], asked bool) {
	q, err := stopping.Get[stopping.Question](tags)
	switch {
	case q == nil:
		return r, false
	case err != nil:
		r.Response.Problem = "the question cannot be read: " + err.Error()
	case q.Action != stopping.Look && !mayChange:
		r.Response.Problem = "a lease is changed only with ElectLeaders"
	default:
		status, follows := c.d.Quorum.Status(), map[int32]bool{}
		for _, v := range status.Voters {
			follows[v.NodeID] = false
		}
		for _, v := range status.VoterStates {
			follows[v.NodeID] = v.NodeID == c.d.NodeID || time.Now().UnixMilli()-v.LastCaughtUpTimeMs <= stopping.FollowMs
		}
		r = core.AskToStop(controller.StopInput{NowMs: in.NowMs, Question: *q, Follows: follows})
	}
	return r, true
}

// leaseChange writes a question about a lease for the audit log, and reports whether the request was one.
// Renewals are left out, because there are two a second.
func leaseChange(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, tell teller) bool {
	q, err := stopping.Get[stopping.Question](&req.UnknownTags)
	if q == nil || err != nil || q.Check() != nil {
		return false
	}
	if q.Action == stopping.Take || q.Action == stopping.Release || resp.ErrorCode != 0 {
		outcome := ""
		if a, _ := stopping.Get[stopping.Answer](&resp.UnknownTags); a != nil && (a.Problem != "" || !a.Verdict.Yes(q.Accept)) {
			outcome = ": refused"
		}
		tell(acl.TheCluster, 0, "%s the stop lease of node %d as %s%s", q.Action, q.Node, q.Holder, outcome)
	}
	return true
}
