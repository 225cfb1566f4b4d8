package handlers

import (
	"net/netip"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var root = principal.User("root")

// enforcing returns an authorizer that has loaded some entries. Its super user is root.
func enforcing(t testing.TB, entries ...acl.Entry) *Authorizer {
	t.Helper()
	a := NewAuthorizer(config.AuthorizerConfig{Enabled: true})
	a.policy.Store(&acl.Policy{Index: acl.NewIndex(entries...), SuperUsers: []principal.Principal{root}})
	return a
}

var ann = principal.User("ann")

func allow(op acl.Operation, res acl.Resource) acl.Entry {
	return acl.Entry{Name: res.Name, Type: res.Type, Pattern: acl.Literal, Principal: ann.String(), Host: "*", Operation: op, Permission: acl.Allow}
}

// from returns a request of a client at 10.0.0.7.
func from(who principal.Principal, req kmsg.Request) *network.Request {
	r := inVersion(req.GetVersion())
	r.Header.Key, r.Identity = req.Key(), &principal.Identity{Principal: who, Address: netip.MustParseAddrPort("10.0.0.7:1")}
	return r
}

// recordingSink keeps what it is told.
type recordingSink struct {
	observe bool
	checks  []Check
	changes []Change
}

func (w *recordingSink) Decided(c Check) bool { w.checks = append(w.checks, c); return w.observe }
func (w *recordingSink) Changed(c Change)     { w.changes = append(w.changes, c) }

func TestOnlySuperUsersPassUntilTheACLsAreLoaded(t *testing.T) {
	a := NewAuthorizer(config.AuthorizerConfig{Enabled: true, AllowIfNoACL: true, SuperUsers: []principal.Principal{root}})
	c := NewController(ControllerDeps{Authorizer: a, Image: image.Empty})
	fetch := &kmsg.FetchSnapshotRequest{ClusterID: new("another")}
	conn := dial(t, c)
	conn.Send(fetch)
	conn.WantClosed(time.Minute)
	if !a.Allows(&principal.Identity{Principal: root}, acl.ClusterAction, acl.TheCluster) {
		t.Error("a super user has to wait")
	}
	if got := c.envelope(t.Context(), from(root, fetch), &kmsg.EnvelopeRequest{}).ErrorCode; got != int16(kerrors.NotController) {
		t.Errorf("an Envelope gets %v, so its broker does not try again", kerrors.Code(got))
	}
	a.OnMetadata(nil, image.Empty())
	if got := testkit.Do(dial(t, c), fetch, kmsg.NewPtrFetchSnapshotResponse()).ErrorCode; got != int16(kerrors.InconsistentClusterID) {
		t.Errorf("with the ACLs loaded, the request gets %v", kerrors.Code(got))
	}
}

func TestObservedDenials(t *testing.T) {
	w := &recordingSink{observe: true}
	a := enforcing(t)
	a.SetAuditSink(w)
	who := caller{auth: a, r: from(ann, &kmsg.MetadataRequest{})}
	if !who.may(acl.Read, acl.Topic.Named("t")) || !who.sees(acl.Read, acl.Topic.Named("t")) {
		t.Error("an observed denial stands")
	}
	if who.mayEverywhere(acl.Create) {
		t.Error("an observed shortcut hides the narrower question")
	}
	if len(w.checks) != 3 || w.checks[0].Identity.Principal != ann || w.checks[1].Purpose != Listing || w.checks[0].Decision.Allowed() {
		t.Errorf("the sink saw %+v", w.checks)
	}
}

func TestObserveModeGivesNoRightThatOutlastsIt(t *testing.T) {
	a, w := enforcing(t), NewAuditor(nil)
	w.Observe(true)
	a.SetAuditSink(w)
	who := caller{auth: a, r: from(ann, &kmsg.MetadataRequest{})}
	for op, res := range map[acl.Operation]acl.Resource{
		acl.Alter: acl.TheCluster, acl.AlterConfigs: acl.TheCluster, acl.ClusterAction: acl.TheCluster,
		acl.CreateTokens: acl.User.Named("User:bob"), acl.DescribeTokens: acl.User.Named("User:bob"), acl.Describe: acl.DelegationToken.Named("id"),
	} {
		if who.may(op, res) || who.sees(op, res) {
			t.Errorf("%v on %v is only observed", op, res)
		}
	}
}

func TestFetchAsksOnceForEachTopic(t *testing.T) {
	w := &recordingSink{}
	a := enforcing(t, allow(acl.Read, acl.Topic.Named("a")))
	a.SetAuditSink(w)
	for range 2 { // the second request must not get the verdicts of the first
		parts := make([]replica.FetchPartition, 6)
		for i := range parts {
			parts[i].TP.Topic = []string{"a", "b"}[i%2]
		}
		denyUnreadable(caller{auth: a, r: from(ann, &kmsg.FetchRequest{})}, parts)
		for _, p := range parts {
			if (p.Code == kerrors.TopicAuthorizationFailed) != (p.TP.Topic == "b") {
				t.Errorf("%s gets %v", p.TP.Topic, p.Code)
			}
		}
	}
	if len(w.checks) != 4 {
		t.Errorf("%d decisions for two topics in two requests", len(w.checks))
	}
}

func TestAllowingAFetchAllocatesNothing(t *testing.T) {
	a := enforcing(t, allow(acl.Read, acl.Topic.Named("a")))
	a.SetAuditSink(NewAuditor(nil))
	who, parts := caller{auth: a, r: from(ann, &kmsg.FetchRequest{})}, make([]replica.FetchPartition, 8)
	for i := range parts {
		parts[i].TP.Topic = "a"
	}
	if n := testing.AllocsPerRun(1000, func() { denyUnreadable(who, parts) }); n != 0 || parts[0].Code != kerrors.None {
		t.Errorf("%v allocations, and the answer is %v", n, parts[0].Code)
	}
}
