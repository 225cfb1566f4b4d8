package permissions

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// right is an operation on the cluster, or on the resources of a type that have the prefix of ours.
type right struct {
	op acl.Operation
	on acl.ResourceType
}

func (r right) String() string { return r.op.String() + "-" + r.on.String() }

// prefixes are those of our names. They differ, so a check of the wrong name shows.
var prefixes = map[acl.ResourceType]string{acl.Topic: "t-", acl.Group: "g-", acl.TransactionalID: "x-", acl.User: "User:u-"}

var protected = []acl.ResourceType{acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID, acl.DelegationToken, acl.User}

// need is met by any one of its rights. The first decides which error the client gets.
type need []right

func onT(op acl.Operation) need { return need{{op, acl.Topic}} }
func onG(op acl.Operation) need { return need{{op, acl.Group}} }
func onC(op acl.Operation) need { return need{{op, acl.Cluster}} }
func onX(op acl.Operation) need { return need{{op, acl.TransactionalID}} }

func (n need) or(other need) need { return slices.Concat(n, other) }

// user has some rights and no others or, with allBut, all rights except for some.
type user struct {
	rights []right
	allBut bool
}

var (
	nobody = user{}
	// owner may do everything with our topics, groups and transactional ids, and nothing else.
	owner = user{rights: []right{{acl.All, acl.Topic}, {acl.All, acl.Group}, {acl.All, acl.TransactionalID}}}
)

func (u user) String() string {
	words := []string{"only"}
	if u.allBut {
		words[0] = "all-but"
	}
	for _, r := range u.rights {
		words = append(words, r.String())
	}
	return strings.Join(words, ".")
}

func (u user) has(want right) bool {
	if u.allBut {
		return !slices.Contains(u.rights, want)
	}
	return slices.ContainsFunc(u.rights, func(r right) bool { return r.on == want.on && r.op.Implies(want.op) })
}

// lacks returns the first need that the user does not meet, or nil.
func (u user) lacks(needs []need) need {
	for _, n := range needs {
		if !slices.ContainsFunc(n, u.has) {
			return n
		}
	}
	return nil
}

// acls returns the entries that give the user its rights.
func (u user) acls() (all []kmsg.CreateACLsRequestCreation) {
	permission := acl.Allow
	if u.allBut {
		for _, t := range protected {
			all = append(all, entry(u.String(), acl.Allow, acl.All, t, acl.Wildcard))
		}
		permission = acl.Deny
	}
	for _, r := range u.rights {
		name := prefixes[r.on] + "*"
		if u.allBut && len(u.rights) > 1 {
			name = acl.Wildcard // these are alternatives, and one may be for any name
		}
		all = append(all, entry(u.String(), permission, r.op, r.on, name))
	}
	return all
}

// entry returns an ACL for the user of a certificate. A name that ends with a star is a prefix.
func entry(user string, p acl.Permission, op acl.Operation, t acl.ResourceType, name string) kmsg.CreateACLsRequestCreation {
	pattern := acl.Literal
	if prefix, ok := strings.CutSuffix(name, "*"); t == acl.Cluster {
		name = acl.ClusterName
	} else if ok && prefix != "" {
		pattern, name = acl.Prefixed, prefix
	}
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceType(t), ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternType(pattern),
		Principal: "User:CN=" + user, Host: "*", Operation: kmsg.ACLOperation(op), PermissionType: kmsg.ACLPermissionType(p),
	}
}

// eachRight returns a user for each right there is.
func eachRight(allBut bool) (users []user) {
	for _, t := range protected {
		for _, op := range t.Operations() {
			users = append(users, user{[]right{{op, t}}, allBut})
		}
	}
	return users
}

// borderline returns the users who have just enough for some needs, and those who lack just one of them.
func borderline(needs []need) []user {
	var enough user
	for _, n := range needs {
		enough.rights = append(enough.rights, n[0])
	}
	users := []user{nobody, enough}
	for i, n := range needs {
		users = append(users, user{n, true}, user{rights: slices.Delete(slices.Clone(enough.rights), i, i+1)})
		for _, other := range n[1:] {
			users = append(users, user{rights: slices.Replace(slices.Clone(enough.rights), i, i+1, other)})
		}
	}
	return users
}
