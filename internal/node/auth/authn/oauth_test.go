package authn

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/oauth2-proxy/mockoidc"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// withSettings returns the service of a node whose one listener has these settings.
func withSettings(t testing.TB, settings ...string) (*Service, error) {
	t.Helper()
	c, err := config.LoadServer(config.ServerSources{Set: append([]string{"listeners=SASL_PLAINTEXT://127.0.0.1:1", "sasl.enabled.mechanisms=OAUTHBEARER"}, settings...)})
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(Options{Listeners: c.SASL, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		t.Cleanup(s.Close)
	}
	return s, err
}

const keySetAt = "sasl.oauthbearer.jwks.endpoint.url="

func trusting(t testing.TB, is *testkit.Issuer, settings ...string) *Service {
	t.Helper()
	s, err := withSettings(t, append(is.Settings(), settings...)...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func outcome(t testing.TB, s *Service, token string) string {
	_, err := s.Token(t.Context(), token)
	return Outcome(err)
}

func encoded(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }

func TestOnlyATokenThatPassesEveryCheckIsAccepted(t *testing.T) {
	is := testkit.NewIssuer(t)
	s, good := trusting(t, is), strings.Split(is.Token("ann"), ".")
	with := func(change func(*jwt.Claims)) string {
		claims := is.Claims("ann", time.Hour)
		change(&claims)
		return is.Sign(claims)
	}
	header, _ := base64.RawURLEncoding.DecodeString(good[0])
	underName := func(algorithm string) string { return encoded(strings.Replace(string(header), "ES256", algorithm, 1)) }
	signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: is.KeySet()}, nil)
	symmetric, _ := jwt.Signed(signer).Claims(is.Claims("ann", time.Hour)).Serialize()
	foreign := strings.Split(testkit.NewIssuer(t).Sign(is.Claims("ann", time.Hour)), ".")
	for what, token := range map[string]string{
		"no signature":             underName("none") + "." + good[1] + ".",
		"an empty signature":       good[0] + "." + good[1] + ".",
		"another algorithm":        underName("RS256") + "." + good[1] + "." + good[2],
		"a public key as a secret": symmetric,
		"other claims":             good[0] + "." + strings.Split(is.Token("root"), ".")[1] + "." + good[2],
		"a foreign key":            strings.Join(foreign, "."),
		"a foreign signature":      good[0] + "." + foreign[1] + "." + foreign[2],
		"another issuer":           with(func(c *jwt.Claims) { c.Issuer += "/other" }),
		"no issuer":                with(func(c *jwt.Claims) { c.Issuer = "" }),
		"another audience":         with(func(c *jwt.Claims) { c.Audience = jwt.Audience{"shop"} }),
		"no audience":              with(func(c *jwt.Claims) { c.Audience = nil }),
		"no subject":               with(func(c *jwt.Claims) { c.Subject = " " }),
		"no end":                   with(func(c *jwt.Claims) { c.Expiry = nil }),
		"an end in the past":       is.Sign(is.Claims("ann", -time.Minute)),
		"a start in the future":    with(func(c *jwt.Claims) { c.NotBefore = c.Expiry }),
		"too many bytes":           with(func(c *jwt.Claims) { c.ID = strings.Repeat("x", maxTokenBytes) }),
		"nothing":                  "",
	} {
		if id, err := s.Token(t.Context(), token); Outcome(err) != "refused" || strings.Contains(err.Error(), good[2]) {
			t.Errorf("a token with %s: %+v, %v", what, id, err)
		}
	}
	claims := is.Claims("ann", time.Hour)
	claims.Audience, claims.ID = append(jwt.Audience{"shop"}, claims.Audience...), "app-7"
	for want, s := range map[string]*Service{"ann": s, "app-7": trusting(t, is, "sasl.oauthbearer.sub.claim.name=jti")} {
		if id, err := s.Token(t.Context(), is.Sign(claims)); err != nil || id.Principal.Name != want || id.ExpiresMs != claims.Expiry.Time().UnixMilli() {
			t.Errorf("%+v, %v", id, err)
		}
	}
	late := trusting(t, is, "sasl.oauthbearer.clock.skew.seconds=3600")
	if id, err := late.Token(t.Context(), is.Sign(is.Claims("ann", -time.Minute))); err != nil || id.ExpiresMs <= time.Now().UnixMilli() {
		t.Errorf("within the allowance for clocks: %+v, %v", id, err)
	}
}

func TestTheTokensOfAnotherImplementationAreAccepted(t *testing.T) {
	provider, err := mockoidc.Run()
	if err != nil {
		t.Fatal(err)
	}
	defer provider.Shutdown()
	session, _ := provider.SessionStore.NewSession("openid", "", mockoidc.DefaultUser(), "", "")
	token, _ := session.AccessToken(provider.Config(), provider.Keypair, time.Now())
	for audience, want := range map[string]string{provider.ClientID: mockoidc.DefaultUser().Subject, "other": ""} {
		s, _ := withSettings(t, keySetAt+provider.JWKSEndpoint(), "sasl.oauthbearer.expected.issuer="+provider.Issuer(), "sasl.oauthbearer.expected.audience="+audience)
		if id, err := s.Token(t.Context(), token); id.Principal.Name != want {
			t.Errorf("audience %s: %+v, %v", audience, id, err)
		}
	}
}

func TestKeysFollowTheProviderAndOutliveItsFailure(t *testing.T) {
	is := testkit.NewIssuer(t)
	s, old := trusting(t, is), is.Token("ann")
	want := func(when, token, result string, fetches int32) {
		t.Helper()
		if got := outcome(t, s, token); got != result || is.Fetches.Load() != fetches {
			t.Fatalf("%s: %s after %d fetches", when, got, is.Fetches.Load())
		}
	}
	keys := s.Listener("SASL_PLAINTEXT").tokens.keys
	allowFetch := func(at time.Time) {
		keys.mu.Lock()
		defer keys.mu.Unlock()
		keys.wantedAt = at
	}
	want("at first", old, "ok", 1)
	is.Rotate()
	want("with a new key", is.Token("ann"), "ok", 2)
	allowFetch(time.Now().Add(time.Hour))
	want("with a withdrawn key, which causes no fetch so soon", old, "refused", 2)
	is.Down.Store(true)
	allowFetch(time.Time{})
	want("with an unknown key while the provider is down", old, "unavailable", 2)
	want("with a known key while the provider is down", is.Token("ann"), "ok", 2)
}

func TestAKeySetCountsOnlyFromItsOwnAddress(t *testing.T) {
	is := testkit.NewIssuer(t)
	mux := http.NewServeMux()
	mux.Handle("/keys", is)
	mux.Handle("/moved", http.RedirectHandler("/keys", http.StatusFound))
	mux.HandleFunc("/huge", func(w http.ResponseWriter, _ *http.Request) {
		w.Write(append(is.KeySet(), strings.Repeat(" ", maxFileBytes)...))
	})
	mux.HandleFunc("/page", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) })
	server := httptest.NewUnstartedServer(mux)
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	defer server.Close()
	trust := "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required " +
		"ssl.truststore.type=PEM ssl.truststore.location=" + testkit.WriteFile(t, "ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	for path, want := range map[string]string{"/keys": "ok", "/moved": "unavailable", "/huge": "unavailable", "/page": "unavailable", "/missing": "unavailable"} {
		if got := outcome(t, trusting(t, is, keySetAt+server.URL+path, trust), is.Token("ann")); got != want {
			t.Errorf("%s: %s", path, got)
		}
	}
	if got := outcome(t, trusting(t, is, keySetAt+server.URL+"/keys"), is.Token("ann")); got != "unavailable" {
		t.Errorf("a server with an unknown certificate: %s", got)
	}
}

