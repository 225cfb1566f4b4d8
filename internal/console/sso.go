package console

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/tidemark-io/tidemark/internal/security/weblogin"
)

// CallbackPath is where the provider of single sign-on sends the browser back to.
const CallbackPath = "/login/callback"

// SSO names a provider of OpenID Connect, and the console as its client.
type SSO struct {
	Issuer   string
	ClientID string
	// ClientSecret is empty for a public client.
	ClientSecret string
	// Scopes are asked for in addition to openid.
	Scopes []string
	// Audience, if set, is the API that access tokens are requested for. Auth0 issues opaque tokens without it.
	Audience string
	// Logger is told why a sign-on has failed. The page does not say it to a stranger.
	Logger *slog.Logger
}

// CheckIssuer returns an error unless tokens can be fetched safely from an issuer.
func CheckIssuer(issuer string) error {
	if u, err := url.Parse(issuer); err != nil || u.Host == "" || u.User != nil || !confidential(u) {
		return errors.New("must be a URL that begins with https://, or with http:// on this machine")
	}
	return nil
}

// confidential reports whether no network can read what is sent to u.
func confidential(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost")
}

const (
	ssoCookie = "sso"
	// ssoLifetime is how long a visitor may stay at the provider.
	ssoLifetime     = 10 * time.Minute
	providerTimeout = 10 * time.Second
	maxProviderBody = 1 << 20
)

// provider talks to the provider of single sign-on.
type provider struct {
	SSO
	http  *http.Client
	key   []byte // for the secrets of a flow
	found atomic.Pointer[oidc.Provider]
}

func newProvider(o SSO) *provider {
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return &provider{SSO: o, key: []byte(rand.Text()), http: &http.Client{Timeout: providerTimeout, Transport: careful{}}}
}

// careful is a transport that refuses what a network could read, and limits the answers. The
// provider names its other addresses itself, and may redirect.
type careful struct{}

// RoundTrip implements http.RoundTripper.
func (careful) RoundTrip(r *http.Request) (*http.Response, error) {
	if !confidential(r.URL) {
		return nil, errors.New("the provider must be reached over HTTPS")
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err == nil {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(resp.Body, maxProviderBody), resp.Body}
	}
	return resp, err
}

// discover reads the provider's description at the first sign-on, so that the console starts and
// takes passwords while the provider is away.
func (p *provider) discover(r *http.Request) (*oidc.Provider, *oauth2.Config, error) {
	found := p.found.Load()
	if found == nil {
		var err error
		if found, err = oidc.NewProvider(oidc.ClientContext(r.Context(), p.http), p.Issuer); err != nil {
			return nil, nil, err
		}
		p.found.Store(found)
	}
	back := url.URL{Scheme: "http", Host: r.Host, Path: mountOf(r).Base() + CallbackPath} // the provider accepts only those that are registered
	if weblogin.HTTPS(r) {
		back.Scheme = "https"
	}
	scopes := slices.DeleteFunc(slices.Clone(p.Scopes), func(s string) bool { return s == oidc.ScopeOpenID })
	return found, &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.ClientSecret, Endpoint: found.Endpoint(), RedirectURL: back.String(),
		Scopes: slices.Insert(scopes, 0, oidc.ScopeOpenID),
	}, nil
}

// flow is one sign-on: "RANDOM.UNIX-TIME.NEXT-PAGE". It is kept in a cookie, so that strangers
// take no memory here. State, nonce and verifier are derived from it with the console's key, so
// they fit only the browser that has begun it, and a changed cookie fits nothing.
type flow string

func newFlow(now time.Time, next string) flow {
	return flow(fmt.Sprintf("%s.%d.%s", rand.Text(), now.Unix(), base64.RawURLEncoding.EncodeToString([]byte(next))))
}

// open returns the page to go on with, and whether the flow may still be finished.
func (f flow) open(now time.Time) (next string, ok bool) {
	parts := strings.Split(string(f), ".")
	if len(parts) != 3 {
		return "", false
	}
	began, err := strconv.ParseInt(parts[1], 10, 64)
	page, err2 := base64.RawURLEncoding.DecodeString(parts[2])
	return string(page), err == nil && err2 == nil && now.Sub(time.Unix(began, 0)) < ssoLifetime
}

