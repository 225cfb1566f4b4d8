package console

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oauth2-proxy/mockoidc"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// office is a console with single sign-on, its provider, and a broker that accepts the provider's tokens.
type office struct {
	*company
	provider *mockoidc.MockOIDC

	mu       sync.Mutex
	tokens   []string // what the broker was shown
	refusing bool     // the broker accepts no token
	log      strings.Builder
	// tamper may change the provider's answer to a request for tokens.
	tamper func(form url.Values, answer string) string
}

func (o *office) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.log.Write(b)
}

func (o *office) with(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
}

func newOffice(t *testing.T) *office {
	t.Helper()
	o := &office{company: &company{t: t}}
	o.startProvider()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	fake.ControlKey(kmsg.SASLHandshake.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		return req.ResponseKind(), nil, true
	})
	fake.ControlKey(kmsg.SASLAuthenticate.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		_, token, _ := strings.Cut(strings.TrimRight(string(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes), "\x01"), "auth=Bearer ")
		resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		o.with(func() {
			o.tokens = append(o.tokens, token)
			if _, err := o.provider.Keypair.VerifyJWT(token, o.now); err != nil || o.refusing {
				resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
			}
		})
		return resp, nil, true
	})
	sso := &SSO{
		Issuer: o.provider.Issuer(), ClientID: o.provider.ClientID, ClientSecret: o.provider.ClientSecret, Scopes: []string{"profile", "email"},
		Logger: slog.New(slog.NewTextHandler(o, nil)),
	}
	o.start(Options{Login: &Login{Client: append(ClientOptions(), kgo.SeedBrokers(fake.ListenAddrs()...)), Mechanisms: []string{oauthBearer}, SSO: sso}})
	return o
}

func (o *office) now() time.Time { return time.Now().Add(time.Duration(o.ahead.Load())) }

func (o *office) startProvider() {
	var err error
	if o.provider, err = mockoidc.NewServer(nil); err != nil {
		o.t.Fatal(err)
	}
	var forwarded time.Duration
	o.provider.AddMiddleware(func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			o.mu.Lock()
			defer o.mu.Unlock()
			forwarded = o.provider.FastForward(time.Duration(o.ahead.Load()) - forwarded)
			if r.URL.Path != mockoidc.TokenEndpoint || o.tamper == nil {
				next.ServeHTTP(w, r)
				return
			}
			answer := httptest.NewRecorder()
			next.ServeHTTP(answer, r)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(answer.Code)
			w.Write([]byte(o.tamper(r.Form, answer.Body.String())))
		})
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		err = o.provider.Start(l, nil)
	}
	if err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { o.provider.Shutdown() })
}

// atProvider begins a sign-on and returns the path to which the provider sends the browser back.
// change may alter what the provider is asked.
func (o *office) atProvider(p *person, user string, change func(url.Values)) string {
	o.t.Helper()
	to, err := url.Parse(p.get("/login/sso?next=/topics").Header().Get("Location"))
	q := to.Query()
	if err != nil || q.Get("code_challenge_method") != "S256" || q.Get("nonce") == "" || q.Get("state") == "" || q.Get("scope") != "openid profile email" {
		o.t.Fatalf("the browser is sent to %v: %v", to, err)
	}
	if change != nil {
		change(q)
	}
	to.RawQuery = q.Encode()
	o.provider.QueueUser(&mockoidc.MockUser{Subject: "id-of-" + user, PreferredUsername: "the same name"})
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Get(to.String())
	if err != nil {
		o.t.Fatal(err)
	}
	resp.Body.Close()
	back, ok := strings.CutPrefix(resp.Header.Get("Location"), "http://localhost:9645")
	if !ok {
		o.t.Fatalf("the provider answers %s, %v", resp.Status, resp.Header)
	}
	return back
}

func (o *office) signOn(user string) *person {
	o.t.Helper()
	p := o.stranger()
	if w := p.get(o.atProvider(p, user, nil)); w.Header().Get("Location") != "/topics" {
		o.t.Fatalf("status %d:\n%s", w.Code, content(w))
	}
	return p
}

func TestSingleSignOnPassesTheAccessTokenOn(t *testing.T) {
	o := newOffice(t)
	has(t, o.stranger().get("/login"), 200, "Log in with single sign-on", `!type="password"`)
	has(t, o.stranger().logIn("ann", "secret"), 400, "Password login is disabled")
	var issued string
	o.with(func() { o.tamper = func(_ url.Values, answer string) string { issued = answer; return answer } })
	has(t, o.signOn("ann").get("/topics"), 200, "orders", "the same name")
	o.with(func() {
		for _, token := range o.tokens {
			if !strings.Contains(issued, `"access_token":"`+token+`"`) {
				t.Errorf("the broker got %s of %s", token, issued)
			}
		}
	})
	o.signOn("bob").get("/")
	if got := o.count(); got != [2]int{2, 2} {
		t.Errorf("two subjects with one name have %v sessions and readings", got)
	}
}

