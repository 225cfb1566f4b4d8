package conformance

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// guarded is a secured node with the topic "orders".
type guarded struct {
	*testkit.Cluster
	t *testing.T
}

func startGuarded(t *testing.T, system rig.System) guarded {
	c := testkit.Start(t, rig.Spec{System: system, Quorum: rig.Dynamic, Security: &rig.Security{}, Settings: []string{tokenSecret}})
	c.CreateTopic("orders", 1)
	return guarded{c, t}
}

// awaitWrite waits until a write of a new client to "orders" has the wanted result.
func (g guarded) awaitWrite(who string, client func() *kgo.Client, want error) {
	g.t.Helper()
	testkit.Await(g.t, fmt.Sprintf("the result %v for %s", want, who), func(ctx context.Context) error {
		cl := client()
		defer cl.Close()
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}).RequestWith(ctx, cl.SeedBrokers()[0])
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		}
		if err == nil {
			err = cl.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()
		}
		if !errors.Is(err, want) {
			return fmt.Errorf("it is %v", err)
		}
		return nil
	})
}

func (g guarded) awaitUser(user string, want error) {
	g.t.Helper()
	g.awaitWrite(user, func() *kgo.Client { return g.Client(user) }, want)
}

func (g guarded) awaitToken(id, hmac string, want error) {
	g.t.Helper()
	g.awaitWrite("the token "+id, func() *kgo.Client { return tokenClient(g.t, g.Cluster, id, hmac) }, want)
}

// tool runs one of Kafka's tools as a user. It returns the groups of want, which its output must match.
func (g guarded) tool(user, want, name string, args ...string) []string {
	g.t.Helper()
	out, err := testkit.KafkaTool(g.t, name, append([]string{"--bootstrap-server", g.Bootstrap(), "--command-config", g.ConfigOf(user)}, args...)...)
	found := regexp.MustCompile(want).FindStringSubmatch(out)
	if err != nil || found == nil {
		g.t.Fatalf("kafka-%s %v: %v, want %q in\n%s", name, args, err, want, out)
	}
	return found[1:]
}

// TestKafkaToolsManageSecurity follows a user from creation to deletion with kafka-configs,
// kafka-acls and kafka-delegation-tokens. After each change, a client shows that it is in force.
func TestKafkaToolsManageSecurity(t *testing.T) {
	testkit.NeedJava(t)
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		const root = testkit.Superuser
		g := startGuarded(t, system)
		configs := func(want string, args ...string) {
			t.Helper()
			g.tool(root, want, "configs", append([]string{"--entity-type", "users", "--entity-name", "ann"}, args...)...)
		}
		g.awaitUser("ann", kerr.SaslAuthenticationFailed)
		configs("Completed updating", "--alter", "--add-config", "SCRAM-SHA-512=[iterations=8192,password="+testkit.PasswordOf("ann")+"]")
		g.awaitUser("ann", kerr.TopicAuthorizationFailed)
		configs("Completed updating", "--alter", "--add-config", "producer_byte_rate=1048576,controller_mutation_rate=10")

		producer := []string{"--allow-principal", "User:ann", "--producer", "--topic", "ord", "--resource-pattern-type", "prefixed"}
		g.tool(root, "Adding ACLs", "acls", append([]string{"--add"}, producer...)...)
		g.awaitUser("ann", nil)
		configs(`(?s)Quota configs for user-principal 'ann' are .*producer_byte_rate=1048576.*SCRAM-SHA-512=iterations=8192`, "--describe")
		g.tool(root, `(?s)name=ord, patternType=PREFIXED.*principal=User:ann, host=\*, operation=WRITE, permissionType=ALLOW`,
			"acls", "--list", "--topic", "orders", "--resource-pattern-type", "match")

		token := g.tool("ann", `(?m)^(\S+)\s+(\S+==)\s+User:ann\s+User:ann\s+\[User:root\]`,
			"delegation-tokens", "--create", "--max-life-time-period", "-1", "--renewer-principal", "User:root")
		g.awaitToken(token[0], token[1], nil)
		g.tool(root, regexp.QuoteMeta(token[0]), "delegation-tokens", "--describe", "--owner-principal", "User:ann")
		g.tool(root, "Completed renew operation", "delegation-tokens", "--renew", "--renew-time-period", "3600000", "--hmac", token[1])
		g.tool("ann", "Completed expire operation", "delegation-tokens", "--expire", "--expiry-time-period", "-1", "--hmac", token[1])
		g.awaitToken(token[0], token[1], kerr.SaslAuthenticationFailed)

		g.tool(root, "", "acls", append([]string{"--remove", "--force"}, producer...)...)
		g.awaitUser("ann", kerr.TopicAuthorizationFailed)
		configs("Completed updating", "--alter", "--delete-config", "SCRAM-SHA-512")
		g.awaitUser("ann", kerr.SaslAuthenticationFailed)
	})
}

// TestUsersAndACLsMoveInAndBack hands the directory and the settings of a secured Apache Kafka to
// Tidemark, and back. What each has granted and revoked holds on the other.
func TestUsersAndACLsMoveInAndBack(t *testing.T) {
	testkit.Need(t, rig.Kafka, false)
	g := startGuarded(t, rig.Kafka)
	node := g.Nodes[0]
	handTo := func(system rig.System) {
		node.Stop()
		node.Node.System, node.Program = system, testkit.Binary(t)
		node.Start()
	}
	writer := func(user string) kadm.DelegationToken {
		g.AddUser(user)
		g.Allow(user, kmsg.ACLResourceTypeTopic, "ord*", kadm.OpWrite)
		return createToken(t, g.Cluster, user)
	}
	kept, expired := writer("ann"), writer("bob")
	writer("cid")
	writer("dan")
	deny := testkit.ACLs("dan", kmsg.ACLResourceTypeTopic, "orders", kadm.OpAll)[0]
	deny.PermissionType = kmsg.ACLPermissionTypeDeny
	g.Grant(deny)

	handTo(rig.Tidemark)
	for user, want := range map[string]error{"ann": nil, "bob": nil, "cid": nil, "dan": kerr.TopicAuthorizationFailed, "eve": kerr.SaslAuthenticationFailed} {
		g.awaitUser(user, want)
	}
	g.awaitToken(expired.TokenID, hmacOf(expired), nil)
	added := writer("eve")
	_, err := kadm.NewClient(g.Client("bob")).ExpireDelegationToken(t.Context(), expired.HMAC, -time.Millisecond)
	must(t, err)
	_, err = g.Admin().DeleteACLs(t.Context(), kadm.NewACLs().Allow("User:bob").AllowHosts().Topics().Operations().ResourcePatternType(kadm.ACLPatternAny))
	must(t, err)
	_, err = g.Admin().AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "cid", Mechanism: kadm.ScramSha512}}, nil)
	must(t, err)

	handTo(rig.Kafka)
	for user, want := range map[string]error{
		"ann": nil, "bob": kerr.TopicAuthorizationFailed, "cid": kerr.SaslAuthenticationFailed, "dan": kerr.TopicAuthorizationFailed, "eve": nil,
	} {
		g.awaitUser(user, want)
	}
	g.awaitToken(kept.TokenID, hmacOf(kept), nil)
	g.awaitToken(added.TokenID, hmacOf(added), nil)
	g.awaitToken(expired.TokenID, hmacOf(expired), kerr.SaslAuthenticationFailed)
}
