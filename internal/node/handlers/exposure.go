package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Exposure returns the report of a node for "tidemark security".
type Exposure func(ctx context.Context, node int32) exposure.Report

// answer adds a report to a response if the request asks for one. It has the addresses and ids of clients,
// so it needs Describe on the cluster.
func (report Exposure) answer(ctx context.Context, who caller, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	switch node, asked := exposure.Asked(req); {
	case !asked || report == nil:
	case who.may(acl.Describe, acl.TheCluster):
		report(ctx, node).AddTo(resp)
	default:
		exposure.Report{Denied: true}.AddTo(resp)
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
