package handover

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/back"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// clusterWith starts a cluster with some ACLs, whose topic orders has one record.
func clusterWith(t *testing.T, entries ...acl.Entry) *cluster.Reader {
	t.Helper()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	must(t, err)
	t.Cleanup(fake.Close)
	fake.ControlKey(kmsg.DescribeACLs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := kmsg.NewPtrDescribeACLsResponse()
		resp.Version = req.GetVersion()
		for _, e := range entries {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(e.Type), ResourceName: e.Name, ResourcePatternType: kmsg.ACLResourcePatternType(e.Pattern),
				ACLs: []kmsg.DescribeACLsResponseResourceACL{{
					Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission),
				}},
			})
		}
		return resp, nil, true
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...))
	must(t, err)
	t.Cleanup(cl.Close)
	must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	return cluster.New(cl, time.Minute)
}

// moveOfOrders returns the engine of a change that hands orders over from one cluster to another.
func moveOfOrders(kind staged.Kind, left, target *cluster.Reader) *Engine {
	tools := loop.Tools{Cluster: target, Source: left, Timeout: time.Minute, ClusterFlags: " --context new"}
	if kind == staged.Rollback {
		tools.Cluster, tools.Source = left, target
	}
	p := &staged.Plan{Kind: kind, Handover: &staged.Handover{Mirror: "old", Topics: []back.Topic{{Name: "orders"}}}}
	return New(p, &staged.State{}, tools, nil)
}

func TestErasedAdvisesAWholeCommandForTheClusterThatTakesOver(t *testing.T) {
	both := clusterWith(t)
	for kind, target := range map[staged.Kind]string{staged.Cutover: "new", staged.Rollback: "old"} {
		h := moveOfOrders(kind, both, both)
		l := staged.Log{At: cluster.TopicPartition{Topic: "orders"}, Start: 1, End: 1, Back: back.Progress{Next: 1}}
		h.translated[commitAt{l.At, 1}] = 1
		r := &staged.HandoverReading{Logs: []staged.Log{l}}
		must(t, h.readErased(t.Context(), r, "orders", 1))
		want := `"tidemark topic empty orders --partition 0 --before 1 --context ` + target + `"`
		if got := strings.Join(r.Differences, ""); !strings.Contains(got, want) {
			t.Errorf("%s: %q lacks %s", kind, got, want)
		}
	}
}

func TestACLsStopAtADenialThatTakesARightAway(t *testing.T) {
	entry := func(p acl.Permission, who string, op acl.Operation, name, host string) acl.Entry {
		return acl.Entry{Type: acl.Topic, Name: name, Pattern: acl.Literal, Principal: who, Host: host, Operation: op, Permission: p}
	}
	shop := entry(acl.Allow, "User:shop", acl.Write, "orders", "*")
	all := entry(acl.Allow, acl.Everybody, acl.Write, "orders", "*")
	deny := entry(acl.Deny, "User:shop", acl.Write, "*", "*")
	const stops = "ACLS: this cluster denies"
	for name, c := range map[string]struct {
		left, target, fence []acl.Entry
		want                string
	}{
		"all topics":        {left: []acl.Entry{shop}, target: []acl.Entry{shop, deny}, want: stops},
		"one of everybody":  {left: []acl.Entry{all}, target: []acl.Entry{all, deny}, want: stops},
		"everybody":         {left: []acl.Entry{shop}, target: []acl.Entry{shop, entry(acl.Deny, acl.Everybody, acl.All, "orders", "*")}, want: stops},
		"one host":          {left: []acl.Entry{shop}, target: []acl.Entry{shop, entry(acl.Deny, "User:shop", acl.Write, "*", "10.0.0.1")}, want: stops},
		"the metadata":      {left: []acl.Entry{shop}, target: []acl.Entry{shop, entry(acl.Deny, "User:shop", acl.Describe, "*", "*")}, want: stops},
		"in both clusters":  {left: []acl.Entry{shop, deny}, target: []acl.Entry{shop, deny}},
		"another user":      {left: []acl.Entry{shop}, target: []acl.Entry{shop, entry(acl.Deny, "User:eve", acl.All, "*", "*")}},
		"another topic":     {left: []acl.Entry{shop}, target: []acl.Entry{shop, entry(acl.Deny, "User:shop", acl.All, "pay", "*")}},
		"another operation": {left: []acl.Entry{shop}, target: []acl.Entry{shop, entry(acl.Deny, "User:shop", acl.Read, "*", "*")}},
		"the fence":         {left: []acl.Entry{shop}, target: []acl.Entry{shop, deny}, fence: []acl.Entry{deny}},
		"no ALLOW":          {left: []acl.Entry{shop}, want: `"tidemark acl allow User:shop --produce orders --context new"`},
	} {
		h := moveOfOrders(staged.Cutover, clusterWith(t, c.left...), clusterWith(t, c.target...))
		h.plan.Handover.Denials = c.fence
		r := &staged.HandoverReading{}
		h.readACLs(t.Context(), r)
		if got := strings.Join(r.Differences, ""); (got == "") != (c.want == "") || !strings.Contains(got, c.want) || len(r.Gaps) > 0 {
			t.Errorf("%s: %q with the gaps %v, want %q", name, got, r.Gaps, c.want)
		}
	}
}
