package handlers

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/handlers/quota"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Quotas applies the client quotas of the cluster metadata. Without any, a request costs
// one atomic read.
type Quotas struct {
	nowMs func() int64
	any   atomic.Bool // the cluster has quotas

	mu    sync.Mutex // guards core and lines
	core  *quota.Core
	lines map[quota.Bucket]*produceLine
}

// NewQuotas returns Quotas without limits. nowMs is a clock that nobody sets.
func NewQuotas(o config.QuotasConfig, nowMs func() int64) *Quotas {
	return &Quotas{nowMs: nowMs, core: quota.New(o), lines: map[quota.Bucket]*produceLine{}}
}

// OnMetadata applies changed quotas.
func (q *Quotas) OnMetadata(d *image.Delta, im *image.Image) {
	if !d.ClientQuotasChanged() {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.any.Store(q.core.SetLimits(im.ClientQuotas))
}

// burst returns how much a client should fetch at once.
func (q *Quotas) burst(r *network.Request) int32 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.core.Burst(quota.Fetch, clientOf(r))
}

// record is quota.Core.Record for the client of a request.
func (q *Quotas) record(r *network.Request, k quota.Kind, amount int) (pauseMs int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.core.Record(q.nowMs(), k, clientOf(r), float64(amount))
}

// Connect counts a new connection. If its address is above its quota, Connect returns how long
// to hold the connection before closing it.
func (q *Quotas) Connect(from netip.Addr) time.Duration {
	if !q.any.Load() {
		return 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Duration(q.core.Connect(q.nowMs(), from)) * time.Millisecond
}

// mutations is what one request takes from its client's controller_mutation_rate.
type mutations struct {
	q         *Quotas
	who       quota.Client
	refusable bool // the request's version knows THROTTLING_QUOTA_EXCEEDED
	pauseMs   atomic.Int64
	// partitions adds up a request that is not refusable. It is counted as a whole, so that no part is forgiven.
	partitions atomic.Int64
}

func (q *Quotas) mutations(r *network.Request, refusableSince int16) *mutations {
	return &mutations{q: q, who: clientOf(r), refusable: r.Header.Version >= refusableSince}
}

// admit is a controller.MutationQuota. Internal topics are free, or a small default quota would
// keep groups and transactions from starting.
func (m *mutations) admit(topic string, partitions int) bool {
	if m.q == nil || !m.q.any.Load() || types.IsInternalTopic(topic) {
		return true
	}
	if !m.refusable {
		m.partitions.Add(int64(partitions))
		return true
	}
	return m.count(partitions)
}

func (m *mutations) count(partitions int) bool {
	m.q.mu.Lock()
	defer m.q.mu.Unlock()
	pauseMs, ok := m.q.core.Mutate(m.q.nowMs(), m.who, partitions, m.refusable)
	m.pauseMs.Store(pauseMs)
	return ok
}

// told returns resp with the pause in it. The broker that has forwarded the request enforces it.
func (m *mutations) told(resp kmsg.Response) kmsg.Response {
	if n := m.partitions.Load(); n > 0 {
		m.count(int(n))
	}
	resp.(kmsg.SetThrottleResponse).SetThrottle(int32(m.pauseMs.Load()))
	return resp
}

func clientOf(r *network.Request) quota.Client {
	return quota.Client{User: r.Identity.Principal.Name, ClientID: r.Header.ClientID}
}

// fromPeer reports whether a request is one of another broker's own. A pause would hold up the markers and
// verifications of all clients, which share its connection. The client id counts too, because on an open
// cluster with one listener fromNode is true of everybody.
func (b *Broker) fromPeer(r *network.Request) bool {
	return network.IsBrokerClientID(r.Header.ClientID) && b.fromNode(r, Listing)
}

// limits reports whether a quota may apply to a request.
func (d *dispatcher[H]) limits(r *network.Request) bool {
	return d.quotas != nil && d.quotas.any.Load() && !d.exempt(r)
}

// throttle counts the processor time of a request. pauseMs is what its bytes have earned. If its client is above a
// quota, throttle stops reading from the connection, and returns the pause in milliseconds for the answer.
func (d *dispatcher[H]) throttle(r *network.Request, pauseMs int64) int32 {
	if d.limits(r) {
		e := d.open[r.Header.Key]
		pauseMs = max(pauseMs, d.quotas.countTime(r, e != nil && !e.waits))
	}
	pause(r, pauseMs)
	return int32(pauseMs)
}

// countTime counts the time of a request if that was work. It also fixes the receive buffer of a producer with a quota,
// which is best done at its first request, before the buffer has grown.
func (q *Quotas) countTime(r *network.Request, wasWork bool) (pauseMs int64) {
	who, percent := clientOf(r), 100*r.HandleTime().Seconds()
	q.mu.Lock()
	_, limitsProduce := q.core.BucketOf(quota.Produce, who)
	if wasWork {
		pauseMs = q.core.Record(q.nowMs(), quota.Request, who, percent)
	}
	q.mu.Unlock()
	if limitsProduce {
		r.Conn.FixReceiveBuffer()
	}
	return pauseMs
}

func pause(r *network.Request, ms int64) {
	if ms > 0 {
		r.Throttle(time.Duration(ms) * time.Millisecond)
	}
}

type throttledResponse interface {
	kmsg.ThrottleResponse
	kmsg.SetThrottleResponse
}

// respond is the last step of a request: it throttles the client if necessary and answers.
func (d *dispatcher[H]) respond(r *network.Request, resp kmsg.Response) {
	if ms := d.throttle(r, 0); ms > 0 {
		if t, ok := resp.(throttledResponse); ok {
			byController, _ := t.Throttle()
			t.SetThrottle(max(ms, byController))
		}
	}
	r.Respond(resp)
}
