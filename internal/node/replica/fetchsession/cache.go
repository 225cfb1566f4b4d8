package fetchsession

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/sorted"
	"github.com/tidemark-io/tidemark/internal/security/principal"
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
	lastUsed     sorted.Set[*session]
	byAll        sorted.Set[*session]
	byPrivileged sorted.Set[*session]
	partitions   int
	evictions    int64
	// held is what the consumers of each principal have. Followers do not count.
	held map[principal.Principal]holding
}

type holding struct{ sessions, partitions int }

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
	return &Cache{
		opts: opts, sessions: map[int32]*session{}, held: map[principal.Principal]holding{},
		lastUsed: sorted.NewSet(func(a, b *session) bool {
			return cmp.Or(cmp.Compare(a.lastUsedMs, b.lastUsedMs), cmp.Compare(a.id, b.id)) < 0
		}),
		byAll:        sorted.NewSet(lessEvictable),
		byPrivileged: sorted.NewSet(lessEvictable),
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
func (c *Cache) create(nowMs int64, owner principal.Principal, privileged, usesTopicIDs bool, size int) (*session, bool) {
	if size > c.opts.MaxSessionPartitions {
		return nil, false
	}
	for len(c.sessions) >= c.opts.MaxSessions || c.partitions+size > c.opts.MaxPartitions {
		if !c.evictFor(nowMs, owner, privileged, size) {
			return nil, false
		}
	}
	s := newSession(c.newID(), privileged, usesTopicIDs, nowMs)
	s.owner = owner
	c.sessions[s.id] = s
	return s, true
}

// evictFor evicts one session to make room for a new one: the least recently used one if
// it was idle for longer than EvictionMs, then one of a principal that has more than half of
// the cache, and otherwise the least valuable one, provided that the new session is not less
// valuable. Such a principal evicts only its own.
func (c *Cache) evictFor(nowMs int64, owner principal.Principal, privileged bool, size int) bool {
	oldest, ok := c.lastUsed.Min()
	if !ok {
		return false
	}
	if nowMs-oldest.lastUsedMs > c.opts.EvictionMs {
		c.remove(oldest)
		c.evictions++
		return true
	}
	greedy := !privileged && c.overHalf(c.held[owner], holding{1, size})
	if !greedy && c.evictOfLargest(owner) {
		return true
	}
	candidates := c.byAll
	if privileged {
		candidates = c.byPrivileged
	}
	victim, ok := candidates.Min()
	newcomer := &session{privileged: privileged, size: size}
	if !ok || compareEvictable(newcomer, victim) < 0 || greedy && victim.owner != owner {
		return false
	}
	c.remove(victim)
	c.evictions++
	return true
}

// overHalf reports whether two holdings together are more than half of the sessions or of the partitions.
func (c *Cache) overHalf(a, b holding) bool {
	return 2*(a.sessions+b.sessions) > c.opts.MaxSessions || 2*(a.partitions+b.partitions) > c.opts.MaxPartitions
}

// evictOfLargest evicts the least recently used session of another principal that has more than half of the cache.
func (c *Cache) evictOfLargest(newcomer principal.Principal) bool {
	var largest []principal.Principal // one by sessions and one by partitions, at most
	for owner, h := range c.held {
		if owner != newcomer && c.overHalf(h, holding{}) {
			largest = append(largest, owner)
		}
	}
	if len(largest) == 0 {
		return false
	}
	var victim *session
	c.lastUsed.Scan(func(s *session) bool {
		victim = s
		return s.privileged || !slices.Contains(largest, s.owner)
	})
	c.remove(victim)
	c.evictions++
	return true
}

// count adds a session to the totals, or with the sign -1 takes it out.
func (c *Cache) count(s *session, sign int) {
	c.partitions += sign * s.size
	if s.privileged {
		return
	}
	h := c.held[s.owner]
	h.sessions += sign
	h.partitions += sign * s.size
	c.held[s.owner] = h
	if h.sessions == 0 {
		delete(c.held, s.owner)
	}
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
	c.count(s, 1)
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
		c.count(s, -1)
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
