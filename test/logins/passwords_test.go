package logins

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const root = testkit.Superuser

// start starts a node whose clients use SASL_PLAINTEXT, and may do everything once they have logged in.
func start(t *testing.T, system rig.System, mechanisms []string, settings ...string) *testkit.Cluster {
	t.Helper()
	return testkit.Start(t, rig.Spec{
		System: system, Nodes: []rig.NodeSpec{{Host: "localhost"}}, Listeners: []rig.Listener{{Protocol: rig.SASLPlaintext}}, Settings: settings,
		Security: &rig.Security{Nodes: rig.Plaintext, NoAuthorizer: true, Mechanisms: mechanisms},
	})
}

func logIn(t *testing.T, c *testkit.Cluster, m sasl.Mechanism) (*testkit.RawConn, error) {
	t.Helper()
	conn := testkit.Dial(t, c.Rig.Bootstrap())
	conn.C.SetDeadline(time.Now().Add(time.Minute))
	return conn, rig.LogIn(t.Context(), conn.C, m)
}

func mustLogIn(t *testing.T, c *testkit.Cluster, m sasl.Mechanism) *testkit.RawConn {
	t.Helper()
	conn, err := logIn(t, c, m)
	if err != nil {
		t.Fatalf("%s: %v", m.Name(), err)
	}
	served(conn)
	return conn
}

func mustBeRefused(t *testing.T, c *testkit.Cluster, m sasl.Mechanism) {
	t.Helper()
	conn, err := logIn(t, c, m)
	if !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Fatalf("%s: %v", m.Name(), err)
	}
	conn.WantClosed(time.Minute)
}

// served fails the test unless the connection gets an answer that needs a login.
func served(conn *testkit.RawConn) {
	conn.T.Helper()
	if resp := testkit.Do(conn, &kmsg.MetadataRequest{Version: 1}, &kmsg.MetadataResponse{}); len(resp.Brokers) == 0 {
		conn.T.Fatal("the metadata has no broker")
	}
}

func passwordsOf(user, password string) []sasl.Mechanism {
	auth := scram.Auth{User: user, Pass: password}
	return []sasl.Mechanism{plain.Auth{User: user, Pass: password}.AsMechanism(), auth.AsSha256Mechanism(), auth.AsSha512Mechanism()}
}

// kcat asks for the metadata, and returns what it printed.
func kcat(t *testing.T, c *testkit.Cluster, env []string, settings ...string) (string, error) {
	t.Helper()
	testkit.NeedProgram(t, "kcat", "kcat")
	args := []string{"-L", "-m", "60", "-b", c.Rig.Bootstrap()}
	for _, s := range append(settings, "security.protocol=SASL_PLAINTEXT", "broker.address.family=v4") {
		args = append(args, "-X", s)
	}
	cmd := exec.Command("kcat", args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestAStoredUserLogsInUntilItIsDeleted(t *testing.T) {
	c := start(t, rig.Tidemark, nil)
	c.AddUser("ann")
	var conns []*testkit.RawConn
	for i, m := range passwordsOf("ann", testkit.PasswordOf("ann")) {
		conns = append(conns, mustLogIn(t, c, m))
		mustBeRefused(t, c, passwordsOf("ann", "wrong")[i])
		mustBeRefused(t, c, passwordsOf("nobody", testkit.PasswordOf("ann"))[i])
		// Debian's kcat has a librdkafka that repeats its nonce.
		if out, err := kcat(t, c, nil, "sasl.mechanism="+m.Name(), "sasl.username=ann", "sasl.password="+testkit.PasswordOf("ann")); err != nil {
			t.Errorf("kcat with %s: %v\n%s", m.Name(), err, out)
		}
	}
	const series = `tidemark_logins_total{kind="first",listener="SASL_PLAINTEXT",mechanism="SCRAM-SHA-256",outcome="refused"}`
	testkit.AwaitMetric(t, c.Nodes[0].Admin, series, "2")

	alter := func(gone []kadm.DeleteSCRAM, changed []kadm.UpsertSCRAM) {
		done, err := c.Admin().AlterUserSCRAMs(t.Context(), gone, changed)
		if err = cmp.Or(err, done.Error()); err != nil {
			t.Fatal(err)
		}
	}
	alter([]kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha256}}, nil)
	conns[1].WantClosed(time.Minute)
	alter(nil, []kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "new"}})
	mustBeRefused(t, c, passwordsOf("ann", testkit.PasswordOf("ann"))[0])
	served(conns[0])
	served(conns[2])
	alter([]kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha512}}, nil)
	conns[0].WantClosed(time.Minute)
	conns[2].WantClosed(time.Minute)
}

