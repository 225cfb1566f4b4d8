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

// Auditor is the AuditSink of a node. It remembers denials, carries out authorizer.mode=observe, and writes
// the audit log. Both roles of a node share one.
//
// Locks: mu guards the fields below it. A request that an ACL allows does not take it.
type Auditor struct {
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

// NewAuditor returns an Auditor that enforces until Observe is called. log may be nil.
func NewAuditor(log *audit.Log) *Auditor {
	return &Auditor{log: log, routes: routesByKey(), started: time.Now()}
}

// nowMs is the age of the auditor. It is never 0, and a change of the system's time does not affect it.
func (au *Auditor) nowMs() int64 { return time.Since(au.started).Milliseconds() + 1 }

// Observe turns observe mode on or off, and reports whether that is a change. What was observed is kept.
func (au *Auditor) Observe(on bool) (changed bool) {
	au.mu.Lock()
	defer au.mu.Unlock()
	if au.observing.Swap(on) == on {
		return false
	}
	if !on {
		au.observedMs += au.nowMs() - au.observingFrom
	}
	au.observingFrom = au.nowMs()
	return true
}

// Counts tells how many requests were denied, how many passed only because of observe mode, and whether that is on.
func (au *Auditor) Counts() (denied, observed int64, observing bool) {
	au.mu.Lock()
	defer au.mu.Unlock()
	return au.counts[denials.Denied], au.counts[denials.Observed], au.observing.Load()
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

// Decided implements AuditSink.
func (au *Auditor) Decided(c Check) (observe bool) {
	observing, unprotected := au.observing.Load(), c.Decision.Reason == acl.NoACL
	switch {
	case c.Purpose == Shortcut:
		// The narrower questions tell what the client needs once the cluster has an ACL.
		return observing && unprotected && (c.Operation == acl.Create || c.Operation == acl.Delete)
	case c.Purpose == Listing || isProbe(&c):
		return observing && observable(&c)
	case c.Decision.Allowed():
		if observing && unprotected {
			au.remember(&c, denials.Unprotected)
		}
		au.auditFirst(&c, audit.Access, audit.OK)
		return false
	case observing && observable(&c):
		au.remember(&c, denials.Observed)
		au.auditFirst(&c, audit.Access, audit.OK)
		if au.movesRecords(&c) {
			au.auditFirst(&c, audit.Denial, audit.Observed)
		} else {
			au.audit(&c, audit.Denial, audit.Observed)
		}
		return true
	}
	au.remember(&c, denials.Denied)
	au.audit(&c, audit.Denial, audit.Denied)
	return false
}

func (au *Auditor) remember(c *Check, outcome denials.Outcome) {
	list := &au.used
	if outcome == denials.Denied {
		list = &au.denied
	} else if c.Resource == (acl.Resource{Type: acl.Topic}) {
		return // a producer id; the topic that the client then writes to gives it one
	}
	e := denials.Entry{Key: denials.Key{
		Principal: c.Identity.Principal, Host: c.Identity.Address.Addr(), Resource: c.Resource, Operation: c.Operation, Outcome: outcome,
	}, API: -1, Revealing: c.Unnamed}
	if r := c.Request; r != nil {
		e.API, e.ClientID = r.Header.Key, r.Header.ClientID
		e.Revealing = c.Resource.Type == acl.Topic && (c.Unnamed || au.routeOf(r).names.hides(r.Header.Version))
	}
	now := au.nowMs()
	au.mu.Lock()
	defer au.mu.Unlock()
	au.counts[outcome]++
	list.Add(e, now)
}

// routeOf returns the route of a request. The messages of voters have an empty one.
func (au *Auditor) routeOf(r *network.Request) *route {
	if key := int(r.Header.Key); key < len(au.routes) {
		return &au.routes[key]
	}
	return &route{}
}

// isProbe reports whether one of our commands asks about a name that nobody uses, to learn whether its user
// sees everything. Nobody needs an ACL for that name.
func isProbe(c *Check) bool {
	return c.Operation == acl.Describe && strings.HasPrefix(c.Resource.Name, types.ProbePrefix)
}

// movesRecords reports whether a question comes again with each batch of records.
func (au *Auditor) movesRecords(c *Check) bool {
	return c.Letters != nil || c.Request != nil && au.routeOf(c.Request).audit.access
}

// auditFirst writes an event about records that are read or written: once for each connection, or for each time that
// a share partition is loaded. It allocates nothing afterwards.
func (au *Auditor) auditFirst(c *Check, kind audit.Kind, result string) {
	if !au.log.Wants(kind) || !au.movesRecords(c) || kind == audit.Access && !namesATopic(c) {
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
	if au.log.First(conn, use) {
		au.audit(c, kind, result)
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

func (au *Auditor) audit(c *Check, kind audit.Kind, result string) {
	if !au.log.Wants(kind) {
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
	au.log.Record(e)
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
func (au *Auditor) LoggedIn(l principal.Login) {
	if !au.log.Wants(audit.Login) {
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
	au.log.Record(e)
}