func (p *provider) secret(f flow, purpose string) string {
	mac := hmac.New(sha256.New, p.key)
	mac.Write([]byte(purpose + " " + string(f)))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// failed logs the cause and returns the problem for the page.
func (p *provider) failed(status int, text string, cause error) error {
	p.Logger.Warn("a single sign-on to the console failed", "what", text, "error", cause)
	return &problem{status, text, "See the console's log for details."}
}

// beginSSO sends the browser to the provider.
func (c *Console) beginSSO(w http.ResponseWriter, r *http.Request) {
	p, next := c.door.provider, local(r.URL.Query().Get("next"))
	if p == nil {
		c.show(w, r, visitor{}, page{}, errNotFound)
		return
	}
	_, conf, err := p.discover(r)
	if err != nil {
		c.showLogin(w, r, loginForm{Next: next}, p.failed(http.StatusBadGateway, "The identity provider is unreachable.", err))
		return
	}
	f := newFlow(c.door.sessions.now(), next)
	setCookie(w, r, ssoCookie, string(f))
	options := []oauth2.AuthCodeOption{oidc.Nonce(p.secret(f, "nonce")), oauth2.S256ChallengeOption(p.secret(f, "verifier"))}
	if p.Audience != "" {
		options = append(options, oauth2.SetAuthURLParam("audience", p.Audience))
	}
	http.Redirect(w, r, conf.AuthCodeURL(p.secret(f, "state"), options...), http.StatusSeeOther)
}

// finishSSO takes the browser back from the provider, and logs in to a broker with its access token.
func (c *Console) finishSSO(w http.ResponseWriter, r *http.Request) {
	d, p, f := c.door, c.door.provider, flow(cookieValue(r, ssoCookie))
	next, ok := f.open(d.sessions.now())
	if p == nil || !ok || !hmac.Equal([]byte(r.URL.Query().Get("state")), []byte(p.secret(f, "state"))) {
		c.showLogin(w, r, loginForm{}, wrong("This sign-on has expired or was started in another browser.", "Try again."))
		return
	}
	setCookie(w, r, ssoCookie, "")
	err := d.attempt(w, r, "", func() error {
		who, err := p.redeem(r, f, d.sessions.now)
		if err != nil {
			return errors.Join(p.failed(http.StatusUnauthorized, "The identity provider did not confirm the sign-on.", err), errRefused)
		}
		if err := check(r.Context(), d.Client, who.credentials); errors.Is(err, errRefused) {
			cause := errors.New("the brokers refuse the access token: compare its issuer and audience with their sasl.oauthbearer settings")
			if _, isJWT := expiry(who.credentials.secret); !isJWT {
				cause = errors.New("the brokers refuse the access token, which is not a JWT: request their audience (Auth0) or its scope (Entra ID)")
			}
			return errors.Join(p.failed(http.StatusUnauthorized, "The cluster does not accept the provider's token.", cause), err)
		} else if err != nil {
			return err
		}
		return d.enter(w, r, principal{oauthBearer, who.subject}, who.name, who.credentials, next)
	})
	if err != nil {
		c.showLogin(w, r, loginForm{Next: next}, err)
	}
}

// signedOn is whom the provider has vouched for.
type signedOn struct {
	subject, name string
	credentials   credentials
}

// redeem exchanges the code for tokens, and checks the ID token.
func (p *provider) redeem(r *http.Request, f flow, now func() time.Time) (signedOn, error) {
	q := r.URL.Query()
	if q.Has("error") {
		return signedOn{}, fmt.Errorf("the provider says %.100q: %.300q", q.Get("error"), q.Get("error_description"))
	}
	found, conf, err := p.discover(r)
	if err != nil {
		return signedOn{}, err
	}
	ctx := oidc.ClientContext(r.Context(), p.http)
	token, err := conf.Exchange(ctx, q.Get("code"), oauth2.VerifierOption(p.secret(f, "verifier")))
	if err != nil {
		return signedOn{}, withoutBody(err)
	}
	raw, _ := token.Extra("id_token").(string)
	id, err := found.Verifier(&oidc.Config{ClientID: p.ClientID, Now: now}).Verify(ctx, raw)
	switch {
	case err != nil:
		return signedOn{}, err
	case !hmac.Equal([]byte(id.Nonce), []byte(p.secret(f, "nonce"))):
		return signedOn{}, errors.New("the ID token is from another sign-on: its nonce differs")
	case id.Subject == "":
		return signedOn{}, errors.New("the ID token has no subject")
	}
	var names struct {
		User  string `json:"preferred_username"`
		Email string `json:"email"`
	}
	_ = id.Claims(&names) // they are only shown, and the subject will do
	return signedOn{id.Subject, cmp.Or(names.User, names.Email, id.Subject), p.credentials(conf, token)}, nil
}

// withoutBody keeps the provider's answer out of the log. Some repeat the client's secret in it.
func withoutBody(err error) error {
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return fmt.Errorf("the provider refuses the grant or the client: %s, %.100q", refused.Response.Status, refused.ErrorCode)
	}
	return err
}

func (p *provider) credentials(conf *oauth2.Config, token *oauth2.Token) credentials {
	c := credentials{mechanism: oauthBearer, secret: token.AccessToken, expires: token.Expiry}
	if end, ok := expiry(token.AccessToken); ok && (c.expires.IsZero() || end.Before(c.expires)) {
		c.expires = end
	}
	if token.RefreshToken == "" {
		return c
	}
	c.renew = func(ctx context.Context) (credentials, error) {
		next, err := refresh(oidc.ClientContext(ctx, p.http), conf, token.RefreshToken)
		if err != nil {
			p.Logger.Warn("cannot refresh the access token of a console session, which ends when the token expires", "error", withoutBody(err))
			return credentials{}, err
		}
		return p.credentials(conf, next), nil
	}
	return c
}

// refresh redeems a refresh token. It repeats the scopes of the sign-on, which Entra ID requires if one app
// registration is both the client and the API. A provider that has granted fewer refuses that (RFC 6749, section 6), and
// is asked again without them.
func refresh(ctx context.Context, conf *oauth2.Config, refreshToken string) (*oauth2.Token, error) {
	scoped := clientcredentials.Config{ // oauth2.Config cannot send scopes with this grant
		ClientID: conf.ClientID, ClientSecret: conf.ClientSecret, TokenURL: conf.Endpoint.TokenURL, Scopes: conf.Scopes,
		EndpointParams: url.Values{"grant_type": {"refresh_token"}, "refresh_token": {refreshToken}},
	}
	token, err := scoped.Token(ctx)
	if _, refused := errors.AsType[*oauth2.RetrieveError](err); refused {
		return conf.TokenSource(ctx, &oauth2.Token{RefreshToken: refreshToken}).Token()
	}
	return token, err
}

// expiry returns the end that a token names, if it is a JWT. The brokers check its signature; here
// the time can only shorten a session.
func expiry(token string) (time.Time, bool) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}, false
	}
	var claims struct {
		Exp int64 `json:"exp"`
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(text, &claims) != nil || claims.Exp <= 0 {
		return time.Time{}, false
	}
	return time.Unix(claims.Exp, 0), true
}
