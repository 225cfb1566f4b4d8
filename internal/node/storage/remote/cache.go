package remote

import (
	"container/list"
	"errors"
	"io"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

const (
	// protectedFor is how long an entry stays after its last use, unless it was read to its end.
	protectedFor = 10 * time.Second
	// idleFor is how long it stays if nobody needs its memory.
	idleFor = time.Minute
	// metaBlock stands for the meta of a slice in a cacheKey.
	metaBlock = -1
)

// cache has the blocks and metas that readers need, within remote.log.cache.bytes. Its mu guards all entries.
type cache struct {
	s *Service

	mu      sync.Mutex
	entries map[cacheKey]*entry
	// usedBytes counts what is in memory or being loaded, and blockBytes the blocks among that.
	usedBytes, blockBytes int64
	// The entries in memory that nobody holds, the least recently used first.
	spent, protected list.List
	queue            []*load // wait for memory, the oldest first
	store            trouble // of all loads together
	janitor          *time.Timer
}

type cacheKey struct {
	p     *Partition
	slice tier.SliceID
	block int
}

// entry is a block or a meta. It is in memory, being loaded, or its load has failed. A block in memory is a
// wire.RangeFile, whose data stays while somebody holds it.
type entry struct {
	c   *cache
	key cacheKey

	data    []byte
	meta    *tier.Meta
	loading bool
	trouble trouble

	chargedBytes int64
	holders      int
	isSpent      bool
	usedAt       time.Time
	place        *list.Element // in spent or protected, or nil
}

func (e *entry) inMemory() bool { return e.data != nil || e.meta != nil }

// Fd implements wire.RangeFile.
func (*entry) Fd() (uintptr, bool) { return 0, false }

// ReadAt implements wire.RangeFile.
func (e *entry) ReadAt(p []byte, position int64) (int, error) {
	n := copy(p, e.data[min(position, int64(len(e.data))):])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Release implements wire.RangeFile.
func (e *entry) Release() {
	c := e.c
	c.mu.Lock()
	defer c.mu.Unlock()
	e.holders--
	c.touch(e)
	c.startQueued()
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.usedBytes
}

// meta returns that of a slice, without its producers, or has it loaded.
func (c *cache) meta(p *Partition, s tier.Slice) (*tier.Meta, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, err := c.demand(load{p: p, slice: s, first: metaBlock})
	if err != nil {
		return nil, err
	}
	return e.meta, nil
}

// block returns block i of a slice, which the caller releases, or has it loaded.
func (c *cache) block(p *Partition, s tier.Slice, meta *tier.Meta, i int) (*entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, err := c.demand(load{p: p, slice: s, meta: meta, first: i})
	if err != nil {
		return nil, err
	}
	e.holders++
	c.touch(e)
	return e, nil
}

// spend notes that a block has been read to its end, so that it may go when it is released. The caller holds it.
func (c *cache) spend(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.isSpent = true
}

// demand returns the first entry of a load if it is in memory. Otherwise it queues the load.
func (c *cache) demand(ld load) (*entry, error) {
	key := ld.keyOf(ld.first)
	e := c.entries[key]
	if e != nil && e.inMemory() {
		c.touch(e)
		return e, nil
	}
	if e == nil && len(c.queue) < maxQueued {
		e = c.add(key)
	}
	if e == nil {
		return nil, c.store.forReader()
	}
	e.usedAt = time.Now()
	if !e.loading && e.trouble.mayTry() {
		e.loading = true
		queued := ld
		queued.entries = []*entry{e}
		c.enqueue(&queued)
	}
	c.startQueued()
	if err := e.trouble.forReader(); !errors.Is(err, ErrLoading) {
		return nil, err
	}
	return nil, c.store.forReader()
}

func (c *cache) add(key cacheKey) *entry {
	e := &entry{c: c, key: key, usedAt: time.Now()}
	c.entries[key] = e
	if c.janitor == nil {
		c.janitor = time.AfterFunc(idleFor, func() { c.dropIdle(time.Now().Add(-idleFor)) })
	}
	return e
}

// touch notes a use of an entry that is in memory, and puts it on the list that it belongs to.
func (c *cache) touch(e *entry) {
	c.unlist(e)
	e.usedAt = time.Now()
	switch {
	case e.holders > 0:
	case e.isSpent:
		e.place = c.spent.PushBack(e)
	default:
		e.place = c.protected.PushBack(e)
	}
}

func (c *cache) unlist(e *entry) {
	if e.place != nil { // a list passes over an element of another one
		c.spent.Remove(e.place)
		c.protected.Remove(e.place)
		e.place = nil
	}
}

// makeRoom drops entries until sizeBytes more fit into limitBytes, and reports whether they do.
func (c *cache) makeRoom(sizeBytes, limitBytes int64) bool {
	for c.usedBytes+sizeBytes > limitBytes {
		oldest := c.spent.Front()
		if oldest == nil {
			oldest = c.protected.Front()
		}
		if oldest == nil {
			return false
		}
		e := oldest.Value.(*entry)
		if !e.isSpent && time.Since(e.usedAt) < protectedFor {
			return false
		}
		c.drop(e)
	}
	return true
}

func (c *cache) charge(e *entry, sizeBytes int64) {
	more := sizeBytes - e.chargedBytes
	e.chargedBytes = sizeBytes
	c.usedBytes += more
	if e.key.block != metaBlock {
		c.blockBytes += more
	}
}

// drop removes an entry that nobody holds or loads.
func (c *cache) drop(e *entry) {
	c.unlist(e)
	c.charge(e, 0)
	free(e.data)
	e.data = nil
	delete(c.entries, e.key)
}

// dropIdle gives back the memory of what was last used before some time. The zero time stands for any.
func (c *cache) dropIdle(before time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries {
		if e.holders == 0 && !e.loading && (before.IsZero() || e.usedAt.Before(before)) {
			c.drop(e)
		}
	}
	if c.janitor == nil {
		return
	}
	c.startQueued()
	if len(c.entries) > 0 && !before.IsZero() {
		c.janitor.Reset(protectedFor)
		return
	}
	c.janitor.Stop()
	c.janitor = nil
}

func allocate(sizeBytes int) ([]byte, error) {
	return unix.Mmap(-1, 0, sizeBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
}

func free(data []byte) {
	if data != nil {
		_ = unix.Munmap(data) // it fails only for memory that is not ours
	}
}
