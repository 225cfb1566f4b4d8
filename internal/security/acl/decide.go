package acl

import (
	"net/netip"
	"slices"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Policy is all that a decision depends on.
type Policy struct {
	Index      Index
	SuperUsers []principal.Principal
	// AllowIfNoACL is allow.everyone.if.no.acl.found.
	AllowIfNoACL bool
	// Loading means that Index may still lack entries.
	Loading bool
}

// Client is who asks.
type Client struct {
	Principal principal.Principal
	Address   netip.Addr
	// AnyBits is the number of bits at the end of Address that are left open. The tools ask so about a whole
	// network, which entries for a part of it do not match.
	AnyBits int
}

// ClientOf returns the part of an identity that entries can name.
func ClientOf(id *principal.Identity) Client {
	return Client{Principal: id.Principal, Address: id.Address.Addr()}
}

// Reason is the rule that has decided.
type Reason int8

// Reasons. The zero value denies.
const (
	NoMatch        Reason = iota // no entry allows it
	DeniedByEntry                // a DENY matches
	NotLoaded                    // the node has not read the entries yet
	SuperUser                    // the principal is in super.users
	AllowedByEntry               // an ALLOW matches, and no DENY
	NoACL                        // the resource has no entry, and allow.everyone.if.no.acl.found is set
)

// String returns the reason in a few words.
func (r Reason) String() string {
	return nameOf(int8(r)+1, "no ACL allows it", "an ACL denies it", "the ACLs are not loaded yet", "super user", "an ACL allows it", "the resource has no ACL")
}

// Decision is the answer to one question.
type Decision struct {
	Reason Reason
	// Entry is the one that has decided, for DeniedByEntry and AllowedByEntry. It belongs to the index,
	// so it may be kept, but not changed.
	Entry *Entry
}

// Allowed reports whether the answer is yes.
func (d Decision) Allowed() bool { return d.Reason >= SuperUser }

// IsSuperUser reports whether a principal may do everything.
func (p *Policy) IsSuperUser(who principal.Principal) bool { return slices.Contains(p.SuperUsers, who) }

// Decide says whether a client may do an operation on a resource.
func (p *Policy) Decide(who Client, op Operation, r Resource) Decision {
	switch {
	case p.IsSuperUser(who.Principal):
		return Decision{Reason: SuperUser}
	case p.Loading:
		return Decision{Reason: NotLoaded}
	}
	s, protected := newSearch(who, op), false
	p.Index.covering(r, func(set *byPrincipal) {
		protected = true
		s.look(set)
	})
	if !protected && p.AllowIfNoACL {
		return Decision{Reason: NoACL}
	}
	return s.found
}

// DecideWriteAny says whether there is a topic that a client may write to, whether it exists or not
// (Authorizer.authorizeByResourceType). Such a client gets a producer id without IdempotentWrite.
func (p *Policy) DecideWriteAny(who Client) Decision {
	switch {
	case p.IsSuperUser(who.Principal):
		return Decision{Reason: SuperUser}
	case p.Loading:
		return Decision{Reason: NotLoaded}
	}
	tree, everywhere := p.Index.byName[Topic], newSearch(who, Write)
	all := tree.get(Wildcard).literal
	if all == nil && p.AllowIfNoACL {
		return Decision{Reason: NoACL}
	}
	if everywhere.look(all); everywhere.found.Reason != NoMatch {
		return everywhere.found
	}
	var d Decision
	try := func(candidate **rule) bool {
		r, s := *candidate, everywhere
		if !r.isFor(s.who.Principal) || !r.isFrom(s.who) {
			return true
		}
		// A DENY of a single name leaves the other names with that prefix.
		tree.along(r.Name, func(n *named, whole bool) {
			if s.look(n.prefixed); whole && r.Pattern == Literal {
				s.look(n.literal)
			}
		})
		d = s.found
		return !d.Allowed()
	}
	if p.Index.writers.below(writerKey(who.Principal.Name)).each(try) {
		p.Index.writers.below(writerKey(Wildcard)).each(try)
	}
	return d
}

// search collects what the entries say to one question.
type search struct {
	who   Client
	op    Operation
	found Decision
}

func newSearch(who Client, op Operation) search {
	who.Address = plain(who.Address)
	return search{who: who, op: op}
}

func (s *search) look(set *byPrincipal) {
	for _, name := range [...]string{s.who.Principal.Name, Wildcard} {
		for _, r := range set.get(name) {
			switch {
			case s.found.Reason == DeniedByEntry:
				return
			case !r.isFor(s.who.Principal) || !r.isFrom(s.who):
			case r.Permission == Allow:
				if r.Operation.Implies(s.op) {
					s.found = Decision{AllowedByEntry, &r.Entry}
				}
			case r.Operation == s.op || r.Operation == All:
				s.found = Decision{DeniedByEntry, &r.Entry}
			}
		}
	}
}

func (r *rule) isFor(who principal.Principal) bool {
	n := len(r.principalType)
	return r.Principal == Everybody || r.principalType == who.Type && len(r.Principal) > n && r.Principal[n+1:] == who.Name
}

// isFrom takes a client whose address is plain.
func (r *rule) isFrom(who Client) bool {
	return r.Host == Wildcard || r.network.Contains(who.Address) && r.network.Bits()+who.AnyBits <= who.Address.BitLen()
}
