package sorted

import "github.com/tidwall/btree"

// Set holds items in the order of a function. Two items are the same if neither is less than the other.
type Set[T any] interface {
	Get(like T) (T, bool)
	Min() (T, bool)
	Len() int
	// Set adds an item, and returns the one that it has replaced.
	Set(item T) (replaced T, ok bool)
	// Load is Set, but faster for items that come in order.
	Load(item T) (replaced T, ok bool)
	Delete(like T) (deleted T, ok bool)
	// Scan yields all items in order.
	Scan(yield func(T) bool)
	// Ascend yields the items that are not less than from, in order.
	Ascend(from T, yield func(T) bool)
	// Descend yields the items that are not greater than from, in reverse order.
	Descend(from T, yield func(T) bool)
	// Copy returns an independent set in constant time. It counts as a change of this one.
	Copy() Set[T]
	// Fork is Copy for a set that will never change again. It only reads this one.
	Fork() Set[T]
}

// NewSet returns an empty set.
func NewSet[T any](less func(a, b T) bool) Set[T] {
	return set[T]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

type set[T any] struct{ tree *btree.BTreeG[T] }

func (s set[T]) Get(like T) (T, bool)               { return s.tree.Get(like) }
func (s set[T]) Min() (T, bool)                     { return s.tree.Min() }
func (s set[T]) Len() int                           { return s.tree.Len() }
func (s set[T]) Set(item T) (T, bool)               { return s.tree.Set(item) }
func (s set[T]) Load(item T) (T, bool)              { return s.tree.Load(item) }
func (s set[T]) Delete(like T) (T, bool)            { return s.tree.Delete(like) }
func (s set[T]) Scan(yield func(T) bool)            { s.tree.Scan(yield) }
func (s set[T]) Ascend(from T, yield func(T) bool)  { s.tree.Ascend(from, yield) }
func (s set[T]) Descend(from T, yield func(T) bool) { s.tree.Descend(from, yield) }
func (s set[T]) Copy() Set[T]                       { return set[T]{s.tree.Copy()} }

func (s set[T]) Fork() Set[T] {
	header := *s.tree // Copy writes to the header that it is called on
	return set[T]{header.Copy()}
}
