package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/network"
)

// This file handles DescribeAcls (29), CreateAcls (30) and DeleteAcls (31) as Kafka does without an
// authorizer (AclApis). Programs such as MirrorMaker take SECURITY_DISABLED for "there are no ACLs
// here", but a missing API for a failure.

// noAuthorizer answers a request about ACLs with SECURITY_DISABLED.
func noAuthorizer[H any, Q kmsg.Request, R kmsg.Response](fill func(Q, R, kerrors.Code)) handler[H] {
	return func(_ H, _ context.Context, _ *network.Request, req any) kmsg.Response {
		resp := req.(Q).ResponseKind().(R)
		fill(req.(Q), resp, kerrors.SecurityDisabled)
		return resp
	}
}

func aclMessage(c kerrors.Code) *string {
	if c == kerrors.SecurityDisabled {
		return ptr("No Authorizer is configured on the broker")
	}
	return ptr(c.Description())
}

func describeACLsError(_ *kmsg.DescribeACLsRequest, resp *kmsg.DescribeACLsResponse, c kerrors.Code) {
	resp.ErrorCode, resp.ErrorMessage = int16(c), aclMessage(c)
}

func createACLsError(req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse, c kerrors.Code) {
	for range req.Creations {
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: int16(c), ErrorMessage: aclMessage(c)})
	}
}

func deleteACLsError(req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse, c kerrors.Code) {
	for range req.Filters {
		resp.Results = append(resp.Results, kmsg.DeleteACLsResponseResult{ErrorCode: int16(c), ErrorMessage: aclMessage(c)})
	}
}
