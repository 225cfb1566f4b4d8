package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// mayDescribeCluster reports whether the user has Describe on the cluster. With that right
// ListGroups names every group; without it, only those that the user may describe.
func (r *Reader) mayDescribeCluster(ctx context.Context) (bool, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err == nil && resp.ClusterAuthorizedOperations != math.MinInt32 {
		return resp.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0, nil
	}
	// The cluster does not list the operations. Reading its ACLs needs the same right.
	if err == nil || Unsupported(err) {
		_, _, err = r.Denials(ctx, kmsg.ACLResourceTypeGroup)
	}
	if denied(err) {
		return false, nil
	}
	return err == nil, err
}

// Denials returns a name for each ACL that denies somebody the description of resources of a
// type. enforced is false if the cluster has no ACLs at all.
func (r *Reader) Denials(ctx context.Context, of kmsg.ACLResourceType) (names []string, enforced bool, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = of, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeDeny
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case Unsupported(err), errors.Is(err, kerr.SecurityDisabled):
		return nil, false, nil
	case err != nil:
		return nil, true, err
	}
	for _, res := range resp.Resources {
		for _, acl := range res.ACLs {
			if res.ResourceName != "*" && (acl.Operation == kmsg.ACLOperationAll || acl.Operation == kmsg.ACLOperationDescribe) {
				names = append(names, res.ResourceName) // a prefix matches itself
			}
		}
	}
	return names, true, nil
}

// HiddenTopics returns a gap for each of some topics that the user may not describe. For nil it
// returns one unless the user may describe every topic. A cluster leaves such topics out of its
// list of topics and of the commits of a group, without an error.
//
// No request tells whether there are any. But a cluster checks the right before it looks for a
// topic. So the user sees all topics if a name that nobody has used is merely unknown, and no
// name that an ACL denies to somebody is denied to this user.
func (r *Reader) HiddenTopics(ctx context.Context, topics []string) cover.Gaps {
	if topics != nil {
		l, err := r.layout(ctx, topics)
		if err != nil {
			return cover.Gaps{GapOf("the topics", err)}
		}
		return l.gaps()
	}
	const what = "topics that the user may not describe, if there are any"
	names, enforced, failed := r.Denials(ctx, kmsg.ACLResourceTypeTopic)
	if !enforced {
		return nil
	}
	unused := "tidemark-probe-" + rand.Text()
	l, err := r.layout(ctx, append(names, unused))
	if err != nil {
		return cover.Gaps{GapOf(what, err)}
	}
	for _, t := range l.Topics {
		switch {
		case denied(t.Err) && t.Name == unused:
			return cover.Gaps{{Cause: cover.Permission, What: what, Why: "the user has Describe only on some topics"}}
		case denied(t.Err):
			return cover.Gaps{{Cause: cover.Permission, What: what, Why: "an ACL denies the user " + t.Name}}
		}
	}
	switch {
	case denied(failed):
		return cover.Gaps{{Cause: cover.Permission, What: what, Why: "without Describe on the cluster, the user cannot see whether an ACL denies one"}}
	case failed != nil:
		return cover.Gaps{GapOf(what, failed)}
	}
	return nil
}

// HasACLs reports whether the cluster checks rights, and so may leave things out of its
// answers. If it cannot be found out, the answer is yes.
func (r *Reader) HasACLs(ctx context.Context) bool {
	_, enforced, _ := r.Denials(ctx, kmsg.ACLResourceTypeTransactionalId)
	return enforced
}
