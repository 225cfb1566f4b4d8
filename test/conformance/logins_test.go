package conformance

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// way is a way to log in.
type way string

const (
	byPlain       way = rig.Plain
	byScram256    way = rig.Scram256
	byScram512    way = rig.Scram512
	byBearer      way = rig.OAuthBearer
	byKerberos    way = "GSSAPI"
	byCertificate way = "certificate"
	byDelegation  way = "delegation token"
	// byUnsignedBearer is the only OAUTHBEARER of Debian's librdkafka, which lacks OIDC. It must be refused.
	byUnsignedBearer way = "unsigned OAUTHBEARER"
)

// attempt tells a client to log in and to write records. The programs in clients/ get it as JSON.
type attempt struct {
	rig.Login
	Java, Librdkafka        []string // the same login in the settings of these clients
	Bearer                  string
	Keytab, Krb5Conf, Realm string
	Delegated               bool // User and Password are the id and the HMAC of a token
	Topic                   string
	Records, PauseMs        int

	name string
	want *regexp.Regexp // the client's result
}

var (
	admitted = regexp.MustCompile(`^ok$`)
	// refusedPassword is the broker's own message.
	refusedPassword = regexp.MustCompile(`(?i)invalid username or password|invalid credentials`)
	// KafkaJS takes the challenge with which Apache Kafka refuses a token for success, and is told
	// so with its next request.
	refusedBearer = regexp.MustCompile(`(?i)invalid_token|authentication failed|current SASL state`)
)

// loginClient is a client library. run returns "ok" or the client's error for each attempt.
type loginClient struct {
	name           string
	ways           []way
	reauthenticate bool
	run            func(t *testing.T, attempts []attempt) []string
}

// clients lacks GSSAPI for Java and kcat, which test/logins has. The builds of the newest
// librdkafka for Python and Node.js come without it.
func (g *gate) clients(t *testing.T) []loginClient {
	common := []way{byPlain, byScram256, byScram512, byCertificate}
	with := func(more ...way) []way { return slices.Concat(common, more) }
	all := []loginClient{
		{"franz-go", with(byBearer, byDelegation), true, oneByOne(franzLogin)},
		{"franz-go with Kerberos", []way{byKerberos}, false, program(buildClient(t, "franzkerberos"))},
		{"sarama", with(byBearer, byKerberos), true, program(buildClient(t, "saramalogin"))},
	}
	if need(t, "java", "install JDK 25") {
		all = append(all, loginClient{"java", with(byBearer, byDelegation), true, program("env", "KAFKA_TOOL_OPTS="+testkit.ToolOpts+" "+g.jvmOption(),
			testkit.PeerScript(), "run", filepath.Join(clientsDir(), "Login.java"))})
	}
	if python, ok := testkit.Python(t); ok {
		all = append(all, loginClient{"librdkafka", with(byBearer), true, program(python, filepath.Join(clientsDir(), "login.py"))})
	}
	if need(t, "kcat", "apt-get install kcat") {
		all = append(all, loginClient{"kcat", with(byUnsignedBearer), false, oneByOne(kcatLogin)})
	}
	if env, ok := testkit.Node(t); ok {
		all = append(all, loginClient{"kafkajs", with(byBearer), true, program("env", env, "node", filepath.Join(clientsDir(), "login.js"))})
	}
	return all
}

// TestClientsLogIn lets each client library log in by every way that it has, and write to a topic
// that only this user may write to. With a wrong secret, the library must say so.
func TestClientsLogIn(t *testing.T) {
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		g := startGate(t, system)
		for _, c := range g.clients(t) {
			if system == rig.Kafka && c.name == "kcat" {
				// Apache Kafka 4 refuses the SCRAM of librdkafka before 2.6.1, which repeats its nonce.
				c.ways = slices.DeleteFunc(c.ways, func(w way) bool { return w == byScram256 || w == byScram512 })
			}
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				g.admit(t, c)
			})
		}
	})
}

// gate is a node with all mechanisms, and a user who has a secret for each.
type gate struct {
	*testkit.Cluster
	// The node trusts issuer, and knows nothing of stranger.
	issuer, stranger *testkit.Issuer
	kdc              *testkit.KDC
	keytab           string
	tap              *tap
	token            kadm.DelegationToken
}

const (
	guest      = "ann"
	guestTopic = "of-ann"
	// briefListener ends a session after briefSession. Its clients come through the tap.
	briefListener    = "BRIEF"
	briefSession     = 2 * time.Second
	kerberosListener = "KERBEROS"
	oauthPackage     = "org.apache.kafka.common.security.oauthbearer."
	tokenSecret      = "delegation.token.secret.key=the secret of all tokens"
)

