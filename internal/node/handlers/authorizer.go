package handlers

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/share/sharefetch"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Purpose says what follows from a denial.
type Purpose int8

const (
	// Required means that the client gets an error.
	Required Purpose = iota
	// Listing means that something is left out of a response.
	Listing
	// Shortcut means that a narrower question follows, such as Create on a topic after Create on the cluster.
	Shortcut
)

// Check is a question to the authorizer, with its answer.
type Check struct {
	// Request is nil for a question that does not come from one. For an Envelope it is the request
	// inside, whose Conn is that of the broker.
	Request   *network.Request
	Identity  *principal.Identity
	Operation acl.Operation
	// Resource is a topic without a name in the question whether the client may write to any topic.
	Resource acl.Resource
	Purpose  Purpose
	Decision acl.Decision
	// Unnamed means that the client has not sent the name of the topic, although its route lets it.
	Unnamed bool
	// Letters is set if the broker asks in the client's name, before it writes dead letters.
	Letters *sharefetch.LetterUse
	// Image is the newest metadata, or nil before there is any.
	Image *image.Image
}

// Change is a request that changes the cluster, with its result. Only the node that carries it out or
// refuses it reports it, which for most is the active controller.
type Change struct {
	// Request has the client's identity and header, also if a broker has forwarded it.
	Request *network.Request
	// Asked and Answer may hold secrets: salted passwords, tokens, and values of settings.
	Asked  kmsg.Request
	Answer kmsg.Response
}

// AuditSink sees what an Authorizer decides. Its methods run on the path of requests, on many goroutines,
// and must not wait.
type AuditSink interface {
	// Decided is called with each decision. If it returns true for a denial, that is only
	// observed, and the client is served. If it returns true for a shortcut, that is not
	// taken, so the narrower questions follow.
	Decided(Check) (observe bool)
	// Changed is called before the answer is sent, and also on a node that enforces no ACLs.
	Changed(Change)
}

// Authorizer makes all decisions of a node about who may do what. It takes no lock. A nil Authorizer
// allows everything.
type Authorizer struct {
	enforces bool
	sink     AuditSink
	policy   atomic.Pointer[acl.Policy]
	image    atomic.Pointer[image.Image]

	trustsAsNode func(*principal.Identity) bool // nil outside a transition
}

// NewAuthorizer returns an Authorizer that lets only super users pass until the first call of OnMetadata.
func NewAuthorizer(c config.AuthorizerConfig) *Authorizer {
	a := &Authorizer{enforces: c.Enabled}
	a.policy.Store(&acl.Policy{SuperUsers: c.SuperUsers, AllowIfNoACL: c.AllowIfNoACL, Loading: true})
	return a
}

// SetAuditSink sets who is told of decisions and changes. Call it before any request is served.
func (a *Authorizer) SetAuditSink(sink AuditSink) { a.sink = sink }

// OnMetadata puts the ACLs of an image in force. It must get each image before anybody else, so that a
// new topic never shows without the entries that were written before it.
func (a *Authorizer) OnMetadata(_ *image.Delta, im *image.Image) {
	next := *a.policy.Load()
	next.Index, next.Loading = *im.ACLs.Index(), false
	a.policy.Store(&next)
	a.image.Store(im)
}

// Enforces reports whether authorizer.class.name is set. Otherwise everybody may do everything.
func (a *Authorizer) Enforces() bool { return a != nil && a.enforces }

// Policy returns what is in force now. The caller must not change it.
func (a *Authorizer) Policy() *acl.Policy { return a.policy.Load() }

// IsSuperUser reports whether a principal may do everything, which is true of all unless ACLs are enforced.
func (a *Authorizer) IsSuperUser(who principal.Principal) bool {
	return !a.Enforces() || a.Policy().IsSuperUser(who)
}

// Allows reports whether somebody who has not sent a Kafka request may do an operation.
func (a *Authorizer) Allows(who *principal.Identity, op acl.Operation, res acl.Resource) bool {
	return !a.Enforces() || a.decide(Check{Identity: who, Operation: op, Resource: res}, (*acl.Policy).Decide)
}

// decide is the function through which every decision goes.
func (a *Authorizer) decide(c Check, ask func(*acl.Policy, acl.Client, acl.Operation, acl.Resource) acl.Decision) bool {
	if c.Operation == acl.ClusterAction && a.trustsAsNode != nil && a.trustsAsNode(c.Identity) {
		return true // and the sink is not told, or it would propose that as an ACL
	}
	c.Decision = ask(a.policy.Load(), acl.ClientOf(c.Identity), c.Operation, c.Resource)
	c.Image = a.image.Load()
	observed := a.sink != nil && a.sink.Decided(c)
	if c.Purpose == Shortcut {
		return c.Decision.Allowed() && !observed
	}
	return c.Decision.Allowed() || observed
}

func (a *Authorizer) loading() bool { return a.Enforces() && a.Policy().Loading }

func (a *Authorizer) changed(r *network.Request, req kmsg.Request, resp kmsg.Response) {
	if a != nil && a.sink != nil {
		a.sink.Changed(Change{r, req, resp})
	}
}

// caller asks the authorizer about the client of one request.
type caller struct {
	auth *Authorizer
	r    *network.Request
	// unnamed means that the question is about a topic whose name the client has not sent.
	unnamed bool
}

// caller returns the client of a request.
func (d *dispatcher[H]) caller(r *network.Request) caller { return caller{auth: d.auth, r: r} }

// may reports whether the client may do something for which it gets an error otherwise.
func (c caller) may(op acl.Operation, res acl.Resource) bool { return c.ask(Required, op, res) }

// sees reports whether the client may do something that is left out of the response otherwise.
func (c caller) sees(op acl.Operation, res acl.Resource) bool { return c.ask(Listing, op, res) }

// mayEverywhere reports whether the client may do an operation on the cluster that makes questions about
// single resources unnecessary.
func (c caller) mayEverywhere(op acl.Operation) bool { return c.ask(Shortcut, op, acl.TheCluster) }

func (c caller) ask(why Purpose, op acl.Operation, res acl.Resource) bool {
	return !c.auth.Enforces() || c.auth.decide(c.check(why, op, res), (*acl.Policy).Decide)
}

// mayWriteAny reports whether there is a topic that the client may write to.
func (c caller) mayWriteAny() bool {
	return !c.auth.Enforces() || c.auth.decide(c.check(Required, acl.Write, acl.Resource{Type: acl.Topic}),
		func(p *acl.Policy, who acl.Client, _ acl.Operation, _ acl.Resource) acl.Decision {
			return p.DecideWriteAny(who)
		})
}

func (c caller) check(why Purpose, op acl.Operation, res acl.Resource) Check {
	return Check{Request: c.r, Identity: c.r.Identity, Operation: op, Resource: res, Purpose: why, Unnamed: c.unnamed}
}

// noOperations is sent for authorized operations that the client has not asked for.
const noOperations int32 = -1 << 31

// operations returns a bit for each operation that the client may do on a resource (KIP-430).
func (c caller) operations(res acl.Resource) (bits int32) {
	for _, op := range res.Type.Operations() {
		if c.sees(op, res) {
			bits |= 1 << op
		}
	}
	return bits
}

// clusterOperations is like operations, but tells nothing to a client that may not describe the cluster.
func (c caller) clusterOperations() int32 {
	if !c.sees(acl.Describe, acl.TheCluster) {
		return 0
	}
	return c.operations(acl.TheCluster)
}
