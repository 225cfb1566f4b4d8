package sorted

import (
	"cmp"

	"github.com/tidwall/btree"
)

// Map holds values in the order of their keys.
type Map[K, V any] interface {
	Get(key K) (V, bool)
	// GetMut is Get for a caller that will change what the value points to. If V has a method Copy, and a copy of the
	// map shares the value, this map gets a value of its own first.
	GetMut(key K) (V, bool)
	Len() int
	Set(key K, value V)
	Delete(key K) (deleted V, ok bool)
	// Scan yields all entries in order.
	Scan(yield func(K, V) bool)
	// Ascend yields the entries whose key is not less than from, in order.
	Ascend(from K, yield func(K, V) bool)
	// Copy returns an independent map in constant time. It counts as a change of this one.
	Copy() Map[K, V]
	// Fork is Copy for a map that will never change again. It only reads this one.
	Fork() Map[K, V]
}

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return naturalMap[K, V]{new(btree.Map[K, V])} }

type naturalMap[K cmp.Ordered, V any] struct{ tree *btree.Map[K, V] }

func (m naturalMap[K, V]) Get(key K) (V, bool)                  { return m.tree.Get(key) }
func (m naturalMap[K, V]) GetMut(key K) (V, bool)               { return m.tree.GetMut(key) }
func (m naturalMap[K, V]) Len() int                             { return m.tree.Len() }
func (m naturalMap[K, V]) Set(key K, value V)                   { m.tree.Set(key, value) }
func (m naturalMap[K, V]) Delete(key K) (V, bool)               { return m.tree.Delete(key) }
func (m naturalMap[K, V]) Scan(yield func(K, V) bool)           { m.tree.Scan(yield) }
func (m naturalMap[K, V]) Ascend(from K, yield func(K, V) bool) { m.tree.Ascend(from, yield) }
func (m naturalMap[K, V]) Copy() Map[K, V]                      { return naturalMap[K, V]{m.tree.Copy()} }

func (m naturalMap[K, V]) Fork() Map[K, V] {
	header := *m.tree // Copy writes to the header that it is called on
	return naturalMap[K, V]{header.Copy()}
}
