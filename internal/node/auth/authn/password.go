package authn

import (
	"context"
	"crypto/hmac"
	"encoding/base64"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/network/sasl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

const (
	// maxWaitingToHash limits the logins that wait for their password to be hashed.
	maxWaitingToHash = 16_384
	// maxCached limits each cache.
	maxCached = 16_384
)

// hashing lets half of the processors hash passwords. One takes milliseconds, and anybody can ask for it.
type hashing struct {
	turns   chan struct{}
	waiting atomic.Int32
}

func newHashing() *hashing {
	return &hashing{turns: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

func (h *hashing) run(ctx context.Context, work func() error) error {
	defer h.waiting.Add(-1)
	if h.waiting.Add(1) > maxWaitingToHash {
		return fmt.Errorf("%w: %d logins wait for their passwords to be hashed", ErrUnavailable, maxWaitingToHash)
	}
	select {
	case h.turns <- struct{}{}:
		defer func() { <-h.turns }()
		return work()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	}
}

// digest stands for a secret. It has a key that only this process knows, so comparing digests tells nobody
// anything by its time.
type digest [32]byte

func (s *Service) digestOf(parts ...string) digest {
	var text []byte
	for _, p := range parts {
		text = append(append(strconv.AppendInt(text, int64(len(p)), 10), ':'), p...)
	}
	return digest(scram.SHA256.HMAC(s.secret, text))
}

// cache remembers the results of hashing. Its keys cover all that a result depends on, so none gets stale.
type cache[V any] struct {
	mu     sync.Mutex
	values map[digest]V
}

func (c *cache[V]) get(key digest) (V, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, ok := c.values[key]
	return v, ok
}

func (c *cache[V]) put(key digest, v V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil || len(c.values) >= maxCached {
		c.values = map[digest]V{}
	}
	c.values[key] = v
}

// checkPassword checks a password against the JAAS users of some listeners, and then against the stored users.
func (s *Service) checkPassword(ctx context.Context, user, password string, listeners ...*Listener) error {
	refusal, given := errNoUser, s.digestOf(password)
	for _, l := range listeners {
		if right, ok := l.users[user]; ok && right == given {
			return nil
		} else if ok {
			refusal = sasl.ErrWrongPassword
		}
	}
	st := s.store.Load()
	stored := st.credentials(user)
	if len(stored) > 0 {
		refusal = sasl.ErrWrongPassword
	} else if len(st.shapes[scram.SHA256]) > 0 {
		stored = append(stored, st.madeUp(scram.SHA256, user))
	} else if len(st.shapes[scram.SHA512]) > 0 {
		stored = append(stored, st.madeUp(scram.SHA512, user))
	}
	if s.wasVerified(stored, password) {
		return nil
	}
	return s.hashing.run(ctx, func() error {
		// The wait may have been long, and a client that came at the same time may have done the work.
		if s.wasVerified(s.store.Load().credentials(user), password) {
			return nil
		}
		for _, c := range stored {
			made, err := scram.NewCredential(c.Mechanism, user, password, c.Salt, c.Iterations)
			if err == nil && hmac.Equal(made.StoredKey, c.StoredKey) {
				s.verified.put(s.digestOf(string(c.StoredKey), password), struct{}{})
				return s.stillStored(c)
			}
		}
		return refusal
	})
}

func (s *Service) wasVerified(stored []scram.Credential, password string) bool {
	for _, c := range stored {
		if _, ok := s.verified.get(s.digestOf(string(c.StoredKey), password)); ok {
			return true
		}
	}
	return false
}

// derive returns the credential for a password, with the salt and the iterations of like. run decides when the
// password is hashed.
func (s *Service) derive(like scram.Credential, password string, run func(func() error) error) (scram.Credential, error) {
	key := s.digestOf(like.Mechanism.String(), string(like.Salt), strconv.Itoa(like.Iterations), password)
	c, ok := s.derived.get(key)
	if ok {
		return c, nil
	}
	err := run(func() (err error) {
		if c, ok = s.derived.get(key); ok {
			return nil
		}
		if c, err = scram.NewCredential(like.Mechanism, like.User, password, like.Salt, like.Iterations); err == nil {
			s.derived.put(key, c)
		}
		return err
	})
	return c, err
}

// userAccount returns the SCRAM account of a user. If the node's own user is stored too, both passwords are
// right, so that the nodes can change theirs one by one.
func (l *Listener) userAccount(m scram.Mechanism, name string) (sasl.Account, error) {
	st := l.s.store.Load()
	a := sasl.Account{Grant: sasl.Grant{Principal: principal.User(name)}}
	madeUp := st.madeUp(m, name) // in any case, so that it takes the same time
	c, stored := st.user(m, name)
	if !stored {
		c, a.Missing = madeUp, errNoUser
	}
	a.Credentials = []scram.Credential{c}
	a.StillRight = func(i int) error {
		if i > 0 { // the node's own password
			return nil
		}
		return l.s.stillStored(c)
	}
	if own := l.own[m]; own.user == name {
		// Nodes do not queue behind those who guess passwords. The result is cached, so this is rare.
		c, err := l.s.derive(c, own.password, func(work func() error) error { return work() })
		if err != nil {
			return a, err
		}
		a.Credentials, a.Missing = append(a.Credentials, c), nil
	}
	return a, nil
}

// tokenAccount returns the SCRAM account of a delegation token, whose password is the Base64 of its HMAC
// (DelegationTokenManager in Apache Kafka).
func (s *Service) tokenAccount(ctx context.Context, m scram.Mechanism, id string) (sasl.Account, error) {
	st := s.store.Load()
	c := st.madeUp(m, "token,"+id)
	c.Iterations = scram.MinIterations
	a := sasl.Account{Credentials: []scram.Credential{c}, Missing: errNoToken}
	if s.opts.TokenSecret == "" {
		a.Missing = errors.New("delegation.token.secret.key is not set")
		return a, nil
	}
	t, ok := st.tokens.Get(id)
	if !ok || t.Expired(time.Now().UnixMilli()) {
		return a, nil
	}
	owner, err := principal.Parse(t.Owner)
	if err != nil {
		return a, fmt.Errorf("the owner of the delegation token: %w", err)
	}
	password := base64.StdEncoding.EncodeToString(scram.TokenHMAC(s.opts.TokenSecret, id))
	a.Credentials[0], err = s.derive(c, password, func(work func() error) error { return s.hashing.run(ctx, work) })
	a.Grant, a.Missing = sasl.Grant{Principal: owner, TokenID: id, ExpiresMs: endOf(t)}, nil
	return a, err
}