func TestADelegationTokenLogsInUntilItExpires(t *testing.T) {
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		c := start(t, system, nil, "delegation.token.secret.key=shared")
		token, err := c.Admin().CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{MaxLifetime: -time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		auth := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
		testkit.Await(t, "the token", func(context.Context) error { _, err := logIn(t, c, auth.AsSha256Mechanism()); return err })
		conn := mustLogIn(t, c, auth.AsSha512Mechanism())
		if resp := testkit.Do(conn, &kmsg.CreateDelegationTokenRequest{Version: 1}, &kmsg.CreateDelegationTokenResponse{}); resp.ErrorCode != kerr.DelegationTokenRequestNotAllowed.Code {
			t.Errorf("a token makes another: error %d", resp.ErrorCode)
		}
		mustBeRefused(t, c, scram.Auth{User: auth.User, Pass: auth.Pass}.AsSha512Mechanism())
		mustBeRefused(t, c, scram.Auth{User: root, Pass: testkit.PasswordOf(root), IsToken: true}.AsSha512Mechanism())
		if system == rig.Kafka {
			return // it keeps the connections
		}
		if _, err := c.Admin().ExpireDelegationToken(t.Context(), token.HMAC, 300*time.Millisecond); err != nil {
			t.Fatal(err)
		}
		conn.WantClosed(time.Minute)
		mustBeRefused(t, c, auth.AsSha512Mechanism())
	})
}

func handshake(conn *testkit.RawConn, version int16, mechanism string) *kmsg.SASLHandshakeResponse {
	conn.T.Helper()
	return testkit.Do(conn, &kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism}, &kmsg.SASLHandshakeResponse{})
}

func authenticate(conn *testkit.RawConn, message string) *kmsg.SASLAuthenticateResponse {
	conn.T.Helper()
	return testkit.Do(conn, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)}, &kmsg.SASLAuthenticateResponse{})
}

func TestTheProtocolIsKafkas(t *testing.T) {
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		c := start(t, system, []string{rig.Plain, rig.Scram512}, "listener.name.sasl_plaintext.scram-sha-512.connections.max.reauth.ms=3600000")
		dial, password := func() *testkit.RawConn { return testkit.Dial(t, c.Rig.Bootstrap()) }, "\x00"+root+"\x00"+testkit.PasswordOf(root)
		conn := dial()
		conn.Send(&kmsg.MetadataRequest{Version: 1})
		conn.WantClosed(time.Minute)

		conn = dial()
		if resp := handshake(conn, 1, rig.Scram256); resp.ErrorCode != kerr.UnsupportedSaslMechanism.Code || len(resp.SupportedMechanisms) != 2 {
			t.Errorf("a mechanism that is not served: %+v", resp)
		}
		conn.WantClosed(time.Minute)

		conn = dial()
		handshake(conn, 1, rig.Plain)
		if resp := authenticate(conn, password+"x"); resp.ErrorMessage == nil || *resp.ErrorMessage != "Authentication failed: Invalid username or password" {
			t.Errorf("a wrong password: %+v", resp)
		}

		conn = dial()
		handshake(conn, 0, rig.Plain)
		conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(password))), password...))
		if size, err := io.ReadAll(io.LimitReader(conn.C, 4)); err != nil || string(size) != "\x00\x00\x00\x00" {
			t.Fatalf("the answer without a header: %x, %v", size, err)
		}
		served(conn)
		if a, b := handshake(conn, 1, rig.Plain).ErrorCode, authenticate(conn, password).ErrorCode; a != kerr.IllegalSaslState.Code || b != a {
			t.Errorf("a second login in a session without an end: errors %d and %d", a, b)
		}
		served(conn)

		m := passwordsOf(root, testkit.PasswordOf(root))[2]
		conn = mustLogIn(t, c, m)
		if err := rig.LogIn(t.Context(), conn.C, m); err != nil {
			t.Errorf("a re-authentication: %v", err)
		}
		served(conn)
		if err := rig.LogIn(t.Context(), mustLogIn(t, c, m).C, passwordsOf(root, testkit.PasswordOf(root))[0]); err == nil { // Kafka just closes
			t.Errorf("a re-authentication with another mechanism: %v", err)
		}
		if code := handshake(testkit.Dial(t, c.Rig.Nodes[0].Addr(rig.InternalListener)), 1, rig.Plain).ErrorCode; code != kerr.IllegalSaslState.Code {
			t.Errorf("a listener without SASL: error %d", code)
		}
	})
}

