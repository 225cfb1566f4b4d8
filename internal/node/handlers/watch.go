package handlers

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/denials"
	"github.com/tidemark-io/tidemark/internal/node/auth/audit"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Watch is the Watcher of a node. It remembers denials, carries out authorizer.mode=observe, and writes
// the audit log. Both roles of a node share one.
//
// Locks: mu guards the fields below it. A request that an ACL allows does not take it.
type Watch struct {
	log     *audit.Log // nil without one
	routes  []route    // by key
	started time.Time

	observing atomic.Bool // written with mu

	mu            sync.Mutex
	denied, used  denials.List
	observedMs    int64 // before observingFrom
	observingFrom int64
	counts        [denials.Unprotected + 1]int64
}

// NewWatch returns a Watch that enforces until Observe is called. log may be nil.
func NewWatch(log *audit.Log) *Watch {
	return &Watch{log: log, routes: routesByKey(), started: time.Now()}
}

// nowMs is the age of the watch. It is never 0, and a change of the system's time does not affect it.
func (w *Watch) nowMs() int64 { return time.Since(w.started).Milliseconds() + 1 }

// Observe turns observe mode on or off, and reports whether that is a change. What was observed is kept.
func (w *Watch) Observe(on bool) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.observing.Swap(on) == on {
		return false
	}
	if !on {
		w.observedMs += w.nowMs() - w.observingFrom
	}
	w.observingFrom = w.nowMs()
	return true
}

// Counts tells how many requests were denied, how many passed only because of observe mode, and whether that is on.
func (w *Watch) Counts() (denied, observed int64, observing bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts[denials.Denied], w.counts[denials.Observed], w.observing.Load()
}

// observable reports whether observe mode may let a denied request pass. It never hands out power that
// would outlast the mode. ClusterAction makes a client a node, Alter on the cluster changes users, ACLs
// and voters, AlterConfigs on it changes whom the listeners trust, and a token is a login.
func observable(c *Check) bool {
	if c.Decision.Reason == acl.NotLoaded {
		return false
	}
	switch c.Resource.Type {
	case acl.Topic, acl.Group, acl.TransactionalID:
		return true
	case acl.Cluster:
		return c.Operation == acl.Describe || c.Operation == acl.DescribeConfigs
	}
	return false
}

// Decided implements Watcher.
func (w *Watch) Decided(c Check) (observe bool) {
	observing, unprotected := w.observing.Load(), c.Decision.Reason == acl.NoACL
	switch {
	case c.Purpose == Shortcut:
		// The narrower questions tell what the client needs once the cluster has an ACL.
		return observing && unprotected && (c.Operation == acl.Create || c.Operation == acl.Delete)
	case c.Purpose == Listing || isProbe(&c):
		return observing && observable(&c)
	case c.Decision.Allowed():
		if observing && unprotected {
			w.remember(&c, denials.Unprotected)
		}
		w.auditFirst(&c, audit.Access, audit.OK)
		return false
	case observing && observable(&c):
		w.remember(&c, denials.Observed)
		w.auditFirst(&c, audit.Access, audit.OK)
		if w.movesRecords(&c) {
			w.auditFirst(&c, audit.Denial, audit.Observed)
		} else {
			w.audit(&c, audit.Denial, audit.Observed)
		}
		return true
	}
	w.remember(&c, denials.Denied)
	w.audit(&c, audit.Denial, audit.Denied)
	return false
}

func (w *Watch) remember(c *Check, outcome denials.Outcome) {
	list := &w.used
	if outcome == denials.Denied {
		list = &w.denied
	} else if c.Resource == (acl.Resource{Type: acl.Topic}) {
		return // a producer id; the topic that the client then writes to gives it one
	}
	e := denials.Entry{Key: denials.Key{
		Principal: c.Identity.Principal, Host: c.Identity.Address.Addr(), Resource: c.Resource, Operation: c.Operation, Outcome: outcome,
	}, API: -1, Revealing: c.Unnamed}
	if r := c.Request; r != nil {
		e.API, e.ClientID = r.Header.Key, r.Header.ClientID
		e.Revealing = c.Resource.Type == acl.Topic && (c.Unnamed || w.routeOf(r).names.hides(r.Header.Version))
	}
	now := w.nowMs()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[outcome]++
	list.Add(e, now)
}

