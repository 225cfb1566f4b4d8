package quota

import (
	"math"
	"net/netip"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// maxMeasured bounds the clients that are remembered. Client ids are free to choose, so a
// client could otherwise use up the memory by changing its own. Beyond the bound, all
// further clients count as one.
const maxMeasured = 10_000

// Client is who sends a request.
type Client struct {
	User     string // the name of the principal
	ClientID string
}

// Core measures clients and compares them with their quotas.
type Core struct {
	opts    config.QuotasConfig
	limits  [kinds]limits
	uses    map[Bucket]*use
	sweptMs int64 // when forget last ran
}

// Bucket names the clients that use one quota together.
type Bucket struct {
	kind   Kind
	shared entity
}

// use is a leaky bucket. Each request adds what it has used, and the quota runs off every
// second. The bucket is as large as the quota of a whole window. If it holds more, the
// client must pause until the excess has run off.
type use struct {
	amount float64
	limit  float64 // the quota, which runs off each second
	atMs   int64
	line   []waiter // for Fetch: the connections whose records were withheld, longest first
}

// New returns a Core without quotas.
func New(o config.QuotasConfig) *Core { return &Core{opts: o, uses: map[Bucket]*use{}} }

// SetLimits replaces all quotas and reports whether there is any. What clients have used
// still counts.
func (c *Core) SetLimits(quotas image.ClientQuotas) bool {
	c.limits = limitsOf(quotas)
	for _, l := range c.limits {
		if len(l) > 0 {
			return true
		}
	}
	clear(c.uses)
	return false
}

func (c *Core) sampleMs() int64 { return int64(c.opts.SampleSeconds) * 1000 }

// windowMs is the length of the window: the time for which a client may save up its
// quota. Kafka measures quota.window.num samples. The current one is not complete, so it
// does not count here.
func (c *Core) windowMs() int64 { return int64(max(c.opts.Samples-1, 1)) * c.sampleMs() }

// BucketOf returns the bucket in which a client is counted, and false if it has no such quota.
func (c *Core) BucketOf(k Kind, who Client) (Bucket, bool) {
	_, shared, ok := c.limits[k].find(who)
	return Bucket{k, shared}, ok
}

// Record adds to what a client has used of a quota, or gives a negative amount back. It returns how long the client must
// pause, in milliseconds. What cannot be refused or held back is added to a debt of at most MaxDebtMs.
func (c *Core) Record(nowMs int64, k Kind, who Client, amount float64) int64 {
	limit, shared, ok := c.limits[k].find(who)
	if !ok {
		return 0
	}
	windowMs := float64(c.windowMs())
	if k == Mutation { // Kafka's TokenBucket counts all samples
		windowMs = float64(c.opts.MutationSamples) * float64(c.opts.MutationSampleSeconds) * 1000
	}
	if !(limit > 0) {
		return int64(windowMs) // nothing is allowed, but every pause must end
	}
	u := c.useOf(nowMs, Bucket{k, shared}, limit)
	if amount > 0 {
		u.holdAtMost(windowMs + float64(c.MaxDebtMs()))
	}
	u.amount = max(u.amount+amount, 0)
	if k == Request {
		// Clients use processor time all the time, so short pauses are enough. A long one
		// would look like a broken connection (ClientRequestQuotaManager). They end a window
		// after the load, when Kafka too has forgotten it.
		u.holdAtMost(2 * windowMs)
		return min(wholeMs(u.heldMs()-windowMs), c.sampleMs())
	}
	return wholeMs(u.heldMs() - windowMs)
}

// wholeMs rounds a pause up to what a response can say.
func wholeMs(ms float64) int64 { return int64(min(max(math.Ceil(ms), 0), math.MaxInt32)) }

// Mutate counts partitions that a client creates or deletes (KIP-599). A client that can be told
// to try again is refused while it is above its quota, and pauseMs is then how long that lasts.
// Any other is never refused, and pauses afterwards.
func (c *Core) Mutate(nowMs int64, who Client, partitions int, refusable bool) (pauseMs int64, ok bool) {
	if !refusable {
		return c.Record(nowMs, Mutation, who, float64(partitions)), true
	}
	if pauseMs = c.Record(nowMs, Mutation, who, 0); pauseMs > 0 {
		return pauseMs, false
	}
	c.Record(nowMs, Mutation, who, float64(partitions))
	return 0, true
}

// Connect counts a new connection from an address (KIP-612). If the address is above its quota,
// the connection does not count, and holdMs is how long to wait before closing it, so that the
// client does not come back at once.
func (c *Core) Connect(nowMs int64, from netip.Addr) (holdMs int64) {
	if len(c.limits[Connection]) == 0 {
		return 0
	}
	who := Client{User: from.Unmap().WithZone("").String()}
	if holdMs = c.Record(nowMs, Connection, who, 1); holdMs > 0 {
		c.Record(nowMs, Connection, who, -1)
	}
	return min(holdMs, c.sampleMs())
}

// Burst returns the most that a client should use of a quota at once: what it may use in a
// whole window. A larger Fetch response would stop the client for longer than that. It
// returns math.MaxInt32 if there is no quota.
func (c *Core) Burst(k Kind, who Client) int32 {
	limit, _, ok := c.limits[k].find(who)
	if !ok {
		return math.MaxInt32
	}
	return int32(min(max(limit, 0)*float64(c.windowMs())/1000, math.MaxInt32))
}

func (u *use) runOff(nowMs int64) {
	u.amount = max(u.amount-u.limit*float64(max(nowMs-u.atMs, 0))/1000, 0)
	u.atMs = nowMs
}

// heldMs returns how long the content of the bucket takes to run off.
func (u *use) heldMs() float64 { return u.amount / u.limit * 1000 }

func (u *use) holdAtMost(ms float64) { u.amount = min(u.amount, u.limit*ms/1000) }

// useOf returns a bucket as it is now, under a limit above 0.
func (c *Core) useOf(nowMs int64, b Bucket, limit float64) *use {
	u := c.find(nowMs, b)
	u.runOff(nowMs)
	limit = min(limit, math.MaxFloat64) // an infinite one cannot be multiplied
	if limit < u.limit {
		u.amount *= limit / u.limit // or what the old quota allowed would be a debt of hours
	}
	u.limit = limit
	return u
}

func (c *Core) find(nowMs int64, m Bucket) *use {
	if u := c.uses[m]; u != nil {
		return u
	}
	if len(c.uses) >= maxMeasured {
		c.forget(nowMs)
	}
	if len(c.uses) >= maxMeasured {
		m.shared = entity{}
		if u := c.uses[m]; u != nil {
			return u
		}
	}
	u := &use{atMs: nowMs}
	c.uses[m] = u
	return u
}

// forget drops the clients whose bucket is empty: they could use the quota of a whole
// window again. It does so at most once in the time of a sample
// (quota.window.size.seconds).
func (c *Core) forget(nowMs int64) {
	if nowMs-c.sweptMs < c.sampleMs() {
		return
	}
	c.sweptMs = nowMs
	for m, u := range c.uses {
		if u.runOff(nowMs); u.amount == 0 {
			delete(c.uses, m)
		}
	}
}
