package testkit

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// SecuredKafka is a node of Apache Kafka with SASL and ACLs. Its Bootstrap is a plaintext
// listener with all rights, to set the scene. Users come through SASL and SASLTLS, and may
// do only what Allow gave them.
type SecuredKafka struct {
	*Kafka
	// SASL and SASLTLS are the addresses for SASL_PLAINTEXT and SASL_SSL. Both serve SCRAM,
	// PLAIN for Superuser, and OAUTHBEARER with unsigned tokens.
	SASL, SASLTLS string
	// CA signed the certificate of SASLTLS.
	CA *CA

	adm *kadm.Client
}

// Superuser is the user of a SecuredKafka who has all rights.
const Superuser = "root"

// PasswordOf returns the password of a user of a SecuredKafka.
func PasswordOf(user string) string { return "secret-of-" + user }

// SoakSecuredKafka starts a SecuredKafka, and returns when it coordinates groups. It skips
// the test unless scripts/soak.sh asks for it.
func SoakSecuredKafka(t testing.TB, props ...string) *SecuredKafka {
	t.Helper()
	if os.Getenv("TESTKIT_SOAK") == "" {
		t.Skip("left out: set TESTKIT_SOAK=1 to run this on Apache Kafka with SASL and ACLs")
	}
	NeedJava(t)
	port := FreePorts(t, 4)
	k := &SecuredKafka{
		Kafka: &Kafka{T: t, Dir: t.TempDir(), Port: port, Nodes: 1}, CA: NewCA(t),
		SASL: fmt.Sprintf("127.0.0.1:%d", port+2), SASLTLS: fmt.Sprintf("127.0.0.1:%d", port+3),
	}
	k.stopAtEnd()
	k.must(slices.Concat([]string{"start", "-p", fmt.Sprint(port), "-d", k.Dir}, k.settings(), props)...)
	cl, err := kgo.NewClient(kgo.SeedBrokers(k.Bootstrap()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	k.adm = kadm.NewClient(cl)
	k.await("a group coordinator", func(ctx context.Context) error {
		_, err := k.adm.FetchOffsets(ctx, "nobody")
		return err
	})
	k.AddUser(Superuser)
	return k
}

func (k *SecuredKafka) settings() []string {
	const modules = "org.apache.kafka.common.security."
	leaf := k.CA.Issue(Leaf{})
	props := []string{
		noRebalanceDelay, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d,SASL_PLAINTEXT://%s,SASL_SSL://%s", k.Bootstrap(), k.Port+1, k.SASL, k.SASLTLS),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS;User:" + Superuser,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + WriteFile(k.T, "broker.pem", leaf.PEM()),
	}
	for _, listener := range []string{"sasl_plaintext", "sasl_ssl"} {
		for _, jaas := range [][2]string{
			{"plain", fmt.Sprintf("plain.PlainLoginModule required user_%s=%q;", Superuser, PasswordOf(Superuser))},
			{"scram-sha-256", "scram.ScramLoginModule required;"},
			{"scram-sha-512", "scram.ScramLoginModule required;"},
			{"oauthbearer", `oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`},
		} {
			props = append(props, fmt.Sprintf("listener.name.%s.%s.sasl.jaas.config=%s%s", listener, jaas[0], modules, jaas[1]))
		}
	}
	return props
}

// AddUser makes a user of SCRAM without any right, and returns a file for --command-config
// with the address and the login.
func (k *SecuredKafka) AddUser(user string) string {
	k.T.Helper()
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		done, err := k.adm.AlterUserSCRAMs(context.Background(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: 4096, Password: PasswordOf(user)}})
		if err != nil || done.Error() != nil {
			k.T.Fatalf("add the user %s: %v, %v", user, err, done.Error())
		}
	}
	cl, err := kgo.NewClient(k.As(user)...)
	if err != nil {
		k.T.Fatal(err)
	}
	defer cl.Close()
	k.await("the user "+user, cl.Ping)
	return WriteFile(k.T, user+".properties", []byte(strings.Join([]string{
		"bootstrap.servers=" + k.SASL, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512",
		fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;\n", user, PasswordOf(user)),
	}, "\n")))
}

// As returns the options of a client that logs in as a user.
func (k *SecuredKafka) As(user string) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(k.SASL), kgo.SASL(scram.Auth{User: user, Pass: PasswordOf(user)}.AsSha512Mechanism())}
}

// Allow gives a user rights on one topic, group or transactional id, on all of a kind with
// the name "*", or on the cluster, whose name does not count. It returns when they hold.
func (k *SecuredKafka) Allow(user string, kind kmsg.ACLResourceType, name string, rights ...kadm.ACLOperation) {
	k.T.Helper()
	acls := kadm.NewACLs().Allow("User:" + user).AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(rights...)
	switch kind {
	case kmsg.ACLResourceTypeTopic:
		acls.Topics(name)
	case kmsg.ACLResourceTypeGroup:
		acls.Groups(name)
	case kmsg.ACLResourceTypeTransactionalId:
		acls.TransactionalIDs(name)
	case kmsg.ACLResourceTypeCluster:
		acls.Clusters()
	}
	if _, err := k.adm.CreateACLs(context.Background(), acls); err != nil {
		k.T.Fatalf("allow %s %v on %s: %v", user, rights, name, err)
	}
	k.await("the rights of "+user, func(ctx context.Context) error {
		found, err := k.adm.DescribeACLs(ctx, acls)
		if i := slices.IndexFunc(found, func(r kadm.DescribeACLsResult) bool { return len(r.Described) == 0 }); i >= 0 {
			return fmt.Errorf("%v is missing (%v)", found[i].Operation, found[i].Err)
		}
		return err
	})
}

func (k *SecuredKafka) await(what string, ready func(context.Context) error) {
	k.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for err := ready(ctx); err != nil; err = ready(ctx) {
		select {
		case <-ctx.Done():
			k.T.Fatalf("Apache Kafka lacks %s: %v", what, err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