func startGate(t *testing.T, system rig.System) *gate {
	g := &gate{issuer: testkit.NewIssuer(t), stranger: testkit.NewIssuer(t), kdc: testkit.StartKDC(t)}
	g.keytab = g.kdc.Keytab(guest, "")
	settings := append(g.issuer.Settings(), tokenSecret, fmt.Sprint("listener.name.brief.connections.max.reauth.ms=", briefSession.Milliseconds()),
		"listener.name.brief.sasl.enabled.mechanisms=SCRAM-SHA-256", "sasl.kerberos.service.name=kafka",
		"listener.name.kerberos.sasl.enabled.mechanisms=GSSAPI", "listener.name.kerberos.gssapi.sasl.jaas.config="+g.kdc.JAAS("kafka/localhost", ""),
		"listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class="+oauthPackage+"OAuthBearerValidatorCallbackHandler")
	g.Cluster = testkit.NewCluster(t, rig.Spec{
		System: system, JVM: "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.security.krb5.conf=" + g.kdc.Config + " " + g.jvmOption(),
		Nodes: []rig.NodeSpec{{Host: "localhost"}}, // Kerberos names a service by its host
		Listeners: []rig.Listener{
			{Protocol: rig.SASLSSL}, {Protocol: rig.SSL, ClientCert: true},
			{Name: briefListener, Protocol: rig.SASLPlaintext}, {Name: kerberosListener, Protocol: rig.SASLPlaintext},
		},
		Security: &rig.Security{Users: []string{guest}, Mechanisms: []string{rig.Scram512, rig.Scram256, rig.Plain, rig.OAuthBearer}},
		Settings: settings,
	})
	node := g.Rig.Nodes[0]
	g.tap = startTap(t, node.Addr(briefListener))
	advertised := "advertised.listeners=BRIEF://" + g.tap.addr
	for _, name := range []string{"SASL_SSL", "SSL", kerberosListener, rig.InternalListener} {
		advertised += "," + name + "://" + node.Addr(name)
	}
	node.Settings = []string{advertised}
	must(t, node.Write())
	must(t, node.Format())
	g.Start()
	g.CreateTopic(guestTopic, 1)
	g.Allow(guest, kmsg.ACLResourceTypeTopic, guestTopic, kadm.OpWrite)
	g.Allow("CN="+guest, kmsg.ACLResourceTypeTopic, guestTopic, kadm.OpWrite)
	g.token = createToken(t, g.Cluster, guest)
	return g
}

// jvmOption lets Apache Kafka and its client ask the issuers.
func (g *gate) jvmOption() string {
	return fmt.Sprintf("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=%[1]s/keys,%[1]s/token,%s/token", g.issuer.URL, g.stranger.URL)
}

// createToken returns a delegation token of a user, once the node lets it in.
func createToken(t *testing.T, c *testkit.Cluster, owner string) kadm.DelegationToken {
	t.Helper()
	token, err := kadm.NewClient(c.Client(owner)).CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
	must(t, err)
	testkit.Await(t, "a login with the token", tokenClient(t, c, token.TokenID, hmacOf(token)).Ping)
	return token
}

func hmacOf(token kadm.DelegationToken) string { return base64.StdEncoding.EncodeToString(token.HMAC) }

