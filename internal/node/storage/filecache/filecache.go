package filecache

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// DefaultMaxOpen is the number of files kept open when New gets zero.
const DefaultMaxOpen = 1024

// ErrClosed means that the slot was closed for good.
var ErrClosed = errors.New("filecache: slot is closed")

// Cache keeps the files of many slots open, up to a limit.
type Cache struct {
	fs  vfs.FS
	max int

	heldBytes      atomic.Int64 // see held
	heldLimitBytes int64

	mu   sync.Mutex
	ring []*Handle // open files; hand goes round them to pick the next to close
	hand int
}

// New returns a cache that keeps about maxOpen files of fs open. 0 means DefaultMaxOpen.
func New(fs vfs.FS, maxOpen int) *Cache {
	if maxOpen <= 0 {
		maxOpen = DefaultMaxOpen
	}
	return &Cache{fs: fs, max: maxOpen, heldLimitBytes: maxHeldBytes}
}

// FS returns the cache's file system.
func (c *Cache) FS() vfs.FS { return c.fs }

// Open returns the number of open files.
func (c *Cache) Open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.ring)
}

// Namer knows the path of a slot's file. The path may change, but it must remain the same
// file.
type Namer interface {
	// WithPath calls use with the current path, and does not rename the file before use
	// returns. Otherwise the slot could open another file that has got the old name. kind
	// is the number given to Init.
	WithPath(kind uint8, use func(path string) error) error
}

// Slot is one file that is opened on demand. Call Init before using it, and do not copy
// it.
type Slot struct {
	cache   *Cache
	namer   Namer
	kind    uint8
	closed  bool
	missing bool // see NoteMissing

	mu sync.Mutex
	h  *Handle
}

// Init connects the slot to its cache and its file name.
func (s *Slot) Init(c *Cache, n Namer, kind uint8) {
	s.cache, s.namer, s.kind = c, n, kind
}

// NoteMissing says that the file does not exist, so that Acquire need not ask the file system until it
// has created it. Call it before the slot is used.
func (s *Slot) NoteMissing() { s.missing = true }

// Acquire returns a reference to the open file, and opens it if necessary. With create it
// creates a missing file. Call Release on the result. If the process has no descriptor
// left, the cache closes idle files and tries once more.
func (s *Slot) Acquire(create bool) (*Handle, error) {
	h, err := s.acquire(create)
	if vfs.IsNotOpened(err) && s.cache.CloseIdle() {
		return s.acquire(create)
	}
	return h, err
}

func (s *Slot) acquire(create bool) (*Handle, error) {
	s.mu.Lock()
	if h := s.h; h != nil {
		h.refs.Add(1)
		h.used.Store(true)
		s.mu.Unlock()
		return h, nil
	}
	if s.closed {
		s.mu.Unlock()
		return nil, ErrClosed
	}
	if s.missing && !create {
		s.mu.Unlock()
		return nil, fs.ErrNotExist
	}
	s.missing = false
	var f vfs.File
	err := s.namer.WithPath(s.kind, func(path string) (err error) {
		f, err = s.cache.fs.OpenReadWrite(path, create)
		return err
	})
	if err != nil {
		s.mu.Unlock()
		return nil, err
	}
	h := &Handle{File: f, slot: s}
	h.refs.Store(2) // one for the cache, one for the caller
	h.used.Store(true)
	h.held.from.Store(nothingHeld)
	s.h = h
	s.mu.Unlock()
	s.cache.add(h)
	return h, nil
}

// Drop closes the slot's file when the last reference is released. A later Acquire opens
// it again.
func (s *Slot) Drop() { s.drop(false) }

// Close is like Drop, but a later Acquire fails with ErrClosed.
func (s *Slot) Close() { s.drop(true) }

func (s *Slot) drop(forGood bool) {
	s.mu.Lock()
	h := s.h
	s.h = nil
	s.closed = s.closed || forGood
	s.mu.Unlock()
	if h != nil {
		s.cache.remove(h)
		h.Release()
	}
}

// maxTries bounds the work for one new file. Thousands may be in use, because they wait for their fsync.
// The next file goes on where this one has stopped.
const maxTries = 256

// add counts a newly opened file and evicts others if there are too many.
func (c *Cache) add(h *Handle) {
	c.mu.Lock()
	if h.gone { // dropped before it got here
		c.mu.Unlock()
		return
	}
	h.at = len(c.ring)
	c.ring = append(c.ring, h)
	victims := c.evict(c.max, h, min(2*len(c.ring), maxTries))
	c.mu.Unlock()
	release(victims)
}

// CloseIdle closes idle files until half of the open ones are left. It reports whether it
// closed any.
func (c *Cache) CloseIdle() bool {
	c.mu.Lock()
	victims := c.evict(len(c.ring)/2, nil, 2*len(c.ring))
	c.mu.Unlock()
	release(victims)
	return len(victims) > 0
}

// evict removes idle files from the ring until at most most are left, beginning with
// those not used for long (clock algorithm). It looks at tries files at most, and never
// removes keep. The caller holds c.mu, and must release the result after unlocking it.
func (c *Cache) evict(most int, keep *Handle, tries int) []*Handle {
	var victims []*Handle
	for ; len(c.ring) > most && tries > 0; tries-- {
		if c.hand >= len(c.ring) {
			c.hand = 0
		}
		v := c.ring[c.hand]
		if v == keep || v.used.Swap(false) || !v.detach() {
			c.hand++
			continue
		}
		c.unlink(v)
		victims = append(victims, v)
	}
	return victims
}

func release(handles []*Handle) {
	for _, h := range handles {
		h.Release()
	}
}

// detach takes an idle handle away from its slot. It returns false if the handle is in
// use.
func (h *Handle) detach() bool {
	h.slot.mu.Lock()
	defer h.slot.mu.Unlock()
	if h.slot.h != h || h.refs.Load() != 1 {
		return false
	}
	h.slot.h = nil
	return true
}

func (c *Cache) remove(h *Handle) {
	c.mu.Lock()
	c.unlink(h)
	c.mu.Unlock()
}

// unlink removes h from the ring. The caller holds c.mu.
func (c *Cache) unlink(h *Handle) {
	if h.gone {
		return
	}
	h.gone = true
	last := len(c.ring) - 1
	if h.at > last || c.ring[h.at] != h {
		return // not added yet
	}
	c.ring[h.at] = c.ring[last]
	c.ring[h.at].at = h.at
	c.ring[last] = nil
	c.ring = c.ring[:last]
}

// Handle is a counted reference to an open file.
type Handle struct {
	vfs.File
	slot *Slot
	refs atomic.Int32
	used atomic.Bool
	held held
	gone bool // guarded by Cache.mu
	at   int  // place in the ring, guarded by Cache.mu
}

// Retain adds a reference.
func (h *Handle) Retain() { h.refs.Add(1) }

// Release drops a reference. The last one closes the file.
func (h *Handle) Release() {
	if n := h.refs.Add(-1); n == 0 {
		h.dropHeld()
		_ = h.File.Close() // whatever must be durable was fsynced before
	} else if n < 0 {
		panic("filecache: released more often than taken")
	}
}
