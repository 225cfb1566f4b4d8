package controller

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// Limits of ACLs, besides maxRecordsPerUserOp.
const (
	// maxACLs limits those of a cluster. Every node keeps all of them in memory.
	maxACLs = 1_000_000
	// maxACLsCompared limits the work of a DeleteAcls request, during which the controller does nothing
	// else. A filter without a name is compared with every entry.
	maxACLsCompared = 10 * maxACLs
	// maxACLsListed limits its response, which has an entry once for each filter that matches it.
	maxACLsListed = 10 * maxRecordsPerUserOp
)

// CreateACLs stores entries (AclControlManager.createAcls). One that exists already is a success, and
// an invalid one does not keep the others from being stored. All become visible together, so an ALLOW
// is never in force without the DENY that came with it. newID returns random ids.
func (c *Core) CreateACLs(req *kmsg.CreateACLsRequest, newID func() types.UUID) Result[*kmsg.CreateACLsResponse] {
	resp := &kmsg.CreateACLsResponse{Version: req.Version, Results: make([]kmsg.CreateACLsResponseResult, len(req.Creations))}
	stored, added := c.now().ACLs, map[acl.Entry]bool{}
	var records []recordschema.MetadataRecord
	for i := range req.Creations {
		e := acl.Created(&req.Creations[i])
		if err := c.checkNewACL(e); err != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(kerrors.CodeOf(err)), new(kerrors.MessageOf(err))
		} else if !added[e] && !stored.Index().Has(e) {
			added[e] = true
			records = append(records, &recordschema.AccessControlEntryRecord{
				ID: newID(), ResourceType: int8(e.Type), ResourceName: e.Name, PatternType: int8(e.Pattern),
				Principal: e.Principal, Host: e.Host, Operation: int8(e.Operation), PermissionType: int8(e.Permission),
			})
		}
	}
	var tooMany *kerrors.Error
	switch {
	case len(records) > maxRecordsPerUserOp:
		tooMany = kerrors.New(kerrors.PolicyViolation, "one request may create %d ACLs; send several", maxRecordsPerUserOp)
	case len(records) > 0 && stored.Len()+len(records) > maxACLs:
		tooMany = kerrors.New(kerrors.PolicyViolation, "the cluster has %d ACLs, and may have %d; a prefix can replace many names", stored.Len(), maxACLs)
	default:
		return Result[*kmsg.CreateACLsResponse]{Records: records, Response: resp, Atomic: true}
	}
	for i := range resp.Results {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = errCode(tooMany), messagePtr(tooMany)
	}
	return Result[*kmsg.CreateACLsResponse]{Response: resp}
}

// DeleteACLs removes the entries that match any filter, all together (AclControlManager.deleteAcls).
// A request above a limit removes none.
func (c *Core) DeleteACLs(req *kmsg.DeleteACLsRequest) Result[*kmsg.DeleteACLsResponse] {
	resp := &kmsg.DeleteACLsResponse{Version: req.Version, Results: make([]kmsg.DeleteACLsResponseResult, len(req.Filters))}
	d := aclDeleter{index: c.now().ACLs.Index(), removed: map[types.UUID]bool{}}
	for i := range req.Filters {
		f := acl.ToDelete(&req.Filters[i])
		if err := f.Validate(); err != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(kerrors.CodeOf(err)), new(kerrors.MessageOf(err))
		} else if tooMany := d.remove(f, &resp.Results[i]); tooMany != nil {
			for j := range resp.Results {
				resp.Results[j] = kmsg.DeleteACLsResponseResult{ErrorCode: errCode(tooMany), ErrorMessage: messagePtr(tooMany)}
			}
			return Result[*kmsg.DeleteACLsResponse]{Response: resp}
		}
	}
	return Result[*kmsg.DeleteACLsResponse]{Records: d.records, Response: resp, Atomic: true}
}

// aclDeleter holds what the filters of one request share.
type aclDeleter struct {
	index            *acl.Index
	removed          map[types.UUID]bool
	records          []recordschema.MetadataRecord
	compared, listed int
}

func (d *aclDeleter) remove(f acl.Filter, out *kmsg.DeleteACLsResponseResult) *kerrors.Error {
	for id, e := range d.index.Candidates(f) {
		if d.compared++; d.compared > maxACLsCompared {
			return kerrors.New(kerrors.InvalidRequest, "the filters take too long to compare; name their resources, or send fewer")
		}
		if !f.Matches(e) {
			continue
		}
		if !d.removed[id] {
			d.removed[id] = true
			d.records = append(d.records, &recordschema.RemoveAccessControlEntryRecord{ID: id})
		}
		if d.listed++; len(d.records) > maxRecordsPerUserOp || d.listed > maxACLsListed {
			return kerrors.New(kerrors.InvalidRequest, "one request may remove %d ACLs; use narrower filters", maxRecordsPerUserOp)
		}
		out.MatchingACLs = append(out.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
			ResourceType: kmsg.ACLResourceType(e.Type), ResourceName: e.Name, ResourcePatternType: kmsg.ACLResourcePatternType(e.Pattern),
			Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission),
		})
	}
	return nil
}

// checkNewACL refuses a network below the level at which all nodes know them. An older node would pass over a DENY.
func (c *Core) checkNewACL(e acl.Entry) error {
	if strings.Contains(e.Host, "/") {
		if err := c.needLevel(metadataVersionNetworks, "for an ACL whose host is a network"); err != nil {
			return err
		}
	}
	return e.Validate()
}
