package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// Created returns the entry of a CreateAcls request.
func Created(c *kmsg.CreateACLsRequestCreation) Entry {
	return Entry{
		Name: c.ResourceName, Principal: c.Principal, Host: c.Host,
		Type: ResourceType(c.ResourceType), Pattern: Pattern(c.ResourcePatternType), Operation: Operation(c.Operation), Permission: Permission(c.PermissionType),
	}
}

// Deleted returns the entry of a DeleteAcls response.
func Deleted(m *kmsg.DeleteACLsResponseResultMatchingACL) Entry {
	return Entry{
		Name: m.ResourceName, Principal: m.Principal, Host: m.Host,
		Type: ResourceType(m.ResourceType), Pattern: Pattern(m.ResourcePatternType), Operation: Operation(m.Operation), Permission: Permission(m.PermissionType),
	}
}

// ToDelete returns the filter of a DeleteAcls request.
func ToDelete(f *kmsg.DeleteACLsRequestFilter) Filter {
	return Filter{
		Name: f.ResourceName, Principal: f.Principal, Host: f.Host,
		Type: ResourceType(f.ResourceType), Pattern: Pattern(f.ResourcePatternType), Operation: Operation(f.Operation), Permission: Permission(f.PermissionType),
	}
}

// ToDescribe returns the filter of a DescribeAcls request.
func ToDescribe(f *kmsg.DescribeACLsRequest) Filter {
	return Filter{
		Name: f.ResourceName, Principal: f.Principal, Host: f.Host,
		Type: ResourceType(f.ResourceType), Pattern: Pattern(f.ResourcePatternType), Operation: Operation(f.Operation), Permission: Permission(f.PermissionType),
	}
}
