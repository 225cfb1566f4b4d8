package membucket

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
)

// Store is an objstore.Store without Copy.
type Store struct {
	objstore.Store

	mu      sync.Mutex
	objects map[string][]byte
	before  func(ctx context.Context, method string) error
}

// New returns an empty store.
func New() *Store {
	return &Store{Store: objstore.Failing(errors.ErrUnsupported), objects: map[string][]byte{}}
}

// Before sets what runs before each PUT, GET, LIST and DELETE. Its error fails the request. It may be nil.
func (s *Store) Before(hook func(ctx context.Context, method string) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before = hook
}

// Objects returns the objects by key.
func (s *Store) Objects() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.objects)
}

// Change replaces every object. It deletes those for which edit returns nil.
func (s *Store) Change(edit func([]byte) []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, data := range s.objects {
		if s.objects[key] = edit(data); s.objects[key] == nil {
			delete(s.objects, key)
		}
	}
}

func (s *Store) do(ctx context.Context, method string, effect func()) error {
	s.mu.Lock()
	before := s.before
	s.mu.Unlock()
	if before != nil {
		if err := before(ctx, method); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	effect()
	return nil
}

// Put implements objstore.Store.
func (s *Store) Put(ctx context.Context, key string, content objstore.Content) error {
	data, err := io.ReadAll(content.Reader)
	if err != nil {
		return err
	}
	return s.do(ctx, "PUT", func() { s.objects[key] = data })
}

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string, position, sizeBytes int64) (io.ReadCloser, error) {
	var data []byte
	if err := s.do(ctx, "GET", func() { data = s.objects[key] }); err != nil {
		return nil, err
	}
	if data == nil {
		return nil, objstore.ErrNotFound
	}
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(data), position, sizeBytes)), nil
}

// List implements objstore.Store.
func (s *Store) List(ctx context.Context, folder string) (entries []objstore.Entry, err error) {
	err = s.do(ctx, "LIST", func() {
		for _, key := range slices.Sorted(maps.Keys(s.objects)) {
			if rest, isWithin := strings.CutPrefix(key, folder); isWithin {
				entries = append(entries, objstore.Entry{Name: strings.SplitAfter(rest, "/")[0]})
			}
		}
	})
	return slices.Compact(entries), err
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	return s.do(ctx, "DELETE", func() { delete(s.objects, key) })
}
