package purgatory

import (
	"sync"
	"sync/atomic"
)

// watcher connects an entry with one key that it watches. It is an element of the key's
// ring.
type watcher[K comparable] struct {
	entry      *entry[K]
	key        K
	position   int         // of key among the keys of the entry
	prev, next *watcher[K] // guarded by the shard's mu; nil when not linked
}

// shard holds the watch lists of the keys that hash to it. Each list is a ring of
// watchers, and the map points to the oldest one. The map has only keys that somebody
// watches.
type shard[K comparable] struct {
	mu    sync.Mutex
	lists map[K]*watcher[K]
	// linked counts the watchers in lists. MayWatch reads it without the lock.
	linked atomic.Int64
}

func (s *shard[K]) link(w *watcher[K]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.linked.Add(1)
	first := s.lists[w.key]
	if first == nil {
		w.prev, w.next = w, w
		s.lists[w.key] = w
		return
	}
	w.prev, w.next = first.prev, first
	first.prev.next = w
	first.prev = w
}

// unlink removes w from its ring. It does nothing if w is not in one.
func (s *shard[K]) unlink(w *watcher[K]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.next == nil {
		return
	}
	s.linked.Add(-1)
	switch {
	case w.next == w:
		delete(s.lists, w.key)
	case s.lists[w.key] == w:
		s.lists[w.key] = w.next
	}
	w.prev.next, w.next.prev = w.next, w.prev
	w.prev, w.next = nil, nil
}

// snapshot appends the watchers of key to dst, oldest first. The caller can then
// check them without the lock.
func (s *shard[K]) snapshot(key K, dst []*watcher[K]) []*watcher[K] {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.lists[key]
	for w := first; w != nil; {
		dst = append(dst, w)
		if w = w.next; w == first {
			break
		}
	}
	return dst
}
