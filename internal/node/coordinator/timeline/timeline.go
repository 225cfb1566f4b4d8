package timeline

import (
	"iter"
	"math"
)

// Latest is the offset to read at for the newest state with all uncommitted changes.
const Latest int64 = math.MaxInt64

// Registry records the uncommitted changes of all maps that belong to it.
type Registry struct {
	changes []change // in offset order, all uncommitted
}

type change struct {
	offset int64
	target versioned
	key    any // the map's own key type
}

type versioned interface {
	forget(key any) // drop the oldest kept value of key
	undo(key any)   // put the newest kept value of key back
}

// Commit makes all changes below offset final.
func (r *Registry) Commit(offset int64) {
	n := 0
	for n < len(r.changes) && r.changes[n].offset < offset {
		r.changes[n].target.forget(r.changes[n].key)
		r.changes[n] = change{}
		n++
	}
	r.changes = r.changes[n:]
	if len(r.changes) == 0 {
		r.changes = nil // free the array: it may have grown large
	}
}

// Revert undoes all changes at or above offset, newest first.
func (r *Registry) Revert(offset int64) {
	for n := len(r.changes); n > 0 && r.changes[n-1].offset >= offset; n-- {
		c := r.changes[n-1]
		c.target.undo(c.key)
		r.changes[n-1] = change{}
		r.changes = r.changes[:n-1]
	}
}

// Pending returns the number of uncommitted changes.
func (r *Registry) Pending() int { return len(r.changes) }

// Map is a map that can be read at an older offset. Create it with NewMap.
//
// It is an interface so that only the package that makes a map compiles its methods; see package sorted.
type Map[K comparable, V any] interface {
	// Set stores v under k, for the record at offset.
	Set(offset int64, k K, v V)
	// Delete removes k, for the record at offset. It does nothing if k is absent.
	Delete(offset int64, k K)
	// Get returns the value of k after all changes below offset asOf. Use Latest for the newest value.
	Get(k K, asOf int64) (V, bool)
	// All yields the entries after all changes below offset asOf, in no particular order. Do
	// not change the map during the iteration.
	All(asOf int64) iter.Seq2[K, V]
	// Len returns the number of entries in the newest state.
	Len() int
}

type versionedMap[K comparable, V any] struct {
	reg     *Registry
	compare func(K, K) int // may be nil
	current table[K, V]
	history table[K, []version[V]] // the value before each uncommitted change, oldest first
}

type version[V any] struct {
	offset  int64 // of the change that replaced this value
	value   V
	present bool
}

// NewMap returns an empty map that belongs to reg.
func NewMap[K comparable, V any](reg *Registry) Map[K, V] {
	return &versionedMap[K, V]{reg: reg}
}

// NewCompactMap is NewMap for keys that have an order. Up to a few hundred entries take less memory.
func NewCompactMap[K comparable, V any](reg *Registry, compare func(K, K) int) Map[K, V] {
	return &versionedMap[K, V]{reg: reg, compare: compare}
}

func (m *versionedMap[K, V]) Set(offset int64, k K, v V) {
	m.keep(offset, k)
	m.current.set(m.compare, k, v)
}

func (m *versionedMap[K, V]) Delete(offset int64, k K) {
	if _, ok := m.current.get(m.compare, k); !ok {
		return
	}
	m.keep(offset, k)
	m.current.remove(m.compare, k)
}

func (m *versionedMap[K, V]) keep(offset int64, k K) {
	old, ok := m.current.get(m.compare, k)
	m.setVersions(k, append(m.versions(k), version[V]{offset: offset, value: old, present: ok}))
	m.reg.changes = append(m.reg.changes, change{offset: offset, target: m, key: k})
}

func (m *versionedMap[K, V]) versions(k K) []version[V] {
	h, _ := m.history.get(nil, k)
	return h
}

func (m *versionedMap[K, V]) setVersions(k K, h []version[V]) {
	if len(h) == 0 {
		m.history.remove(nil, k)
		return
	}
	m.history.set(nil, k, h)
}

// replaced returns what k had at asOf, if it was changed since.
func (m *versionedMap[K, V]) replaced(k K, asOf int64) (old version[V], isChanged bool) {
	for _, h := range m.versions(k) {
		if h.offset >= asOf {
			return h, true
		}
	}
	return old, false
}

func (m *versionedMap[K, V]) Get(k K, asOf int64) (V, bool) {
	if old, isChanged := m.replaced(k, asOf); isChanged {
		return old.value, old.present
	}
	return m.current.get(m.compare, k)
}

func (m *versionedMap[K, V]) All(asOf int64) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for k, v := range m.current.all {
			if _, isChanged := m.replaced(k, asOf); !isChanged && !yield(k, v) {
				return
			}
		}
		for k := range m.history.all {
			if old, _ := m.replaced(k, asOf); old.present && !yield(k, old.value) {
				return
			}
		}
	}
}

func (m *versionedMap[K, V]) Len() int { return m.current.size() }

func (m *versionedMap[K, V]) forget(key any) {
	k := key.(K)
	m.setVersions(k, m.versions(k)[1:])
}

func (m *versionedMap[K, V]) undo(key any) {
	k := key.(K)
	h := m.versions(k)
	if last := h[len(h)-1]; last.present {
		m.current.set(m.compare, k, last.value)
	} else {
		m.current.remove(m.compare, k)
	}
	m.setVersions(k, h[:len(h)-1])
}
