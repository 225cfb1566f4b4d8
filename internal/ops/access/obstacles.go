package access

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// Obstacles returns the denials among the ACLs of a target cluster that stop a client which the ACLs of another cluster
// let read, write or describe one of some resources.
func Obstacles(left, target []acl.Entry, resources []acl.Resource) []acl.Entry {
	return slices.DeleteFunc(slices.Clone(target), func(e acl.Entry) bool {
		takes := func(r acl.Resource) bool { return e.Covers(r) && takesAway(e, left, r) }
		return e.Permission != acl.Deny || !slices.ContainsFunc(resources, takes)
	})
}

// takesAway asks the broker's evaluator about each client that a denial and some entries tell apart.
func takesAway(denial acl.Entry, entries []acl.Entry, r acl.Resource) bool {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e acl.Entry) bool {
		sameClient := e.Principal == denial.Principal || e.Principal == acl.Everybody || denial.Principal == acl.Everybody
		return !sameClient || !e.Covers(r)
	})
	before := acl.Policy{Index: acl.NewIndex(entries...)}
	after := acl.Policy{Index: acl.NewIndex(denial)}
	entries = append(entries, denial)
	hosts := hostsIn(entries)
	for _, e := range entries {
		for _, host := range hosts {
			who := clientOf(e.Principal, host)
			for _, op := range []acl.Operation{acl.Read, acl.Write, acl.Describe} {
				denied := slices.Contains(r.Type.Operations(), op) && after.Decide(who, op, r).Reason == acl.DeniedByEntry
				if denied && before.Decide(who, op, r).Allowed() {
					return true
				}
			}
		}
	}
	return false
}