func tokenClient(t *testing.T, c *testkit.Cluster, id, hmac string) *kgo.Client {
	login := c.Login(guest)
	return testkit.NewClient(t, kgo.SeedBrokers(login.Addrs...), kgo.DialTLSConfig(login.TLS),
		kgo.SASL(scram.Auth{User: id, Pass: hmac, IsToken: true}.AsSha512Mechanism()))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// admit gives all attempts to one run of the client, because a JVM takes seconds to start.
func (g *gate) admit(t *testing.T, c loginClient) {
	var attempts []attempt
	for _, w := range c.ways {
		if w != byUnsignedBearer {
			attempts = append(attempts, g.attempt("SASL_SSL", w, true))
		}
		if w != byCertificate && w != byKerberos { // they have no secret that the node could find wrong
			attempts = append(attempts, g.attempt("SASL_SSL", w, false))
		}
	}
	// The records take longer than a session lasts.
	brief := []attempt{g.attempt(briefListener, byScram256, true)}
	brief[0].Addrs, brief[0].Records, brief[0].PauseMs = []string{g.tap.addr}, 14, int(briefSession.Milliseconds()/10)
	if !c.reauthenticate {
		brief = nil
	}
	results := c.run(t, append(attempts, brief...))
	for i, a := range attempts {
		if !a.want.MatchString(results[i]) {
			t.Errorf("%s: the client says %q, want %s", a.name, results[i], a.want)
		} else if a.want != admitted {
			t.Logf("%s: %s", a.name, results[i])
		}
	}
	if !c.reauthenticate {
		return
	}
	// On a machine that stalls, a client may miss the end of its session and connect anew.
	result := results[len(attempts)]
	testkit.Await(t, "a write after a second login on one connection", func(context.Context) error {
		if result == "ok" && g.tap.wroteAfterSecondLogin(c.name) {
			return nil
		}
		err := fmt.Errorf("the client says %q", result)
		result = c.run(t, brief)[0]
		return err
	})
}

// attempt describes a login with the right secret, or with a wrong one.
func (g *gate) attempt(listener string, w way, right bool) attempt {
	listener = cmp.Or(map[way]string{byCertificate: "SSL", byKerberos: kerberosListener}[w], listener)
	a := attempt{Login: g.LoginAt(listener, guest), Topic: guestTopic, Records: 1, name: string(w), want: admitted}
	switch w {
	case byDelegation:
		a.Mechanism, a.User, a.Password, a.Delegated = rig.Scram256, g.token.TokenID, hmacOf(g.token), true
	case byUnsignedBearer:
		a.Mechanism = rig.OAuthBearer
	case byKerberos:
		a.Mechanism, a.Keytab, a.Krb5Conf, a.Realm = string(w), g.keytab, g.kdc.Config, testkit.Realm
	default:
		a.Mechanism = string(w)
	}
	if !right {
		a.name, a.Password, a.want = a.name+" with a wrong secret", "wrong", refusedPassword
	}
	a.Java, a.Librdkafka = a.Properties(), a.Login.Librdkafka()
	jaas := "sasl.jaas.config=" + rig.LoginModule(a.Mechanism) + " required "
	switch w {
	case byDelegation:
		a.Java = append(a.Java, jaas+fmt.Sprintf(`username=%q password=%q tokenauth="true";`, a.User, a.Password))
	case byUnsignedBearer:
		a.Librdkafka = append(a.Librdkafka, "enable.sasl.oauthbearer.unsecure.jwt=true", "sasl.oauthbearer.config=principal="+guest)
	case byBearer:
		issuer, secret := g.issuer, testkit.PasswordOf(guest)
		if !right {
			issuer = g.stranger // so that it is the node who refuses
		}
		a.Bearer = issuer.Token(guest)
		endpoint := "sasl.oauthbearer.token.endpoint.url=" + issuer.URL + "/token"
		a.Java = append(a.Java, endpoint, jaas+fmt.Sprintf("clientId=%q clientSecret=%q;", guest, secret),
			"sasl.login.callback.handler.class="+oauthPackage+"OAuthBearerLoginCallbackHandler")
		a.Librdkafka = append(a.Librdkafka, endpoint, "sasl.oauthbearer.method=oidc", "sasl.oauthbearer.client.id="+guest, "sasl.oauthbearer.client.secret="+secret)
	}
	if !right && a.Mechanism == rig.OAuthBearer {
		a.want = refusedBearer
	}
	return a
}

var resultLine = regexp.MustCompile(`(?m)^result: (.*)$`)

// program runs one of the programs in clients/.
func program(argv ...string) func(*testing.T, []attempt) []string {
	return func(t *testing.T, attempts []attempt) (results []string) {
		input, err := json.Marshal(attempts)
		must(t, err)
		out := command(t, string(input), argv[0], argv[1:]...)
		for _, m := range resultLine.FindAllStringSubmatch(out, -1) {
			results = append(results, m[1])
		}
		if len(results) != len(attempts) {
			t.Fatalf("%d results for %d attempts:\n%s", len(results), len(attempts), out)
		}
		return results
	}
}

func oneByOne(write func(*testing.T, attempt) error) func(*testing.T, []attempt) []string {
	return func(t *testing.T, attempts []attempt) (results []string) {
		for _, a := range attempts {
			result := "ok"
			if err := write(t, a); err != nil {
				result = err.Error()
			}
			results = append(results, result)
		}
		return results
	}
}

func franzLogin(t *testing.T, a attempt) error {
	opts := a.Options()
	switch {
	case a.Bearer != "":
		opts = []kgo.Opt{kgo.SeedBrokers(a.Addrs...), kgo.DialTLSConfig(a.TLS), kgo.SASL(oauth.Auth{Token: a.Bearer}.AsMechanism())}
	case a.Delegated:
		opts = []kgo.Opt{kgo.SeedBrokers(a.Addrs...), kgo.DialTLSConfig(a.TLS), kgo.SASL(scram.Auth{User: a.User, Pass: a.Password, IsToken: true}.AsSha256Mechanism())}
	}
	cl := testkit.NewClient(t, append(opts, kgo.ClientID("franz-go"), kgo.ProducerLinger(0))...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	err := cl.Ping(ctx)
	for i := 0; err == nil && i < a.Records; i++ {
		time.Sleep(time.Duration(a.PauseMs) * time.Millisecond)
		err = cl.ProduceSync(ctx, &kgo.Record{Topic: a.Topic}).FirstErr()
	}
	return err
}

func kcatLogin(t *testing.T, a attempt) error {
	args := []string{"-P", "-t", a.Topic}
	for _, s := range a.Librdkafka {
		args = append(args, "-X", s)
	}
	if out, err := runBriefly(t, "kcat\n", "kcat", args...); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(out))
	}
	return nil
}
