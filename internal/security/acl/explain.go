package acl

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Part is a part of an entry that can keep it from matching.
type Part int8

// Parts, with the likelier mistakes first.
const (
	PartHost Part = iota + 1
	PartOperation
	PartPrincipal
	PartName // or the pattern
)

// String returns the part's name.
func (p Part) String() string { return nameOf(int8(p), "host", "operation", "principal", "name") }

// Miss is an ALLOW that would match but for one part.
type Miss struct {
	Entry   Entry
	Differs Part
}

// NearestMiss explains a NoMatch. It returns the ALLOW that is most likely meant for the question: one
// for another host, for another operation, for a principal that is written almost alike, or for the
// most similar name. It reads all entries of the resource's type, so it is not for the path of requests.
func (p *Policy) NearestMiss(who Client, op Operation, res Resource) (Miss, bool) {
	var best Miss
	bestShared := 0
	who.Address = plain(who.Address)
	consider := func(rules *[]*rule) bool {
		for _, r := range *rules {
			part, shared := r.miss(who, op, res), sharedPrefix(r.Name, res.Name)
			if part != 0 && (best.Differs == 0 || part < best.Differs || part == best.Differs && shared > bestShared) {
				best, bestShared = Miss{r.Entry, part}, shared
			}
		}
		return true
	}
	p.Index.tree(res.Type).each(func(n *named) bool { return n.literal.each(consider) && n.prefixed.each(consider) })
	return best, best.Differs != 0
}

// miss returns the only part in which an ALLOW differs from a question, or 0.
func (r *rule) miss(who Client, op Operation, res Resource) (only Part) {
	isFor := r.isFor(who.Principal)
	if r.Permission != Allow || !isFor && !r.resembles(who.Principal) {
		return 0
	}
	matches := [...]bool{PartHost: r.isFrom(who), PartOperation: r.Operation.Implies(op), PartPrincipal: isFor, PartName: r.Covers(res)}
	for part := PartHost; part <= PartName; part++ {
		if !matches[part] {
			if only != 0 {
				return 0
			}
			only = part
		}
	}
	return only
}

// resembles reports whether the entry may have been meant for a principal. It differs in case or spaces,
// or one of the two is the first part of the other: of a certificate's subject, or of NAME@REALM.
func (r *rule) resembles(who principal.Principal) bool {
	short := func(name string) string {
		if end := strings.IndexAny(name, ",@/"); end >= 0 {
			name = name[:end]
		}
		return strings.TrimPrefix(strings.ToLower(strings.TrimSpace(name)), "cn=")
	}
	return short(principalName(r.Principal)) == short(who.Name)
}

func sharedPrefix(a, b string) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
