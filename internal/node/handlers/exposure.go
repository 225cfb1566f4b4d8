package handlers

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Exposure returns the report of this node for "tidemark security".
type Exposure func() exposure.Report

// answerExposure adds a report to a response if the request asks for one. It has the addresses and ids of clients,
// so it needs Describe on the cluster.
func (c caller) answerExposure(
	req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse, report func(node int32) exposure.Report,
) {
	switch node, asked := exposure.Asked(req); {
	case !asked:
	case c.may(acl.Describe, acl.TheCluster):
		report(node).AddTo(resp)
	default:
		exposure.Report{Denied: true}.AddTo(resp)
	}
}

// tellExposure answers for this node, or passes the question on to a controller.
func (b *Broker) tellExposure(
	ctx context.Context, r *network.Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse,
) {
	if b.d.Exposure == nil {
		return
	}
	b.dispatcher.caller(r).answerExposure(req, resp, func(node int32) exposure.Report {
		if node == b.d.NodeID {
			return b.d.Exposure()
		}
		var report exposure.Report
		relayed, err := b.relay(ctx, node, exposure.Question(node))
		if err == nil {
			report, err = exposure.In(relayed, node)
		}
		if err != nil {
			report.Problem = fmt.Sprintf("broker %d has asked it: %v", b.d.NodeID, err)
		}
		return report
	})
}

// tellExposure answers for this node, whichever was meant. The report names its node, and the asker checks that.
func (c *Controller) tellExposure(r *network.Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	if c.d.Exposure != nil {
		c.dispatcher.caller(r).answerExposure(req, resp, func(int32) exposure.Report { return c.d.Exposure() })
	}
}

// TrustAsNode sets a function that tells which clients get ClusterAction without an ACL. It is for the nodes
// that cannot log in yet while a cluster is being secured. Call it before any request is served.
func (a *Authorizer) TrustAsNode(trusts func(*principal.Identity) bool) { a.trustsAsNode = trusts }

// IsNode reports whether a sender has ClusterAction from an ACL or from super.users. Only then may it name the client
// in an Envelope, who could be a super user. What TrustAsNode gives is not enough, since anybody can get it.
func (a *Authorizer) IsNode(sender *principal.Identity) bool {
	return !a.Enforces() || a.Policy().Decide(acl.ClientOf(sender), acl.ClusterAction, acl.TheCluster).Allowed()
}