func TestAClientKeepsItsConnectionByLoggingInAgain(t *testing.T) {
	c := start(t, rig.Tidemark, nil, "connections.max.reauth.ms=4000")
	c.CreateTopic("t", 1)
	silent := mustLogIn(t, c, c.Login(root).SASL())
	cl := c.Client(root, kgo.ProducerLinger(20*time.Millisecond))
	const again = `tidemark_logins_total{kind="again",listener="SASL_PLAINTEXT",mechanism="SCRAM-SHA-512",outcome="ok"}`
	testkit.Await(t, "a re-authentication", func(ctx context.Context) error {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		_, err := testkit.Metric(ctx, c.Nodes[0].Admin, again)
		return err
	})
	testkit.Until(t, "the end of a session that is not renewed", func() bool {
		silent.Send(&kmsg.ApiVersionsRequest{})
		_, err := silent.ReadFrame()
		return err != nil
	})
}

func TestACertificateNamesItsClient(t *testing.T) {
	c := testkit.Start(t, rig.Spec{
		Listeners: []rig.Listener{{Protocol: rig.SSL, ClientCert: true}}, Security: &rig.Security{},
		Settings: []string{"listener.name.ssl.ssl.principal.mapping.rules=RULE:^CN=app-(.*)$/$1/L,RULE:^CN=(root|node-1)$/$1/"},
	})
	c.CreateTopic("orders", 1)
	c.Allow("billing", kmsg.ACLResourceTypeTopic, "orders", kadm.OpDescribe)
	for name, want := range map[string]int{"app-Billing": 1, "app-other": 0} {
		conn := testkit.DialAs(t, c.Rig.Bootstrap(), c.Login(name))
		if resp := testkit.Do(conn, &kmsg.MetadataRequest{Version: 1}, &kmsg.MetadataResponse{}); len(resp.Topics) != want {
			t.Errorf("%s sees %d topics", name, len(resp.Topics))
		}
	}
	testkit.DialAs(t, c.Rig.Bootstrap(), c.Login("billing")).WantClosed(time.Minute) // no rule matches
}

func TestNoSecretIsWrittenDown(t *testing.T) {
	is := testkit.NewIssuer(t)
	c := start(t, rig.Tidemark, []string{rig.Scram512, rig.Scram256, rig.Plain, rig.OAuthBearer},
		append(is.Settings(), "log.level=debug", "delegation.token.secret.key=secret-of-tokens")...)
	c.AddUser("ann")
	good, foreign := is.Token("ann"), testkit.NewIssuer(t).Token("ann")
	mustLogIn(t, c, bearer(good))
	logIn(t, c, bearer(foreign))
	logIn(t, c, bearer("secret-of-no-token"))
	for _, m := range passwordsOf("ann", "secret-of-nobody") {
		mustBeRefused(t, c, m)
	}
	conn := testkit.Dial(t, c.Rig.Bootstrap())
	handshake(conn, 1, rig.Scram512)
	authenticate(conn, "\x00ann\x00secret-of-another-mechanism")
	settings, err := c.Admin().DescribeBrokerConfigs(t.Context(), 1)
	if err != nil || len(settings[0].Configs) == 0 {
		t.Fatal(settings, err)
	}
	var shown strings.Builder
	for _, s := range settings[0].Configs {
		fmt.Fprintln(&shown, s.Key, s.MaybeValue())
	}
	places := map[string]string{"DescribeConfigs": shown.String(), "the metrics": metrics(t, c)}
	c.Nodes.Stop()
	places["the log"] = c.Nodes[0].Log()
	filepath.WalkDir(c.Nodes[0].Dir, func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path)
		places[path] = string(data)
		return nil
	})
	if !strings.Contains(places["the log"], "the password is wrong") {
		t.Error("the log does not say why a login failed")
	}
	for place, text := range places {
		for _, secret := range []string{"secret-of-", good[len(good)-20:], foreign[len(foreign)-20:]} {
			if strings.Contains(text, secret) {
				t.Errorf("%s has %s", place, secret)
			}
		}
	}
}
