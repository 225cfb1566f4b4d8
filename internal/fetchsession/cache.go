package fetchsession

import (
	"cmp"

	"github.com/tidwall/btree"
)

// Options are the limits of a Cache.
type Options struct {
	// MaxSessions is max.incremental.fetch.session.cache.slots. Default 1000.
	MaxSessions int
	// MaxPartitions bounds the partitions of all sessions together, because each takes
	// about 230 bytes. MaxSessionPartitions bounds those of one session, because the
	// caller holds its lock while it goes through them. A client that asks for more is
	// served without a session. Defaults 200,000 and 10,000.
	MaxPartitions, MaxSessionPartitions int
	// EvictionMs is the age from which a larger session can evict this one. (A follower's
	// session can evict a consumer's at any age.) A session that was not used for this
	// long can be evicted by any other. Default 120000, which is a constant in Kafka.
	EvictionMs int64
	// Random returns random bits for session ids.
	Random func() uint32
}

// Cache holds the sessions of one broker.
type Cache struct {
	opts     Options
	sessions map[int32]*session
	// lastUsed orders all sessions by their last use. The other two hold the sessions
	// that a new one may evict, the least valuable first: byPrivileged for a new session
	// of a follower, byAll for one of a consumer.
	lastUsed     *btree.BTreeG[*session]
	byAll        *btree.BTreeG[*session]
	byPrivileged *btree.BTreeG[*session]
	partitions   int
	evictions    int64
}

// NewCache returns an empty cache.
func NewCache(opts Options) *Cache {
	if opts.EvictionMs == 0 {
		opts.EvictionMs = 120_000
	}
	if opts.MaxPartitions == 0 {
		opts.MaxPartitions = 200_000
	}
	if opts.MaxSessionPartitions == 0 {
		opts.MaxSessionPartitions = 10_000
	}
	plain := btree.Options{NoLocks: true}
	return &Cache{
		opts: opts, sessions: map[int32]*session{},
		lastUsed: btree.NewBTreeGOptions(func(a, b *session) bool {
			return cmp.Or(cmp.Compare(a.lastUsedMs, b.lastUsedMs), cmp.Compare(a.id, b.id)) < 0
		}, plain),
		byAll:        btree.NewBTreeGOptions(lessEvictable, plain),
		byPrivileged: btree.NewBTreeGOptions(lessEvictable, plain),
	}
}

// lessEvictable orders sessions by their value, the least valuable first: consumers
// before followers, and small sessions before large ones.
func lessEvictable(a, b *session) bool { return compareEvictable(a, b) < 0 }

func compareEvictable(a, b *session) int {
	if a.privileged != b.privileged {
		if b.privileged {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.size, b.size), cmp.Compare(a.id, b.id))
}

// Len returns the number of sessions.
func (c *Cache) Len() int { return len(c.sessions) }

// Partitions returns the number of partitions over all sessions.
func (c *Cache) Partitions() int { return c.partitions }

// Evictions returns the number of evicted sessions.
func (c *Cache) Evictions() int64 { return c.evictions }

// create adds a session, and evicts others if that is necessary and allowed.
func (c *Cache) create(nowMs int64, privileged, usesTopicIDs bool, size int) (*session, bool) {
	if size > c.opts.MaxSessionPartitions {
		return nil, false
	}
	for len(c.sessions) >= c.opts.MaxSessions || c.partitions+size > c.opts.MaxPartitions {
		if !c.evictFor(nowMs, privileged, size) {
			return nil, false
		}
	}
	s := newSession(c.newID(), privileged, usesTopicIDs, nowMs)
	c.sessions[s.id] = s
	return s, true
}

// evictFor evicts one session to make room for a new one: the least recently used one if
// it was idle for longer than EvictionMs, and otherwise the least valuable one, provided
// that the new session is not less valuable.
func (c *Cache) evictFor(nowMs int64, privileged bool, size int) bool {
	oldest, ok := c.lastUsed.Min()
	if !ok {
		return false
	}
	if nowMs-oldest.lastUsedMs > c.opts.EvictionMs {
		c.remove(oldest)
		c.evictions++
		return true
	}
	candidates := c.byAll
	if privileged {
		candidates = c.byPrivileged
	}
	victim, ok := candidates.Min()
	newcomer := &session{privileged: privileged, size: size}
	if !ok || compareEvictable(newcomer, victim) < 0 {
		return false
	}
	c.remove(victim)
	c.evictions++
	return true
}

func (c *Cache) newID() int32 {
	for {
		id := int32(c.opts.Random() & 0x7fffffff)
		if _, taken := c.sessions[id]; !taken && id != invalidID {
			return id
		}
	}
}

// touch records that the session was used, and updates the totals and the eviction trees.
func (c *Cache) touch(s *session, nowMs int64) {
	c.unrank(s)
	s.lastUsedMs = nowMs
	s.size = len(s.partitions)
	c.partitions += s.size
	c.lastUsed.Set(s)
	old := nowMs-s.createdMs > c.opts.EvictionMs
	if !s.privileged || old {
		c.byPrivileged.Set(s)
	}
	if old {
		c.byAll.Set(s)
	}
}

func (c *Cache) unrank(s *session) {
	c.lastUsed.Delete(s)
	c.byAll.Delete(s)
	c.byPrivileged.Delete(s)
	if s.size >= 0 {
		c.partitions -= s.size
	}
}

// remove empties the session too. A Fetch that waits may still point to it, and no limit would
// count its partitions any more.
func (c *Cache) remove(s *session) {
	c.unrank(s)
	delete(c.sessions, s.id)
	s.partitions = nil
	s.order.Init()
}
