package handlers

import (
	"net/netip"
	"strings"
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

	mu   sync.Mutex // guards core
	core *quota.Core
}

// NewQuotas returns Quotas without limits. nowMs is a clock that nobody sets.
func NewQuotas(o config.QuotasConfig, nowMs func() int64) *Quotas {
	return &Quotas{nowMs: nowMs, core: quota.New(o)}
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
	m.q.mu.Lock()
	defer m.q.mu.Unlock()
	pauseMs, ok := m.q.core.Mutate(m.q.nowMs(), m.who, partitions, m.refusable)
	m.pauseMs.Store(pauseMs)
	return ok
}

// told returns resp with the pause in it. The broker that has forwarded the request enforces it.
func (m *mutations) told(resp kmsg.Response) kmsg.Response {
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
	rest, ok := strings.CutPrefix(r.Header.ClientID, "broker-")
	purpose := strings.TrimLeft(rest, "0123456789")
	return ok && (purpose == "-txn" || purpose == "-fetcher") && b.fromNode(r, Listing)
}

// use is what a request takes from a quota besides processor time.
type use struct {
	kind      quota.Kind
	sizeBytes int
}

// throttle counts what a request has used. If its client is above a quota, throttle stops
// reading from the connection, and returns the pause in milliseconds for the answer. Most
// requests use processor time only.
func (d *dispatcher[H]) throttle(r *network.Request, uses ...use) int32 {
	q := d.quotas
	if q == nil || !q.any.Load() || d.exempt(r) {
		return 0
	}
	who, now := clientOf(r), q.nowMs()
	q.mu.Lock()
	pauseMs := int64(0)
	if e := d.open[r.Header.Key]; e != nil && !e.waits {
		pauseMs = q.core.Record(now, quota.Request, who, 100*r.HandleTime().Seconds())
	}
	for _, u := range uses {
		pauseMs = max(pauseMs, q.core.Record(now, u.kind, who, float64(u.sizeBytes)))
	}
	q.mu.Unlock()
	if pauseMs > 0 {
		r.Throttle(time.Duration(pauseMs) * time.Millisecond)
	}
	return int32(pauseMs)
}

type throttledResponse interface {
	kmsg.ThrottleResponse
	kmsg.SetThrottleResponse
}

// respond is the last step of a request: it throttles the client if necessary and answers.
func (d *dispatcher[H]) respond(r *network.Request, resp kmsg.Response, uses ...use) {
	if ms := d.throttle(r, uses...); ms > 0 {
		if t, ok := resp.(throttledResponse); ok {
			byController, _ := t.Throttle()
			t.SetThrottle(max(ms, byController))
		}
	}
	r.Respond(resp)
}
