package store

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"sync"
)

const (
	// filesPerShelf is how many files share the bound of a shelf. The oldest makes room for a new one.
	filesPerShelf = 4
	// maxWaitingBytes limits what waits in memory for one shelf. So does the size of one of its files.
	maxWaitingBytes = 4 << 20
)

// Shelf is a part of a history with a bound of its own. Once it is full, it has about three quarters of MaxBytes or more.
type Shelf struct {
	// Name has only small letters.
	Name     string
	MaxBytes int64
	// Durable has each write fsynced.
	Durable bool
}

func (s Shelf) fileBytes() int64 { return s.MaxBytes / filesPerShelf }

// shelf is the state of a Shelf. Store.mu guards it.
type shelf struct {
	Shelf
	// writing is what Flush has taken from waiting, and has yet to write.
	writing      []entry
	waiting      []entry
	waitingBytes int64 // of both
}

// file is the part of a file that Flush has finished.
type file struct {
	number    int64
	sizeBytes int64
}

// Store is a history in one directory. Only one process may write it.
type Store struct {
	files Files
	dirty chan struct{}

	disk sync.Mutex

	mu      sync.Mutex
	shelves []*shelf
	// known has the files of each shelf, the oldest first. It is nil until the directory has been read.
	known map[string][]file
}

// New returns the store in files. It does no I/O.
func New(files Files) *Store {
	return &Store{files: files, dirty: make(chan struct{}, 1)}
}

// Dirty gets a value when there is something new for Flush.
func (s *Store) Dirty() <-chan struct{} { return s.dirty }

func (s *Store) shelfOf(of Shelf) *shelf {
	for _, sh := range s.shelves {
		if sh.Name == of.Name {
			return sh
		}
	}
	sh := &shelf{Shelf: of}
	s.shelves = append(s.shelves, sh)
	return sh
}

// Append adds an entry, and keeps payload. That is text without a line break, of at most MaxPayloadBytes. Anything else,
// and what does not fit into memory, leaves a gap.
func (s *Store) Append(to Shelf, atMs int64, payload []byte) {
	e := entry{atMs, payload}
	valid := len(payload) <= MaxPayloadBytes && !bytes.ContainsAny(payload, "\n\x00")
	s.mu.Lock()
	defer s.mu.Unlock()
	sh := s.shelfOf(to)
	if !valid || sh.waitingBytes+e.sizeBytes() > min(maxWaitingBytes, sh.fileBytes()) {
		e.payload = nil
	}
	if n := len(sh.waiting); n > 0 && len(e.payload) == 0 && len(sh.waiting[n-1].payload) == 0 {
		sh.waiting[n-1].atMs = max(sh.waiting[n-1].atMs, atMs)
		return
	}
	sh.waiting = append(sh.waiting, e)
	sh.waitingBytes += e.sizeBytes()
	select {
	case s.dirty <- struct{}{}:
	default:
	}
}

func (s *Store) isLoaded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known != nil
}

// load reads the directory, unless that has been done.
func (s *Store) load() error {
	if s.isLoaded() {
		return nil
	}
	names, err := s.files.List()
	if err != nil {
		return err
	}
	known := map[string][]file{}
	for _, name := range names {
		of, number, ok := parseFileName(name)
		if !ok {
			continue
		}
		size, err := s.sizeOf(name)
		if err != nil {
			return err
		}
		known[of] = append(known[of], file{number, size})
		slices.SortFunc(known[of], func(a, b file) int { return int(a.number - b.number) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known == nil {
		s.known = known
	}
	return nil
}

func (s *Store) sizeOf(name string) (int64, error) {
	size, err := s.files.Size(name)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return size, err
}

// Flush writes what waits. After an error, the next call tries again.
func (s *Store) Flush() error {
	s.disk.Lock()
	defer s.disk.Unlock()
	err := s.load()
	if err != nil {
		return err
	}
	s.mu.Lock()
	shelves := slices.Clone(s.shelves)
	s.mu.Unlock()
	for _, sh := range shelves {
		err = errors.Join(err, s.flush(sh))
	}
	return err
}