func TestAKeySetInAFileMustBeUsableAndIsReadAgain(t *testing.T) {
	is := testkit.NewIssuer(t)
	for _, text := range []string{"", "[]", `{"keys":[]}`, `{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}`, strings.Replace(string(is.KeySet()), `"sig"`, `"enc"`, 1)} {
		var refused *config.Error
		if _, err := withSettings(t, append(is.Settings(), keySetAt+"file://"+testkit.WriteFile(t, "keys", []byte(text)))...); !errors.As(err, &refused) {
			t.Errorf("%s: %v", text, err)
		}
	}
	file := testkit.WriteFile(t, "keys", []byte("\ufeff"+strings.Replace(string(is.KeySet()), "[", `[{"kty":"new"},`, 1)))
	s, token := trusting(t, is, keySetAt+"file:"+file, "sasl.oauthbearer.jwks.endpoint.refresh.ms=1"), is.Token("ann")
	if got := outcome(t, s, token); got != "ok" {
		t.Fatal(got)
	}
	os.WriteFile(file, []byte(`{"keys":[]}`), 0o600)
	testkit.Until(t, "the end of a withdrawn key", func() bool { return outcome(t, s, token) == "refused" })
}

// FuzzToken also passes its input as claims that are signed, and as a key set.
func FuzzToken(f *testing.F) {
	const key = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
	f.Add(`{"alg":"EdDSA"}`, `{"iss":"i","aud":["a"],"sub":"ann","exp":1e30}`, strings.Repeat("s", 64))
	f.Add(`{"alg":"RS256","crit":["b64"],"x5c":["AA=="],"jwk":{"kty":"RSA","n":"AQ","e":"AQ"},"x":`+strings.Repeat("[", 2000)+strings.Repeat("]", 2000)+"}", key, "")
	keys, _, _ := parseKeySet([]byte(key))
	check := &tokenCheck{
		cfg:  config.OAuth{Issuer: "i", Audiences: []string{"a"}, SubjectClaim: "sub"},
		keys: &keySet{keys: keys, wantedAt: time.Now().AddDate(1, 0, 0)},
	}
	f.Fuzz(func(t *testing.T, header, claims, signature string) {
		withinMemory(t, len(header)+len(claims)+len(signature), func() {
			for _, token := range []string{header, encoded(header) + "." + encoded(claims) + "." + encoded(signature)} {
				if grant, err := check.check(context.Background(), token, time.Now()); err == nil {
					t.Fatalf("%+v without the key", grant)
				}
			}
		})
		now := time.Now()
		if grant, err := check.grant([]byte(claims), now); err == nil && (grant.Principal.Name == "" || grant.ExpiresMs < now.UnixMilli()) {
			t.Fatalf("%+v", grant)
		}
		if keys, _, err := parseKeySet([]byte(claims)); err == nil && len(keys) > 0 && !keys[0].IsPublic() {
			text, _ := json.Marshal(keys[0])
			t.Fatalf("the key %s", text)
		}
	})
}
