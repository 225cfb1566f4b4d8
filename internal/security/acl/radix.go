package acl

import (
	"slices"
	"strings"
)

// radix is a node of a persistent radix tree, and the tree below it. nil is the empty tree. A node never
// changes once it is in a tree: an update copies the path to its key.
type radix[V any] struct {
	label    string // the part of the key between the parent and this node
	firsts   string // the first byte of each child's label, ascending
	children []*radix[V]
	value    V
	set      bool
}

// child returns the node that the start of key leads to, or nil. Its label may not match any further.
func (n *radix[V]) child(key string) *radix[V] {
	if key == "" {
		return nil
	}
	if i := strings.IndexByte(n.firsts, key[0]); i >= 0 {
		return n.children[i]
	}
	return nil
}

// along calls visit for each value whose key is a prefix of key, or key itself, the shortest first.
func (n *radix[V]) along(key string, visit func(value *V, whole bool)) {
	for ; n != nil && strings.HasPrefix(key, n.label); n = n.child(key) {
		key = key[len(n.label):]
		if n.set {
			visit(&n.value, key == "")
		}
	}
}

// get returns the value of a key, or the zero value.
func (n *radix[V]) get(key string) (value V) {
	for ; n != nil && strings.HasPrefix(key, n.label); n = n.child(key) {
		if key = key[len(n.label):]; key == "" {
			return n.value
		}
	}
	return value
}

// below returns the tree of all keys that begin with prefix.
func (n *radix[V]) below(prefix string) *radix[V] {
	for ; n != nil; n = n.child(prefix) {
		if strings.HasPrefix(n.label, prefix) {
			return n
		}
		if !strings.HasPrefix(prefix, n.label) {
			break
		}
		prefix = prefix[len(n.label):]
	}
	return nil
}

// each calls yield with all values in the order of their keys, until it returns false.
func (n *radix[V]) each(yield func(*V) bool) bool {
	if n == nil {
		return true
	}
	if n.set && !yield(&n.value) {
		return false
	}
	for _, c := range n.children {
		if !c.each(yield) {
			return false
		}
	}
	return true
}

// update returns a tree in which key has what change makes of its value. If change returns false, the
// tree does not have the key, and change must return the zero value with it.
func (n *radix[V]) update(key string, change func(V) (V, bool)) *radix[V] {
	next := radix[V]{label: key}
	if n != nil {
		next = n.cutAt(key)
	}
	if rest := key[len(next.label):]; rest == "" {
		next.value, next.set = change(next.value)
	} else {
		next.putChild(rest[0], next.child(rest).update(rest, change))
	}
	switch {
	case next.set || len(next.children) > 1:
		return &next
	case len(next.children) == 0:
		return nil
	}
	merged := *next.children[0]
	merged.label = next.label + merged.label
	return &merged
}

// cutAt returns a copy of n whose label is a prefix of key. If that takes a shorter label, the rest of n
// becomes its child.
func (n *radix[V]) cutAt(key string) radix[V] {
	same := sharedPrefix(key, n.label)
	if same == len(n.label) {
		return *n
	}
	tail := *n
	tail.label = n.label[same:]
	return radix[V]{label: n.label[:same], firsts: tail.label[:1], children: []*radix[V]{&tail}}
}

// putChild adds, replaces or, with nil, removes a child. It leaves the old slice as it is.
func (n *radix[V]) putChild(first byte, c *radix[V]) {
	i, found := slices.BinarySearch([]byte(n.firsts), first)
	switch {
	case found && c != nil:
		n.children = slices.Clone(n.children)
		n.children[i] = c
	case found:
		n.firsts, n.children = n.firsts[:i]+n.firsts[i+1:], slices.Concat(n.children[:i], n.children[i+1:])
	case c != nil:
		n.firsts, n.children = n.firsts[:i]+c.label[:1]+n.firsts[i:], slices.Concat(n.children[:i], []*radix[V]{c}, n.children[i:])
	}
}
