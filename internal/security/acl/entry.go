package acl

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// Operation is what somebody wants to do with a resource.
type Operation int8

// Operations. AnyOperation is for filters, and All for entries.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction // what nodes ask of each other
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// String returns the name that kafka-acls takes.
func (o Operation) String() string {
	return nameOf(int8(o), "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
		"DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit")
}

// Implies reports whether being allowed o includes other. A DENY includes nothing but itself, or all.
func (o Operation) Implies(other Operation) bool {
	switch {
	case o == other || o == All:
		return true
	case other == Describe:
		return o == Read || o == Write || o == Delete || o == Alter
	}
	return other == DescribeConfigs && o == AlterConfigs
}

// ResourceType is a kind of thing that entries protect.
type ResourceType int8

// Types of resources. AnyResource is for filters.
const (
	AnyResource ResourceType = iota + 1
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// String returns Kafka's name of the type.
func (t ResourceType) String() string {
	return nameOf(int8(t), "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User")
}

// Operations returns those that mean something for the type (AclEntry.supportedOperations).
func (t ResourceType) Operations() []Operation {
	switch t {
	case Topic:
		return []Operation{Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs}
	case Group:
		return []Operation{Read, Delete, Describe, DescribeConfigs, AlterConfigs}
	case Cluster:
		return []Operation{Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite}
	case TransactionalID:
		return []Operation{Write, Describe, TwoPhaseCommit}
	case DelegationToken:
		return []Operation{Describe}
	case User:
		return []Operation{CreateTokens, DescribeTokens}
	}
	return nil
}

// Denial returns the error that a client gets for a resource of the type.
func (t ResourceType) Denial() kerrors.Code {
	switch t {
	case Topic:
		return kerrors.TopicAuthorizationFailed
	case Group:
		return kerrors.GroupAuthorizationFailed
	case TransactionalID:
		return kerrors.TransactionalIDAuthorizationFailed
	case DelegationToken, User:
		return kerrors.DelegationTokenAuthorizationFailed
	}
	return kerrors.ClusterAuthorizationFailed
}

// Pattern says how the name of an entry is compared with that of a resource.
type Pattern int8

// Patterns. AnyPattern and Match are for filters.
const (
	AnyPattern Pattern = iota + 1
	Match              // all entries that apply to the resource with this name
	Literal
	Prefixed
)

// String returns the pattern's name.
func (p Pattern) String() string { return nameOf(int8(p), "any", "match", "literal", "prefixed") }

// Permission says whether an entry allows or denies.
type Permission int8

// Permissions. AnyPermission is for filters.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

// String returns the permission's name.
func (p Permission) String() string { return nameOf(int8(p), "ANY", "DENY", "ALLOW") }

// nameOf returns the name of a value of an enumeration that begins with 1.
func nameOf(value int8, names ...string) string {
	if value < 1 || int(value) > len(names) {
		return "unknown(" + strconv.Itoa(int(value)) + ")"
	}
	return names[value-1]
}

const (
	// Wildcard is the host that stands for all hosts, and the literal name that stands for all names.
	Wildcard = "*"
	// Everybody is the principal that stands for all principals, also for those of other types.
	Everybody = "User:*"
	// ClusterName is the name of the only resource of type Cluster.
	ClusterName = "kafka-cluster"
)

// Resource is one thing that somebody may be allowed to use.
type Resource struct {
	Type ResourceType
	Name string
}

// TheCluster is the resource of operations on the whole cluster.
var TheCluster = Resource{Cluster, ClusterName}

// Named returns the resource of this type with a name.
func (t ResourceType) Named(name string) Resource { return Resource{t, name} }

// String returns TYPE:NAME.
func (r Resource) String() string { return r.Type.String() + ":" + r.Name }

// Entry allows or denies an operation on some resources. Entries can be compared with ==.
type Entry struct {
	Name       string // of the resource, or the start of it, or Wildcard
	Principal  string // TYPE:NAME, or Everybody
	Host       string // an address, a network, or Wildcard
	Type       ResourceType
	Pattern    Pattern
	Operation  Operation
	Permission Permission
}

// String returns the entry as a line for people.
func (e Entry) String() string {
	return fmt.Sprintf("%s %q from %q to %s %s %q (%s)", e.Permission, e.Principal, e.Host, e.Operation, e.Type, e.Name, e.Pattern)
}

// Covers reports whether the entry is about a resource.
func (e Entry) Covers(r Resource) bool {
	if e.Pattern == Prefixed {
		return e.Type == r.Type && strings.HasPrefix(r.Name, e.Name)
	}
	return e.Type == r.Type && e.Pattern == Literal && (e.Name == r.Name || e.Name == Wildcard)
}

// Validate returns INVALID_REQUEST for an entry that cannot be stored (AclControlManager.validateNewAcl).
func (e Entry) Validate() error {
	switch {
	case e.Type < Topic || e.Type > User:
		return kerrors.New(kerrors.InvalidRequest, "an ACL cannot have the resource type %s", e.Type)
	case e.Pattern != Literal && e.Pattern != Prefixed:
		return kerrors.New(kerrors.InvalidRequest, "the pattern of an ACL is literal or prefixed, not %s", e.Pattern)
	case e.Operation < All || e.Operation > TwoPhaseCommit:
		return kerrors.New(kerrors.InvalidRequest, "an ACL cannot have the operation %s", e.Operation)
	case e.Permission != Allow && e.Permission != Deny:
		return kerrors.New(kerrors.InvalidRequest, "the permission of an ACL is ALLOW or DENY, not %s", e.Permission)
	case e.Type == Cluster && e.Name != ClusterName:
		return kerrors.New(kerrors.InvalidRequest, "the name of the cluster in an ACL is %s", ClusterName)
	case e.Name == "":
		return kerrors.New(kerrors.InvalidRequest, "an ACL needs the name of a resource; %s stands for all", Wildcard)
	case !strings.Contains(e.Principal, ":"):
		return kerrors.New(kerrors.InvalidRequest, "the principal of an ACL is written TYPE:NAME, for example User:alice")
	case e.Host == "":
		return kerrors.New(kerrors.InvalidRequest, "an ACL needs a host; %s stands for all", Wildcard)
	case strings.Contains(e.Host, "/") && !Network(e.Host).IsValid():
		return kerrors.New(kerrors.InvalidRequest, "the host %q of an ACL is no network; write one like 10.0.0.0/8 or 2001:db8::/32", e.Host)
	}
	return nil
}

// Filter selects entries (AclBindingFilter). A text that is nil matches all. Principal and Host are
// compared as they are written, so "User:*" selects only the entries that say so.
type Filter struct {
	Name       *string
	Principal  *string
	Host       *string
	Type       ResourceType
	Pattern    Pattern
	Operation  Operation
	Permission Permission
}

// Validate returns INVALID_REQUEST for a filter with a number that the protocol does not have.
func (f Filter) Validate() error {
	if f.Type < AnyResource || f.Type > User || f.Pattern < AnyPattern || f.Pattern > Prefixed ||
		f.Operation < AnyOperation || f.Operation > TwoPhaseCommit || f.Permission < AnyPermission || f.Permission > Allow {
		return kerrors.New(kerrors.InvalidRequest, "a filter of ACLs has the resource type %s, the pattern %s, the operation %s and the permission %s",
			f.Type, f.Pattern, f.Operation, f.Permission)
	}
	return nil
}

// Matches reports whether the filter selects an entry.
func (f Filter) Matches(e Entry) bool {
	switch {
	case f.Type != AnyResource && f.Type != e.Type,
		f.Pattern != AnyPattern && f.Pattern != Match && f.Pattern != e.Pattern,
		f.Operation != AnyOperation && f.Operation != e.Operation,
		f.Permission != AnyPermission && f.Permission != e.Permission,
		f.Principal != nil && *f.Principal != e.Principal,
		f.Host != nil && *f.Host != e.Host:
		return false
	case f.Name == nil:
		return true
	case f.Pattern == Match:
		return e.Covers(e.Type.Named(*f.Name))
	}
	return *f.Name == e.Name
}
