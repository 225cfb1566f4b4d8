package testkit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Superuser is the user of a secured cluster who has all rights.
const Superuser = rig.Superuser

// PasswordOf returns the password of a user of a secured cluster.
func PasswordOf(user string) string { return rig.PasswordOf(user) }

// AddUser makes a user of both SCRAMs without any right. It returns ConfigOf the user once all
// running brokers let the user in.
func (c *Cluster) AddUser(user string) string {
	c.T.Helper()
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		Await(c.T, "the user "+user, func(ctx context.Context) error {
			done, err := c.Admin().AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: 4096, Password: PasswordOf(user)}})
			return cmp.Or(err, done.Error())
		})
	}
	c.onEachBroker(user, "the login of "+user, func(ctx context.Context, b *kgo.Broker) error {
		_, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, b)
		return err
	})
	return c.ConfigOf(user)
}

// onEachBroker waits for each running broker until a new connection of a user satisfies try.
func (c *Cluster) onEachBroker(user, what string, try func(context.Context, *kgo.Broker) error) {
	c.T.Helper()
	cl := c.Client(user)
	defer cl.Close()
	brokers := slices.DeleteFunc(slices.Clone(c.Nodes), func(s *Server) bool { return !s.Node.Is(rig.Broker) })
	for i, seed := range cl.SeedBrokers() {
		if brokers[i].Running() {
			Await(c.T, what, func(ctx context.Context) error { return try(ctx, seed) })
		}
	}
}

// ACLs returns the entries that allow a user operations from all hosts. They are for one topic,
// group or transactional id, for all of a kind with the name "*", for all with a prefix if the name
// ends with "*", or for the cluster, whose name does not count.
func ACLs(user string, kind kmsg.ACLResourceType, name string, operations ...kadm.ACLOperation) (all []kmsg.CreateACLsRequestCreation) {
	pattern := kadm.ACLPatternLiteral
	if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
		pattern, name = kadm.ACLPatternPrefixed, prefix
	}
	if kind == kmsg.ACLResourceTypeCluster {
		name = "kafka-cluster"
	}
	for _, operation := range operations {
		all = append(all, kmsg.CreateACLsRequestCreation{
			ResourceType: kind, ResourceName: name, ResourcePatternType: pattern,
			Principal: "User:" + user, Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	return all
}

// Allow creates the ACLs of these arguments, and returns when they hold on all running brokers.
func (c *Cluster) Allow(user string, kind kmsg.ACLResourceType, name string, operations ...kadm.ACLOperation) {
	c.T.Helper()
	c.Grant(ACLs(user, kind, name, operations...)...)
}

// Grant is Allow for any entries. An open cluster needs none, and gets none.
func (c *Cluster) Grant(entries ...kmsg.CreateACLsRequestCreation) {
	c.T.Helper()
	if c.Rig.Spec.Security == nil {
		return
	}
	Await(c.T, "new ACLs", func(ctx context.Context) error {
		resp, err := (&kmsg.CreateACLsRequest{Creations: entries}).RequestWith(ctx, c.Root())
		for i := 0; err == nil && i < len(resp.Results); i++ {
			err = kerr.ErrorForCode(resp.Results[i].ErrorCode)
		}
		return err
	})
	c.onEachBroker(Superuser, "the new ACLs on each broker", func(ctx context.Context, b *kgo.Broker) error {
		for _, e := range entries {
			found, err := (&kmsg.DescribeACLsRequest{
				ResourceType: e.ResourceType, ResourceName: &e.ResourceName, ResourcePatternType: e.ResourcePatternType,
				Principal: &e.Principal, Host: &e.Host, Operation: e.Operation, PermissionType: e.PermissionType,
			}).RequestWith(ctx, b)
			if err != nil || len(found.Resources) == 0 {
				return cmp.Or(err, fmt.Errorf("%+v is missing: %+v", e, found))
			}
		}
		return nil
	})
}

// SecuredKafka is a node of Apache Kafka with SASL and ACLs. Its Bootstrap is a plaintext
// listener with all rights, to set the scene. Users come through SASL and SASLTLS, and may
// do only what Allow gave them.
type SecuredKafka struct {
	*Cluster
	// SASL and SASLTLS are the addresses for SASL_PLAINTEXT and SASL_SSL. Both serve SCRAM,
	// PLAIN for Superuser, and OAUTHBEARER with unsigned tokens.
	SASL, SASLTLS string
	// CA signed the certificate of SASLTLS.
	CA *CA
}

// SoakSecuredKafka starts a SecuredKafka, and returns when it coordinates groups. It skips
// the test unless runs on Apache Kafka are wanted that take too long for the gate.
func SoakSecuredKafka(t testing.TB, props ...string) *SecuredKafka {
	t.Helper()
	Need(t, rig.Kafka, false)
	settings := []string{noRebalanceDelay, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"}
	for _, listener := range []string{"sasl_plaintext", "sasl_ssl"} {
		settings = append(settings, fmt.Sprintf(`listener.name.%s.oauthbearer.sasl.jaas.config=%s required unsecuredLoginStringClaim_sub="broker";`,
			listener, rig.LoginModule(rig.OAuthBearer)))
	}
	c := Start(t, rig.Spec{
		System: rig.Kafka, Quorum: rig.Dynamic, Settings: append(settings, props...),
		Listeners: []rig.Listener{{Protocol: rig.Plaintext}, {Protocol: rig.SASLPlaintext}, {Protocol: rig.SASLSSL}},
		Security:  &rig.Security{Nodes: rig.Plaintext, Mechanisms: []string{rig.Scram512, rig.Scram256, rig.Plain, rig.OAuthBearer}},
	})
	c.AwaitCoordinator()
	node := c.Rig.Nodes[0]
	return &SecuredKafka{Cluster: c, SASL: node.Addr("SASL_PLAINTEXT"), SASLTLS: node.Addr("SASL_SSL"), CA: &CA{Authority: c.Rig.CA, T: t}}
}
