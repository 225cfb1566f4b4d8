package authn

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network/sasl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// ErrUnavailable means that a credential could not be checked, and the client may try again. Every other error
// means that it was refused.
var ErrUnavailable = sasl.ErrUnavailable

// Outcome returns the word for the result of a login: ok, refused or unavailable.
func Outcome(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, ErrUnavailable):
		return "unavailable"
	}
	return "refused"
}

// Options configure New.
type Options struct {
	// Listeners are the listeners with SASL, by name.
	Listeners map[string]config.SASL
	// TokenSecret is delegation.token.secret.key. Without it, no delegation token is accepted.
	TokenSecret string
	// OnChange is called when a credential may have ended. It should close the connections for which StillValid
	// returns an error.
	OnChange func()
	Logger   *slog.Logger
	// NoDownloads keeps the service from fetching key sets. It is for a check of the settings, which accepts no login.
	NoDownloads bool
}

// Service checks the credentials of one node.
type Service struct {
	opts      Options
	listeners map[string]*Listener
	store     atomic.Pointer[store]
	hashing   *hashing
	secret    []byte // of this process
	// verified and derived save hashing. The first has the passwords that PLAIN has seen to be right, the second
	// the credentials of delegation tokens and of the node itself.
	verified cache[struct{}]
	derived  cache[scram.Credential]
	replays  replays

	stop    context.CancelFunc
	running sync.WaitGroup // the goroutines that fetch key sets

	mu     sync.Mutex
	expiry *time.Timer // for the delegation token that ends next
}

// New reads the files that the listeners need. If one cannot be used, the error is a *config.Error.
func New(o Options) (*Service, error) {
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{opts: o, listeners: map[string]*Listener{}, hashing: newHashing(), secret: []byte(rand.Text()), stop: stop}
	empty := image.Empty()
	s.store.Store(&store{users: empty.Scram, tokens: empty.Tokens, saltKey: s.secret})
	for _, name := range slices.Sorted(maps.Keys(o.Listeners)) {
		if len(o.Listeners[name].Mechanisms) == 0 {
			continue
		}
		l, err := s.newListener(ctx, name)
		if err != nil {
			s.Close()
			return nil, err
		}
		s.listeners[name] = l
	}
	return s, nil
}

// Close ends the work in the background.
func (s *Service) Close() {
	s.stop()
	s.running.Wait()
	s.wakeAt(0)
}

// Listener checks the logins of one listener.
type Listener struct {
	s     *Service
	name  string
	offer sasl.Offer
	// users has a digest of the password of each user that JAAS gives to PLAIN.
	users map[string]digest
	// own has the node's own login for each variant of SCRAM, where nodes log in (config.SASL.ForNodes).
	own      map[scram.Mechanism]ownLogin
	tokens   *tokenCheck // nil without OAUTHBEARER
	kerberos *kerberos   // nil without GSSAPI
}

type ownLogin struct{ user, password string }

func (s *Service) newListener(ctx context.Context, name string) (l *Listener, err error) {
	c := s.opts.Listeners[name]
	l = &Listener{
		s: s, name: name, offer: sasl.Offer{Mechanisms: c.Mechanisms, MaxSessionMs: c.MaxSessionMs},
		users: map[string]digest{}, own: map[scram.Mechanism]ownLogin{},
	}
	for _, mechanism := range c.Mechanisms {
		own := ownLogin{c.JAAS[mechanism].Options["username"], c.JAAS[mechanism].Options["password"]}
		hasOwn := own.user != "" && own.password != "" && slices.Contains(c.ForNodes, mechanism)
		switch m, isScram := scram.ByName(mechanism); {
		case isScram && hasOwn:
			l.own[m] = own
		case mechanism == principal.Plain:
			if hasOwn {
				l.users[own.user] = s.digestOf(own.password)
			}
			for user, password := range c.PlainUsers() {
				l.users[user] = s.digestOf(password)
			}
		case mechanism == principal.OAuthBearer:
			l.tokens, err = s.newTokenCheck(ctx, name, c.OAuth)
		case mechanism == principal.GSSAPI:
			l.kerberos, err = newKerberos(c.Kerberos, &s.replays, s.opts.Logger)
		}
		if err != nil {
			return nil, err
		}
	}
	return l, nil
}

// Listener returns the listener of this name, or nil if it has no SASL.
func (s *Service) Listener(name string) *Listener { return s.listeners[name] }

// Offer implements network.Authenticator.
func (l *Listener) Offer() *sasl.Offer { return &l.offer }

// Begin implements network.Authenticator.
func (l *Listener) Begin(ctx context.Context, mechanism string, client netip.Addr) sasl.Exchange {
	switch mechanism {
	case principal.Plain:
		return &sasl.Plain{Check: func(user, password string) error { return l.s.checkPassword(ctx, user, password, l) }}
	case principal.OAuthBearer:
		return &sasl.Bearer{Check: func(token string) (sasl.Grant, error) { return l.tokens.check(ctx, token, time.Now()) }}
	case principal.GSSAPI:
		return l.kerberos.begin(client)
	}
	m, _ := scram.ByName(mechanism)
	return &sasl.Scram{Mechanism: m, Nonce: rand.Text(), Find: func(name string, token bool) (sasl.Account, error) {
		if token {
			return l.s.tokenAccount(ctx, m, name)
		}
		return l.userAccount(m, name)
	}}
}

// Password checks a name and a password outside a Kafka connection: against the JAAS users of all listeners with
// PLAIN, and then against the stored SCRAM users. The caller adds address, listener and encryption to the
// identity, and slows down whoever guesses.
func (s *Service) Password(ctx context.Context, user, password string) (principal.Identity, error) {
	if user == "" || password == "" {
		return principal.Identity{}, errors.New("the user or the password is empty")
	}
	if err := s.checkPassword(ctx, user, password, slices.Collect(maps.Values(s.listeners))...); err != nil {
		return principal.Identity{}, err
	}
	return principal.Identity{Principal: principal.User(user), Mechanism: principal.Plain}, nil
}

// Token checks a bearer token outside a Kafka connection. It is valid if a listener with OAUTHBEARER accepts it.
func (s *Service) Token(ctx context.Context, token string) (principal.Identity, error) {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(s.listeners)) {
		if t := s.listeners[name].tokens; t != nil {
			grant, err := t.check(ctx, token, time.Now())
			if err == nil {
				return principal.Identity{Principal: grant.Principal, Mechanism: principal.OAuthBearer, ExpiresMs: grant.ExpiresMs}, nil
			}
			errs = append(errs, fmt.Errorf("listener %s: %w", name, err))
		}
	}
	if len(errs) == 0 {
		return principal.Identity{}, errors.New("no listener has OAUTHBEARER")
	}
	return principal.Identity{}, errors.Join(errs...)
}
