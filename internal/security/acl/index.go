package acl

import (
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Index holds entries, each under an id. The zero value is empty.
type Index struct {
	byName [User + 1]*radix[named] // a tree for each type of resource
	// writers has the entries that allow writing to topics once more, by writerKey. Every idempotent
	// producer asks whether it has one, and should not have to search all topics.
	writers *radix[*rule]
}

// named holds the entries with one name.
type named struct{ literal, prefixed *byPrincipal }

// byPrincipal holds entries under the name of their principal, without its type.
type byPrincipal = radix[[]*rule]

// rule is an entry, prepared for comparing.
type rule struct {
	Entry
	id            types.UUID
	principalType string
	network       netip.Prefix // of Host
}

// NewIndex returns an index of entries that have no ids, such as those of a DescribeAcls response.
func NewIndex(entries ...Entry) Index {
	var x Index
	for i, e := range entries {
		var id types.UUID
		binary.BigEndian.PutUint64(id[:], uint64(i))
		x = x.With(id, e)
	}
	return x
}

// With returns the index with one more entry. No other entry may have the id. An entry whose resource
// type or pattern is unknown applies to nothing, and is left out.
func (x Index) With(id types.UUID, e Entry) Index {
	r := &rule{Entry: e, id: id, network: Network(e.Host)}
	r.principalType, _, _ = strings.Cut(e.Principal, ":")
	return x.update(id, e, r, func(rules []*rule) []*rule { return append(slices.Clip(rules), r) })
}

// Without returns the index without the entry e, which has the id.
func (x Index) Without(id types.UUID, e Entry) Index {
	return x.update(id, e, nil, func(rules []*rule) []*rule {
		return slices.DeleteFunc(slices.Clone(rules), func(r *rule) bool { return r.id == id })
	})
}

// update changes the list to which e belongs. r is the rule of e, or nil if e is removed.
func (x Index) update(id types.UUID, e Entry, r *rule, change func([]*rule) []*rule) Index {
	if e.Type < Topic || e.Type > User || e.Pattern != Literal && e.Pattern != Prefixed {
		return x
	}
	x.byName[e.Type] = x.byName[e.Type].update(e.Name, func(n named) (named, bool) {
		set := n.of(e.Pattern)
		*set = (*set).update(principalName(e.Principal), func(rules []*rule) ([]*rule, bool) {
			if rules = change(rules); len(rules) == 0 {
				return nil, false
			}
			return rules, true
		})
		return n, n != named{}
	})
	if e.Type == Topic && e.Permission == Allow && e.Operation.Implies(Write) {
		x.writers = x.writers.update(writerKey(principalName(e.Principal))+string(id[:]), func(*rule) (*rule, bool) { return r, r != nil })
	}
	return x
}

func (n *named) of(p Pattern) **byPrincipal {
	if p == Prefixed {
		return &n.prefixed
	}
	return &n.literal
}

func principalName(principal string) string {
	_, name, _ := strings.Cut(principal, ":")
	return name
}

// writerKey returns the start of the keys of a principal's name in Index.writers. The entry's id follows.
func writerKey(name string) string { return name + "\x00" }

func (x *Index) tree(t ResourceType) *radix[named] {
	if t < Topic || t > User {
		return nil
	}
	return x.byName[t]
}

// Has reports whether the index has an entry, under any id.
func (x *Index) Has(e Entry) bool {
	n := x.tree(e.Type).get(e.Name)
	return slices.ContainsFunc((*n.of(e.Pattern)).get(principalName(e.Principal)), func(r *rule) bool { return r.Entry == e })
}

// covering calls visit with each set of entries that are about a resource, whoever they are for.
func (x *Index) covering(r Resource, visit func(*byPrincipal)) {
	tree := x.tree(r.Type)
	tree.along(r.Name, func(n *named, whole bool) {
		if n.prefixed != nil {
			visit(n.prefixed)
		}
		if whole && n.literal != nil {
			visit(n.literal)
		}
	})
	if all := tree.get(Wildcard).literal; all != nil && r.Name != Wildcard {
		visit(all)
	}
}

// Candidates yields the entries that f may match, with their ids. Those with the same resource type,
// name and pattern come one after the other. The caller asks Filter.Matches, and so can count the work:
// a filter with a name has few candidates, but one without has all entries of its type.
func (x *Index) Candidates(f Filter) iter.Seq2[types.UUID, Entry] {
	return func(yield func(types.UUID, Entry) bool) {
		more := true
		list := func(rules *[]*rule) bool {
			for _, r := range *rules {
				more = more && yield(r.id, r.Entry)
			}
			return more
		}
		set := func(s *byPrincipal) {
			if f.Principal != nil && f.Name != nil {
				rules := s.get(principalName(*f.Principal))
				list(&rules)
			} else {
				s.each(list)
			}
		}
		both := func(n *named) bool { set(n.literal); set(n.prefixed); return more }
		for t := Topic; t <= User; t++ {
			switch {
			case f.Type != AnyResource && f.Type != t:
			case f.Name == nil:
				x.byName[t].each(both)
			case f.Pattern == Match:
				x.covering(t.Named(*f.Name), set)
			default:
				n := x.byName[t].get(*f.Name)
				both(&n)
			}
		}
	}
}
