package authn

import (
	"bytes"
	"crypto/hmac"
	"errors"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

var (
	errNoUser  = errors.New("there is no such user")
	errNoToken = errors.New("there is no such delegation token, or it has expired")
)

// store holds the credentials of one metadata image. It does not change.
type store struct {
	users  image.Scram
	tokens image.Tokens
	loaded bool
	// saltKey makes the salts that are not stored. It is secret, and the same on all nodes and after a restart, or a
	// client could tell a made-up salt by computing it or by asking twice.
	saltKey []byte
	// shapes has the forms of the stored credentials of each mechanism, which made-up ones take.
	shapes map[scram.Mechanism][]shape
	// removed has credentials that count as absent although users has them.
	removed map[credentialName]bool
}

type credentialName struct {
	mechanism scram.Mechanism
	user      string
}

// Follow takes over the credentials of a new image.
func (s *Service) Follow(clusterID string, d *image.Delta, im *image.Image) {
	saltKey := []byte(im.Configs.SaltKey())
	if len(saltKey) == 0 { // there is no user to hide, or the controller is of a release that stores no key
		saltKey = scram.SHA256.HMAC([]byte(clusterID), []byte(s.opts.TokenSecret))
	}
	if old := s.store.Load(); old.loaded && !d.ScramChanged() && !d.TokensChanged() && bytes.Equal(old.saltKey, saltKey) {
		return
	}
	next := &store{users: im.Scram, tokens: im.Tokens, loaded: true, saltKey: saltKey, shapes: shapesOf(im.Scram)}
	s.endReplacedUsers(d, *next)
	s.store.Store(next)
	s.changed()
}

// endReplacedUsers closes the connections of users who were deleted and added again within one image, as on a
// broker that was late. That is how an operator throws out a thief, and it would look like a new password.
func (s *Service) endReplacedUsers(d *image.Delta, between store) {
	between.removed = map[credentialName]bool{}
	for _, r := range d.RemovedScram() {
		if _, isBack := between.users.Get(r.Mechanism, r.Name); isBack {
			between.removed[credentialName{scram.Mechanism(r.Mechanism), r.Name}] = true
		}
	}
	if len(between.removed) > 0 {
		s.store.Store(&between)
		s.opts.OnChange()
	}
}

// changed has the connections checked, now and again when the next delegation token expires. The controller
// removes it only much later.
func (s *Service) changed() {
	var nextMs int64
	nowMs := time.Now().UnixMilli()
	for t := range s.store.Load().tokens.All() {
		if !t.Expired(nowMs) && (nextMs == 0 || endOf(t) < nextMs) {
			nextMs = endOf(t)
		}
	}
	s.wakeAt(nextMs)
	s.opts.OnChange()
}

// endOf returns the last millisecond in which a token is valid.
func endOf(t *image.Token) int64 { return min(t.MaxMs, t.ExpirationMs) }

// wakeAt calls changed after a time, or never if that is 0.
func (s *Service) wakeAt(ms int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expiry != nil {
		s.expiry.Stop()
	}
	if ms != 0 {
		s.expiry = time.AfterFunc(min(time.Until(time.UnixMilli(ms)), time.Hour)+time.Millisecond, s.changed)
	}
}

// StillValid returns an error if the user or the delegation token with which a client logged in is gone. A new
// password ends no session, so that clients can change over one by one.
func (s *Service) StillValid(id *principal.Identity) error {
	st, l, user := s.store.Load(), s.listeners[id.Listener], id.Principal.Name
	m, isScram := scram.ByName(id.Mechanism)
	switch {
	case l == nil:
	case id.ByToken:
		if t, ok := st.tokens.Get(id.TokenID); !ok || t.Expired(time.Now().UnixMilli()) {
			return fmt.Errorf("the delegation token of %q has expired", id.Principal)
		}
	case isScram:
		if _, ok := st.user(m, user); !ok && l.own[m].user != user {
			return fmt.Errorf("the %v credential of %q was deleted", m, user)
		}
	case id.Mechanism == principal.Plain:
		if _, ok := l.users[user]; !ok && len(st.credentials(user)) == 0 {
			return fmt.Errorf("the user %q was deleted", user)
		}
	}
	return nil
}

// user returns a stored credential. One that Kafka would not have stored counts as none: its iterations could
// take any time.
func (st *store) user(m scram.Mechanism, name string) (scram.Credential, bool) {
	c, ok := st.users.Get(int8(m), name)
	if !ok || st.removed[credentialName{m, name}] || c.Iterations < scram.MinIterations || c.Iterations > scram.MaxIterations {
		return scram.Credential{}, false
	}
	return scram.Credential{Mechanism: m, User: name, Salt: c.Salt, Iterations: int(c.Iterations), StoredKey: c.StoredKey, ServerKey: c.ServerKey}, true
}

func (st *store) credentials(name string) (all []scram.Credential) {
	for _, m := range scram.Mechanisms {
		if c, ok := st.user(m, name); ok {
			all = append(all, c)
		}
	}
	return all
}

// errChanged ends a login whose credential was replaced while it ran. The client may try again.
var errChanged = fmt.Errorf("%w: the user was deleted or got a new password during the login", ErrUnavailable)

// stillStored returns an error unless c is the credential that its user has now. A login can take a minute, and
// whoever keeps one half done must not outlast the deletion of the user.
func (s *Service) stillStored(c scram.Credential) error {
	if now, ok := s.store.Load().user(c.Mechanism, c.User); !ok || !hmac.Equal(now.StoredKey, c.StoredKey) {
		return errChanged
	}
	return nil
}