// routeOf returns the route of a request. The messages of voters have an empty one.
func (w *Watch) routeOf(r *network.Request) *route {
	if key := int(r.Header.Key); key < len(w.routes) {
		return &w.routes[key]
	}
	return &route{}
}

// isProbe reports whether one of our commands asks about a name that nobody uses, to learn whether its user
// sees everything. Nobody needs an ACL for that name.
func isProbe(c *Check) bool {
	return c.Operation == acl.Describe && strings.HasPrefix(c.Resource.Name, types.ProbePrefix)
}

// movesRecords reports whether a question comes again with each batch of records.
func (w *Watch) movesRecords(c *Check) bool {
	return c.Letters != nil || c.Request != nil && w.routeOf(c.Request).audit.access
}

// auditFirst writes an event about records that are read or written: once for each connection, or for each time that
// a share partition is loaded. It allocates nothing afterwards.
func (w *Watch) auditFirst(c *Check, kind audit.Kind, result string) {
	if !w.log.Wants(kind) || !w.movesRecords(c) || kind == audit.Access && !namesATopic(c) {
		return
	}
	use := audit.Use{Kind: kind, Operation: c.Operation.String(), ResourceType: c.Resource.Type.String(), Resource: c.Resource.Name}
	var conn audit.Connection
	if c.Letters != nil {
		conn = c.Letters.Partition
		use.For = c.Letters.SetBy
	} else {
		conn = c.Request.Conn
	}
	if w.log.First(conn, use) {
		w.audit(c, kind, result)
	}
}

// namesATopic reports whether a question is about a topic that exists. Other names have no records, and a client with
// a right on a prefix could fill the log with them. A dead-letter topic may be created right after the question.
func namesATopic(c *Check) bool {
	if c.Resource.Type != acl.Topic || c.Image == nil {
		return false
	}
	_, exists := c.Image.Topics.ByName(c.Resource.Name)
	return exists || c.Letters != nil
}

func (w *Watch) audit(c *Check, kind audit.Kind, result string) {
	if !w.log.Wants(kind) {
		return
	}
	e := eventOf(kind, c.Identity, c.Request)
	e.Result, e.Operation, e.ResourceType, e.Resource = result, c.Operation.String(), c.Resource.Type.String(), c.Resource.Name
	switch {
	case kind != audit.Denial:
	case c.Decision.Entry != nil:
		e.Detail = c.Decision.Entry.String()
	default:
		e.Detail = c.Decision.Reason.String()
	}
	if l := c.Letters; l != nil {
		e.Detail = strings.TrimSuffix(fmt.Sprintf("dead letters of group %s about topic %s; %s", l.Group, l.About, e.Detail), "; ")
		if l.SetBy == "" {
			e.Principal = ""
		}
	}
	w.log.Record(e)
}

// eventOf returns an event with its client. r may be nil.
func eventOf(kind audit.Kind, who *principal.Identity, r *network.Request) audit.Event {
	e := audit.Event{Kind: kind, Principal: who.Principal.String(), Listener: who.Listener, Mechanism: who.Mechanism, ByToken: who.ByToken}
	if a := who.Address; a.Addr().IsValid() {
		e.Host, e.Port = a.Addr().String(), a.Port()
	}
	if r != nil {
		e.API, e.ClientID = kmsg.NameForKey(r.Header.Key), r.Header.ClientID
	}
	return e
}

// LoggedIn writes an attempt to log in to the audit log.
func (w *Watch) LoggedIn(l principal.Login) {
	if !w.log.Wants(audit.Login) {
		return
	}
	e := eventOf(audit.Login, &l.Identity, nil)
	switch e.Result = audit.OK; {
	case l.Err != nil:
		e.Result, e.Principal, e.Claimed, e.Detail = audit.Failed, "", l.Claimed, l.Err.Error()
	case l.Identity.ByToken:
		e.Detail = "token " + l.Identity.TokenID
	}
	e.Again = l.Again
	w.log.Record(e)
}
