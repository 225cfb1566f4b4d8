package handlers

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/denials"
	"github.com/tidemark-io/tidemark/internal/node/auth/audit"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/share/sharefetch"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// hasField reports whether a message has a field with one of the names, at any depth.
func hasField(message reflect.Type, names ...string) bool {
	for message.Kind() == reflect.Pointer || message.Kind() == reflect.Slice {
		message = message.Elem()
	}
	for i := 0; message.Kind() == reflect.Struct && i < message.NumField(); i++ {
		f := message.Field(i)
		for _, name := range names {
			if f.Name == name {
				return true
			}
		}
		if f.IsExported() && hasField(f.Type, names...) {
			return true
		}
	}
	return false
}

func TestEachRouteSaysWhatIsAuditedAndHidden(t *testing.T) {
	for _, r := range routes {
		if r.broker == nil && r.controller == nil {
			continue
		}
		if what := r.unstated(); what != "" {
			t.Errorf("%s does not say %s", r.key.Name(), what)
		}
		if r.broker == nil || r.needs.words == clusterAction.words {
			continue // no topic is asked about
		}
		req, resp := reflect.TypeOf(r.key.Request()), reflect.TypeOf(r.key.Response())
		if hasField(req, "TopicID") && r.names == namesSent && r.key != kmsg.ConsumerGroupHeartbeat { // its ids are not asked about
			t.Errorf("%s has topic ids, and hides no name", r.key.Name())
		}
		if (hasField(req, "Records") || hasField(resp, "Records", "RecordBatches")) && !r.audit.access {
			t.Errorf("%s carries records, and is no access", r.key.Name())
		}
		for _, verb := range []string{"Alter", "Create", "Delete"} {
			if strings.Contains(r.key.Name(), verb) && r.audit.write == nil {
				t.Errorf("%s is no change", r.key.Name())
			}
		}
	}
}

func TestNodeDoesNotStartWithARouteThatSaysNothingOfTheAuditLog(t *testing.T) {
	defer func() {
		if why, _ := recover().(string); !strings.Contains(why, "audit log") {
			t.Errorf("got %q", why)
		}
	}()
	newDispatcher(apis.Broker, nil, func(r *route) handler[*Broker] {
		r.audit = auditRule{} // of a copy
		return r.broker
	})
}

// audited returns an authorizer of a cluster with the topic payroll, and a function that ends its audit log and
// returns the text.
func audited(t *testing.T, entries ...acl.Entry) (a *Authorizer, text func() string) {
	path := filepath.Join(t.TempDir(), "audit.log")
	log, err := audit.Open(audit.Options{
		Path: path, MaxBytes: 1 << 20, MaxFiles: 1, Kinds: []audit.Kind{audit.Access, audit.Denial, audit.Change}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	d := image.NewDelta(image.Empty())
	if err := d.Replay(&recordschema.TopicRecord{Name: "payroll", TopicID: types.UUID{0: 7, 15: 7}}, 0); err != nil {
		t.Fatal(err)
	}
	a = enforcing(t, entries...)
	a.image.Store(d.Apply(0, 0))
	a.SetAuditSink(NewAuditor(log))
	return a, func() string {
		if err := log.Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		b, _ := os.ReadFile(path)
		return string(b)
	}
}

func wantLines(t *testing.T, text string, counts map[string]int) {
	t.Helper()
	for part, n := range counts {
		if strings.Count(text, part) != n {
			t.Errorf("want %d times %s in\n%s", n, part, text)
		}
	}
}

// liveConn returns the connection of a request that a server has received.
func liveConn(t *testing.T) *network.Conn {
	got := make(connOf, 1)
	dial(t, got).Send(&kmsg.MetadataRequest{})
	return <-got
}

type connOf chan *network.Conn

func (c connOf) Handle(_ context.Context, r *network.Request) {
	c <- r.Conn
	r.NoResponse()
}

func TestReadThroughAShareGroupIsAuditedOnce(t *testing.T) {
	a, text := audited(t, allow(acl.Read, acl.Topic.Named("*")))
	r := from(ann, &kmsg.ShareFetchRequest{Version: 1})
	r.Conn = liveConn(t)
	for _, topic := range []string{"payroll", "payroll", "made-up"} {
		caller{auth: a, r: r}.may(acl.Read, acl.Topic.Named(topic))
	}
	wantLines(t, text(), map[string]int{`"event":"access"`: 1, `"api":"ShareFetch","operation":"Read","resource_type":"Topic","resource":"payroll"`: 1})
}

func TestDeadLettersAreAuditedAndNeedTheRightsOfThoseWhoSetThemUp(t *testing.T) {
	a, text := audited(t, allow(acl.Write, acl.Topic.Named("dlq.pay")))
	use := sharefetch.LetterUse{SetBy: "10.0.0.7 User:ann", Group: "g", About: "payroll", Partition: t.Context()}
	for _, tc := range []struct {
		setBy, writeTo string
		want           bool
	}{{use.SetBy, "dlq.pay", true}, {use.SetBy, "dlq.pay", true}, {use.SetBy, "dlq.other", false}, {use.SetBy, "", false}, {"", "", true}} {
		use.SetBy, use.WriteTo = tc.setBy, tc.writeTo
		if a.AllowsLetters(use) != tc.want {
			t.Errorf("%+v", tc)
		}
	}
	wantLines(t, text(), map[string]int{`"event":"access"`: 2, `"event":"denial"`: 2, "User:ann": 3, "dead letters of group g about topic payroll": 4})
	for _, e := range ownDenials(a) {
		if e.Operation == acl.Read && e.Resource.Name != "" {
			t.Errorf("the user learns of %s", e.Resource)
		}
	}
}

func ownDenials(a *Authorizer) []denials.Entry {
	who := caller{auth: a, r: from(ann, &kmsg.DescribeClusterRequest{})}
	return who.ownDenials(denials.Question{Subject: denials.Refusals}, func(q denials.Question) denials.Answer { return a.remembered(1, q) }).Entries
}

func TestOwnDenialsNameOnlyTopicsThatTheClientHasNamed(t *testing.T) {
	for req, want := range map[kmsg.Request]string{
		&kmsg.ShareGroupDescribeRequest{}: "", &kmsg.StreamsGroupDescribeRequest{}: "", &kmsg.ConsumerGroupDescribeRequest{}: "",
		&kmsg.ShareFetchRequest{}: "", &kmsg.ShareAcknowledgeRequest{}: "", &kmsg.FetchRequest{Version: 13}: "",
		&kmsg.FetchRequest{Version: 12}: "payroll", &kmsg.ShareGroupHeartbeatRequest{}: "payroll",
	} {
		a := enforcing(t)
		a.SetAuditSink(NewAuditor(nil))
		caller{auth: a, r: from(ann, req)}.may(acl.Describe, acl.Topic.Named("payroll"))
		if got := ownDenials(a); len(got) != 1 || got[0].Resource.Name != want {
			t.Errorf("%T, version %d: %+v", req, req.GetVersion(), got)
		}
	}
}

func TestRequestThatNamesNothingIsNoChange(t *testing.T) {
	a, text := audited(t)
	for _, r := range routes {
		if r.audit.write != nil && !hasField(reflect.TypeOf(r.key.Request()), "VoterID", "BrokerID", "ControllerID", "HMAC", "Renewers", "Group") {
			req := r.key.Request()
			a.changed(from(ann, req), req, req.ResponseKind())
		}
	}
	wantLines(t, text(), map[string]int{`"event":"change"`: 0})
}
