package controller

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// aclCore is a core that replays the records of its commands.
type aclCore struct {
	*Core
	t   *testing.T
	ids uint64
}

func newACLCore(t *testing.T) *aclCore { return &aclCore{Core: New(image.Empty(), Options{}, 0), t: t} }

func (c *aclCore) apply(records []recordschema.MetadataRecord, atomic bool) {
	if len(records) > 0 && !atomic {
		c.t.Error("a part of the change could be in force alone")
	}
	for _, r := range records {
		if err := c.Replay(r, 0); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *aclCore) create(entries ...kmsg.CreateACLsRequestCreation) []kmsg.CreateACLsResponseResult {
	r := c.CreateACLs(&kmsg.CreateACLsRequest{Creations: entries}, func() (id types.UUID) {
		c.ids++
		binary.BigEndian.PutUint64(id[:], c.ids)
		return id
	})
	c.apply(r.Records, r.Atomic)
	return r.Response.Results
}

func (c *aclCore) remove(filters ...kmsg.DeleteACLsRequestFilter) []kmsg.DeleteACLsResponseResult {
	r := c.DeleteACLs(&kmsg.DeleteACLsRequest{Filters: filters})
	c.apply(r.Records, r.Atomic)
	return r.Response.Results
}

func readers(prefix string, n int) (all []kmsg.CreateACLsRequestCreation) {
	for i := range n {
		all = append(all, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprint(prefix, i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:ann", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	return all
}

func aclsNamed(name *string) kmsg.DeleteACLsRequestFilter {
	return kmsg.DeleteACLsRequestFilter{ResourceName: name, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
}

func TestInvalidACLsAreRefusedOneByOne(t *testing.T) {
	type creation = kmsg.CreateACLsRequestCreation
	for name, spoil := range map[string]func(*creation){
		"any type":            func(c *creation) { c.ResourceType = kmsg.ACLResourceTypeAny },
		"an unknown type":     func(c *creation) { c.ResourceType = 99 },
		"the pattern match":   func(c *creation) { c.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch },
		"any operation":       func(c *creation) { c.Operation = kmsg.ACLOperationAny },
		"any permission":      func(c *creation) { c.PermissionType = kmsg.ACLPermissionTypeAny },
		"no name":             func(c *creation) { c.ResourceName = "" },
		"another cluster":     func(c *creation) { c.ResourceType = kmsg.ACLResourceTypeCluster },
		"a user without type": func(c *creation) { c.Principal = "ann" },
	} {
		c, entries := newACLCore(t), readers("t", 2)
		spoil(&entries[0])
		if got := c.create(entries...); got[0].ErrorCode != int16(kerrors.InvalidRequest) || got[1].ErrorCode != 0 || c.now().ACLs.Len() != 1 {
			t.Errorf("%s: %+v, and %d are stored", name, got, c.now().ACLs.Len())
		}
	}
}

func TestACLIsStoredAndRemovedOnce(t *testing.T) {
	c, entries := newACLCore(t), readers("t", 2)
	c.create(entries[0], entries[0])
	if got := c.create(entries...); got[0].ErrorCode != 0 || c.now().ACLs.Len() != 2 {
		t.Fatalf("%+v, and %d are stored", got, c.now().ACLs.Len())
	}
	before := c.Image()
	got := c.remove(aclsNamed(new("t0")), kmsg.DeleteACLsRequestFilter{}, aclsNamed(new("t0")))
	if len(got[0].MatchingACLs) != 1 || got[1].ErrorCode != int16(kerrors.InvalidRequest) || len(got[2].MatchingACLs) != 1 {
		t.Errorf("%+v", got)
	}
	gone, kept := acl.Created(&entries[0]), acl.Created(&entries[1])
	if now := c.now().ACLs.Index(); now.Has(gone) || !now.Has(kept) || !before.ACLs.Index().Has(gone) {
		t.Error("the index does not follow the records, or an earlier image does")
	}
	// A node that was away gets the removal as a snapshot without the entry.
	snapshot := image.NewSnapshotDelta(before)
	image.WriteRecords(c.Image(), func(r recordschema.MetadataRecord) bool { return snapshot.Replay(r, 0) == nil })
	if loaded := snapshot.Apply(0, 0).ACLs.Index(); loaded.Has(gone) || !loaded.Has(kept) {
		t.Error("the index does not follow a snapshot")
	}
}

func TestRequestAboveALimitChangesNoACL(t *testing.T) {
	c := newACLCore(t)
	if got := c.create(readers("t", maxRecordsPerUserOp+1)...); got[0].ErrorCode != int16(kerrors.PolicyViolation) || c.now().ACLs.Len() != 0 {
		t.Fatalf("%+v, and %d are stored", got[0], c.now().ACLs.Len())
	}
	c.create(readers("t", maxRecordsPerUserOp)...)
	c.create(readers("u", 1)...)
	slow := []kmsg.DeleteACLsRequestFilter{aclsNamed(new("u0"))}
	for range maxACLsCompared / maxRecordsPerUserOp {
		slow = append(slow, kmsg.DeleteACLsRequestFilter{Host: new("none"), ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1})
	}
	for _, filters := range [][]kmsg.DeleteACLsRequestFilter{{aclsNamed(new("u0")), aclsNamed(nil)}, slow} {
		got := c.remove(filters...)
		if got[0].ErrorCode != int16(kerrors.InvalidRequest) || len(got[0].MatchingACLs) > 0 || c.now().ACLs.Len() != maxRecordsPerUserOp+1 {
			t.Errorf("%d filters: %+v, and %d are left", len(filters), got[0], c.now().ACLs.Len())
		}
	}
}