func TestASignOnThatDoesNotFitIsRefused(t *testing.T) {
	o := newOffice(t)
	const foreign, unconfirmed = "started in another browser", "did not confirm"
	p, other := o.stranger(), o.stranger()
	back := o.atProvider(p, "ann", nil)
	has(t, other.get(back), 400, foreign)
	o.atProvider(other, "bob", nil)
	has(t, other.get(back), 400, foreign)
	o.pass(ssoLifetime + time.Second)
	has(t, p.get(back), 400, foreign)

	has(t, p.get(o.atProvider(p, "ann", func(q url.Values) { q.Set("nonce", "another") })), 401, unconfirmed)
	has(t, p.get(o.atProvider(p, "ann", func(q url.Values) { q.Set("code_challenge", "another") })), 401, unconfirmed)
	has(t, p.get(o.atProvider(p, "ann", nil)+"&error=access_denied"), 401, unconfirmed)
	for name, tamper := range map[string]func(string) string{
		"no ID token": func(answer string) string { return strings.Replace(answer, `"id_token"`, `"other"`, 1) },
		"a wrong signature": func(answer string) string {
			if i := strings.Index(answer, `","token_type"`); i > 0 {
				answer = answer[:i-20] + strings.Repeat("A", 20) + answer[i:]
			}
			return answer
		},
	} {
		o.with(func() { o.tamper = func(_ url.Values, answer string) string { return tamper(answer) } })
		t.Run(name, func(t *testing.T) { has(t, p.get(o.atProvider(p, "ann", nil)), 401, unconfirmed) })
	}
	o.with(func() { o.tamper, o.refusing = nil, true })
	has(t, p.get(o.atProvider(p, "ann", nil)), 401, "The cluster does not accept")
	o.with(func() { o.provider.ClientSecret = "another" })
	has(t, p.get(o.atProvider(p, "ann", nil)), 401, unconfirmed)
	if p.loggedIn() || other.loggedIn() || o.count()[0] != 0 {
		t.Error("there is a session")
	}
	o.with(func() {
		if log := o.log.String(); !strings.Contains(log, "nonce") || strings.Contains(log, o.c.door.SSO.ClientSecret) {
			t.Errorf("the log is:\n%s", log)
		}
	})
}

func TestASessionEndsWhenItsTokenExpires(t *testing.T) {
	o := newOffice(t)
	renewing := o.signOn("ann")
	o.with(func() {
		o.tamper = func(form url.Values, answer string) string {
			if form.Has("code") {
				answer = strings.Replace(answer, `"refresh_token"`, `"other"`, 1)
			}
			return answer
		}
	})
	single := o.signOn("bob")
	o.pass(o.provider.AccessTTL + 3*time.Minute)
	if single.loggedIn() || !renewing.loggedIn() {
		t.Errorf("after the first token: without a refresh token %v, with one %v", single.loggedIn(), renewing.loggedIn())
	}
	o.with(func() { o.tamper = func(url.Values, string) string { return `{"error":"invalid_grant"}` } })
	if o.pass(o.provider.AccessTTL + 3*time.Minute); renewing.loggedIn() {
		t.Error("the session goes on although the provider has not renewed its token")
	}
	o.with(func() {
		if log := o.log.String(); !strings.Contains(log, "cannot refresh") || !strings.Contains(log, "invalid_grant") {
			t.Errorf("the log does not say why the session ended:\n%s", log)
		}
	})
}

// Entra ID needs the scopes with a refresh token. A provider that has granted only some of them refuses them.
func TestARefreshSuitsTheProvider(t *testing.T) {
	for _, accepted := range []string{"openid profile email", ""} {
		o := newOffice(t)
		o.with(func() {
			o.tamper = func(form url.Values, answer string) string {
				if form.Has("refresh_token") && form.Get("scope") != accepted {
					return `{"error":"invalid_scope"}`
				}
				return strings.Replace(answer, `"refresh_token"`, map[bool]string{true: `"refresh_token"`, false: `"other"`}[form.Has("code")], 1)
			}
		})
		p := o.signOn("ann")
		for range 2 { // the first refresh token stays in use if no other is issued
			if o.pass(o.provider.AccessTTL + 3*time.Minute); !p.loggedIn() {
				t.Errorf("the session ends at a provider that accepts the scopes %q", accepted)
			}
		}
	}
}

// Auth0 issues an opaque access token unless the browser brings an audience.
func TestTheAudienceIsRequested(t *testing.T) {
	o := newOffice(t)
	for _, want := range []struct {
		audience string
		status   int
	}{{"", http.StatusUnauthorized}, {"https://kafka.example", http.StatusSeeOther}} {
		o.c.door.provider.Audience = want.audience
		p, asked := o.stranger(), false
		back := o.atProvider(p, "ann", func(q url.Values) { asked = q.Has("audience") && q.Get("audience") == want.audience })
		o.with(func() {
			o.tamper = func(_ url.Values, answer string) string {
				if asked {
					return answer
				}
				return strings.Replace(answer, `"access_token":`, `"access_token":"opaque","other":`, 1)
			}
		})
		if w := p.get(back); w.Code != want.status {
			t.Errorf("with the audience %q: status %d", want.audience, w.Code)
		}
	}
	o.with(func() {
		if log := o.log.String(); !strings.Contains(log, "not a JWT") {
			t.Errorf("the log does not explain the opaque token:\n%s", log)
		}
	})
}

func TestTheProviderIsReachedOnlyInPrivate(t *testing.T) {
	for issuer, ok := range map[string]bool{
		"https://login.example/realm": true, "http://127.0.0.1:1/x": true, "http://localhost": true, "http://[::1]": true,
		"http://login.example": false, "https://a:b@login.example": false, "login.example": false, "file:///etc": false,
	} {
		if err := CheckIssuer(issuer); (err == nil) != ok {
			t.Errorf("%s: %v", issuer, err)
		}
	}
	o := newOffice(t)
	o.provider.QueueError(&mockoidc.ServerError{Code: http.StatusServiceUnavailable, Error: "away"})
	has(t, o.stranger().get("/login/sso"), 502, "is unreachable", "!127.0.0.1")
	o.signOn("ann")
}
