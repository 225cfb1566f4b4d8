package logins

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func bearer(token string) sasl.Mechanism { return oauth.Auth{Token: token}.AsMechanism() }

func metrics(t *testing.T, c *testkit.Cluster) string {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.Nodes[0].Admin+"/metrics", nil)
	req.SetBasicAuth(root, testkit.PasswordOf(root))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatal(resp.Status, err)
	}
	return string(text)
}

func TestATokenLogsInUntilItExpires(t *testing.T) {
	is := testkit.NewIssuer(t)
	is.Down.Store(true)
	c := start(t, rig.Tidemark, []string{rig.Plain, rig.OAuthBearer}, append(is.Settings(), "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=200")...)
	if _, err := logIn(t, c, bearer(is.Token("ann"))); err == nil || errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Fatalf("without the keys, the client must be neither let in nor told to give up: %v", err)
	}
	is.Down.Store(false)
	var conn *testkit.RawConn
	testkit.Await(t, "the keys", func(context.Context) (err error) {
		claims := is.Claims("ann", 2*time.Second)
		if conn, err = logIn(t, c, bearer(is.Sign(claims))); err == nil && time.Now().After(claims.Expiry.Time()) {
			return errors.New("the login was so slow that it got the allowance for clocks")
		}
		return err
	})
	conn.WantClosed(time.Minute)

	conn = testkit.Dial(t, c.Rig.Bootstrap())
	handshake(conn, 1, rig.OAuthBearer)
	resp := authenticate(conn, "n,,\x01auth=Bearer "+testkit.NewIssuer(t).Token("ann")+"\x01\x01")
	if resp.ErrorCode != kerr.SaslAuthenticationFailed.Code || *resp.ErrorMessage != `{"status":"invalid_token"}` {
		t.Errorf("a foreign token: %+v", resp)
	}
	mustLogIn(t, c, bearer(is.Token("ann")))
}

// startKerberos starts a node that knows only the clients whose names begin with "app-".
func startKerberos(t *testing.T, kdc *testkit.KDC, cipher string, settings ...string) *testkit.Cluster {
	t.Helper()
	return start(t, rig.Tidemark, []string{rig.Plain}, append(settings, "listener.name.sasl_plaintext.sasl.enabled.mechanisms=PLAIN,GSSAPI",
		"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+kdc.JAAS("kafka/localhost", cipher),
		"sasl.kerberos.principal.to.local.rules=RULE:[1:$1](app-.*)s/app-//")...)
}

var ciphers = []string{"aes256-cts-hmac-sha1-96", "aes128-cts-hmac-sha1-96", "aes256-cts-hmac-sha384-192", "aes128-cts-hmac-sha256-128"}

// Each cipher is also a new key in the keytab of the running node.
func TestKcatLogsInWithKerberos(t *testing.T) {
	if found, _ := filepath.Glob("/usr/lib/*/sasl2/libgssapiv2.so"); len(found) == 0 {
		testkit.Missing(t, "Kerberos for kcat", "apt-get install libsasl2-modules-gssapi-mit")
	}
	kdc := testkit.StartKDC(t)
	c := startKerberos(t, kdc, "")
	try := func(user string) (string, error) {
		env := append(kdc.Env, "KRB5CCNAME=FILE:"+filepath.Join(t.TempDir(), "tickets"))
		kinit := exec.Command("kinit", "-k", "-t", kdc.Keytab(user, ""), user)
		kinit.Env = env
		if out, err := kinit.CombinedOutput(); err != nil {
			t.Fatalf("kinit: %v\n%s", err, out)
		}
		return kcat(t, c, env, "sasl.mechanism=GSSAPI", "sasl.kerberos.service.name=kafka", "sasl.kerberos.min.time.before.relogin=0")
	}
	for _, cipher := range ciphers {
		kdc.Keytab("kafka/localhost", cipher)
		if out, err := try("app-billing"); err != nil {
			t.Errorf("%s: %v\n%s", cipher, err, out)
		}
	}
}

func javaTool(t *testing.T, c *testkit.Cluster, options string, settings ...string) (string, error) {
	t.Helper()
	file := testkit.WriteProperties(t, append(settings, "security.protocol=SASL_PLAINTEXT")...)
	cmd := exec.Command("bash", testkit.PeerScript(), "run", "topics", "--list", "--bootstrap-server", c.Rig.Bootstrap(), "--command-config", file)
	cmd.Env = append(os.Environ(), "KAFKA_TOOL_OPTS="+testkit.ToolOpts+" "+options)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestJavaLogsInWithKerberosAndTokens(t *testing.T) {
	testkit.NeedSoak(t)
	testkit.NeedJava(t)
	kdc, is := testkit.StartKDC(t), testkit.NewIssuer(t)
	for _, cipher := range []string{ciphers[0], ciphers[2]} {
		c := startKerberos(t, kdc, cipher)
		for user, allowed := range map[string]bool{"app-billing": true, "ann": false} {
			out, err := javaTool(t, c, "-Djava.security.krb5.conf="+kdc.Config,
				"sasl.mechanism=GSSAPI", "sasl.kerberos.service.name=kafka", "sasl.jaas.config="+kdc.JAAS(user, cipher))
			if (err == nil) != allowed || !allowed && !strings.Contains(out, "invalid credentials") {
				t.Errorf("%s with %s: %v\n%s", user, cipher, err, out)
			}
		}
	}
	c := start(t, rig.Tidemark, []string{rig.Plain, rig.OAuthBearer}, is.Settings()...)
	const module = "org.apache.kafka.common.security.oauthbearer."
	out, err := javaTool(t, c, "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+is.URL+"/token", "sasl.mechanism=OAUTHBEARER",
		"sasl.login.callback.handler.class="+module+"OAuthBearerLoginCallbackHandler", "sasl.oauthbearer.token.endpoint.url="+is.URL+"/token",
		fmt.Sprintf(`sasl.jaas.config=%sOAuthBearerLoginModule required clientId="ann" clientSecret=%q;`, module, testkit.PasswordOf("ann")))
	if err != nil {
		t.Errorf("a token of the issuer: %v\n%s", err, out)
	}
	out, err = javaTool(t, c, "", "sasl.mechanism=OAUTHBEARER", "sasl.jaas.config="+module+`OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="root";`)
	if err == nil || !strings.Contains(out, "invalid_token") {
		t.Errorf("an unsigned token: %v\n%s", err, out)
	}
}

func TestTheTableOfNamesHasJavasAnswers(t *testing.T) {
	testkit.NeedSoak(t)
	testkit.NeedProgram(t, "javac", "JDK 25")
	table := filepath.Join(testkit.Root(), "internal", "security", "principal", "testdata", "names.tsv")
	want, err := os.ReadFile(table)
	if err != nil {
		t.Fatal(err)
	}
	got, err := exec.Command("bash", testkit.PeerScript(), "run", filepath.Join("testdata", "Names.java"), table).Output()
	if err != nil || string(got) != string(want) {
		t.Errorf("%v; Java says:\n%s", err, got)
	}
}
