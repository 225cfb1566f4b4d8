package timeline

import (
	"maps"
	"slices"
)

// The longest lists, with and without an order of the keys.
const maxSorted, maxUnsorted = 256, 8

// table is a map whose memory follows its content. Go's own takes room for eight entries at least, and never gives any
// back. A coordinator has many thousand maps that are small or empty, because most groups are abandoned.
//
// Its methods take the order of the keys, which may be nil.
type table[K comparable, V any] struct {
	few  []entry[K, V]
	many map[K]V // if it is not nil, it has all entries
	peak int     // of many
}

type entry[K, V any] struct {
	key   K
	value V
}

func (t *table[K, V]) size() int { return len(t.few) + len(t.many) }

// find returns where k is in the list, or where it belongs.
func (t *table[K, V]) find(compare func(K, K) int, k K) (int, bool) {
	if compare != nil {
		return slices.BinarySearchFunc(t.few, k, func(e entry[K, V], k K) int { return compare(e.key, k) })
	}
	for i := range t.few {
		if t.few[i].key == k {
			return i, true
		}
	}
	return len(t.few), false
}

func (t *table[K, V]) get(compare func(K, K) int, k K) (V, bool) {
	if i, found := t.find(compare, k); found {
		return t.few[i].value, true
	}
	v, found := t.many[k]
	return v, found
}

func (t *table[K, V]) set(compare func(K, K) int, k K, v V) {
	longest := maxUnsorted
	if compare != nil {
		longest = maxSorted
	}
	i, found := t.find(compare, k)
	switch {
	case found:
		t.few[i].value = v
	case t.many == nil && len(t.few) < longest:
		t.makeRoom()
		t.few = slices.Insert(t.few, i, entry[K, V]{k, v})
	default:
		if t.many == nil {
			t.rebuild()
		}
		t.many[k] = v
		t.peak = max(t.peak, len(t.many))
	}
}

// makeRoom lets a full list grow by a quarter. Insert would double it.
func (t *table[K, V]) makeRoom() {
	if n := len(t.few); n == cap(t.few) {
		t.few = append(make([]entry[K, V], 0, n+n/4+1), t.few...)
	}
}

func (t *table[K, V]) remove(compare func(K, K) int, k K) {
	if i, found := t.find(compare, k); found {
		t.few = slices.Delete(t.few, i, i+1)
	}
	delete(t.many, k)
	switch {
	case t.size() == 0:
		*t = table[K, V]{}
	case len(t.few) < cap(t.few)/4:
		t.few = slices.Clone(t.few)
	case len(t.many) < t.peak/4:
		t.rebuild()
	}
}

// rebuild moves all entries into a new map.
func (t *table[K, V]) rebuild() {
	many := make(map[K]V, t.size())
	maps.Insert(many, t.all)
	*t = table[K, V]{many: many, peak: len(many)}
}

func (t *table[K, V]) all(yield func(K, V) bool) {
	for i := range t.few {
		if !yield(t.few[i].key, t.few[i].value) {
			return
		}
	}
	for k, v := range t.many {
		if !yield(k, v) {
			return
		}
	}
}
