package testkit

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Audience is that of an Issuer's tokens.
const Audience = "kafka"

// Issuer is an identity provider on loopback. It publishes its key at /keys. At /token it gives each client whose
// secret is PasswordOf its id a token in that name (the grant client_credentials).
type Issuer struct {
	t   testing.TB
	URL string
	key atomic.Pointer[jose.JSONWebKey]
	// Down makes all requests fail. Fetches counts those for the keys.
	Down    atomic.Bool
	Fetches atomic.Int32
}

// NewIssuer starts an Issuer.
func NewIssuer(t testing.TB) *Issuer {
	t.Helper()
	is := &Issuer{t: t}
	is.Rotate()
	server := httptest.NewUnstartedServer(is)
	is.URL = "http://" + server.Listener.Addr().String()
	server.Start()
	t.Cleanup(server.Close)
	return is
}

// Settings returns the settings with which a node accepts the issuer's tokens.
func (is *Issuer) Settings() []string {
	return []string{
		"sasl.oauthbearer.jwks.endpoint.url=" + is.URL + "/keys", "sasl.oauthbearer.expected.issuer=" + is.URL, "sasl.oauthbearer.expected.audience=" + Audience,
	}
}

// Rotate replaces the key.
func (is *Issuer) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(is.t, err)
	is.key.Store(&jose.JSONWebKey{Key: key, KeyID: rand.Text(), Algorithm: string(jose.ES256), Use: "sig"})
}

// KeySet returns what /keys serves.
func (is *Issuer) KeySet() []byte {
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{is.key.Load().Public()}})
	must(is.t, err)
	return set
}

// Claims returns the claims of a user's token that lasts this long.
func (is *Issuer) Claims(user string, life time.Duration) jwt.Claims {
	now := time.Now()
	return jwt.Claims{Issuer: is.URL, Subject: user, Audience: jwt.Audience{Audience}, IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(life))}
}

// Sign returns a token with any claims.
func (is *Issuer) Sign(claims jwt.Claims) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: is.key.Load()}, nil)
	must(is.t, err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	must(is.t, err)
	return token
}

// Token returns a user's token for an hour.
func (is *Issuer) Token(user string) string { return is.Sign(is.Claims(user, time.Hour)) }

func (is *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id, secret, basic := r.BasicAuth()
	if !basic {
		id, secret = r.PostFormValue("client_id"), r.PostFormValue("client_secret")
	}
	w.Header().Set("Content-Type", "application/json")
	switch {
	case is.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/keys":
		is.Fetches.Add(1)
		_, _ = w.Write(is.KeySet())
	case r.URL.Path == "/token" && secret == PasswordOf(id):
		_, _ = w.Write([]byte(`{"token_type":"Bearer","expires_in":3600,"access_token":"` + is.Token(id) + `"}`))
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}
