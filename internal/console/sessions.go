package console

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	maxSessions      = 1000
	maxSessionsOfOne = 10 // of one principal; a new one ends the one that was used longest ago
	sessionIdle      = 30 * time.Minute
	sessionLifetime  = 12 * time.Hour

	// maxViewers bounds the principals for whom the cluster is read in the background.
	maxViewers = 32
	// viewerIdle ends a reading that nobody looks at. Its sessions stay, and start a new one.
	viewerIdle = 5 * time.Minute
	// viewerYields is the pause after which a reading makes room for another, if there is none.
	viewerYields = 15 * time.Second

	// confirmEvery is how long a broker's word that a session's credentials are right is believed.
	confirmEvery   = 10 * time.Second
	confirmTimeout = 5 * time.Second
	// maxDoubt ends a session whose credentials no broker has confirmed or refused for so long.
	maxDoubt = 5 * time.Minute
	// renewBefore is how long before its end an access token is replaced.
	renewBefore = 3 * confirmEvery

	sweepEvery = 10 * time.Second
)

// principal tells apart those who must not see each other's readings. The mechanism is part of
// it, because a cluster may give the same name other rights with another mechanism.
type principal struct{ mechanism, name string }

// session is one login of one browser.
type session struct {
	key       [sha256.Size]byte // the hash of its cookie
	principal principal
	name      string // for people
	token     string // for its forms
	began     time.Time

	confirming sync.Mutex // held while a broker is asked, so that it is asked once; before sessions.mu

	// The rest is guarded by sessions.mu.
	credentials credentials
	used        time.Time
	asked       time.Time // when a broker was last asked about the credentials
	confirmed   time.Time // when one last accepted them
	doubted     time.Time // since when none has answered, or zero
}

// reading is a viewer that runs.
type reading struct {
	*viewer
	used time.Time
	stop context.CancelFunc
}

// sessions has the sessions, and a reading for each principal who looks at the pages.
type sessions struct {
	o       Options
	now     func() time.Time
	running sync.WaitGroup // the readings

	mu       sync.Mutex
	byKey    map[[sha256.Size]byte]*session
	readings map[principal]*reading
	closed   bool
}

func newSessions(o Options) *sessions {
	return &sessions{o: o, now: time.Now, byKey: map[[sha256.Size]byte]*session{}, readings: map[principal]*reading{}}
}

var (
	errEnded = errors.New("the session has ended")
	errFull  = &problem{http.StatusServiceUnavailable, "This console has too many sessions.", "Try again in a moment, or use another console."}
)

// open begins a session with credentials that a broker has just accepted, and returns its cookie.
func (t *sessions) open(p principal, name string, c credentials) (string, error) {
	cookie, now := rand.Text(), t.now()
	s := &session{
		key: sha256.Sum256([]byte(cookie)), principal: p, name: name, token: rand.Text(), began: now,
		credentials: c, used: now, asked: now, confirmed: now,
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if own := t.of(p); len(own) >= maxSessionsOfOne {
		t.endLocked(slices.MinFunc(own, func(a, b *session) int { return a.used.Compare(b.used) }))
	}
	if t.closed || len(t.byKey) >= maxSessions {
		return "", errFull
	}
	t.byKey[s.key] = s
	return cookie, nil
}

func (t *sessions) of(p principal) (own []*session) {
	for _, s := range t.byKey {
		if s.principal == p {
			own = append(own, s)
		}
	}
	return own
}

// find returns the session of a cookie, or nil.
func (t *sessions) find(cookie string) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byKey[sha256.Sum256([]byte(cookie))]
	if s != nil && s.over(t.now()) {
		t.endLocked(s)
		return nil
	}
	return s
}

func (s *session) over(now time.Time) bool {
	return now.Sub(s.used) >= sessionIdle || now.Sub(s.began) >= sessionLifetime || s.credentials.expired(now) && s.credentials.renew == nil
}

func (t *sessions) end(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked(s)
}

// endLocked forgets a session, and with a principal's last one all that was read for it.
func (t *sessions) endLocked(s *session) {
	delete(t.byKey, s.key)
	s.credentials = credentials{}
	if len(t.of(s.principal)) == 0 {
		t.stopReading(s.principal)
	}
}

func (t *sessions) stopReading(p principal) {
	if r := t.readings[p]; r != nil {
		r.stop()
		delete(t.readings, p)
	}
}

// confirm ends the session if its credentials are not good any more. It asks a broker if the last
// answer is older than maxAge.
func (t *sessions) confirm(ctx context.Context, s *session, maxAge time.Duration) {
	s.confirming.Lock()
	defer s.confirming.Unlock()
	t.mu.Lock()
	c, now := s.credentials, t.now()
	due := t.byKey[s.key] == s && (now.Sub(s.asked) >= maxAge || c.expired(now))
	t.mu.Unlock()
	if !due {
		return
	}
	// A browser that goes away must neither cause doubt nor lose a refresh token that works once.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmTimeout)
	defer cancel()
	if c.renew != nil && c.expired(now.Add(renewBefore)) {
		if next, err := c.renew(ctx); err == nil { // renew logs its error
			c = next
		}
	}
	err := errRefused
	if !c.expired(t.now()) {
		err = check(ctx, t.o.Login.Client, c)
	}
	t.record(s, c, err)
}

// record notes what a broker has said about the credentials of a session.
func (t *sessions) record(s *session, c credentials, answer error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey[s.key] != s {
		return
	}
	now := t.now()
	s.credentials, s.asked = c, now
	switch {
	case answer == nil:
		s.confirmed, s.doubted = now, time.Time{}
	case errors.Is(answer, errRefused), !s.doubted.IsZero() && now.Sub(s.doubted) >= maxDoubt:
		t.endLocked(s)
	case s.doubted.IsZero():
		s.doubted = now
	}
}

// visit returns the visitor of a session, and starts its principal's reading if there is none.
func (t *sessions) visit(s *session) (visitor, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey[s.key] != s {
		return visitor{}, errEnded
	}
	who, now := visitor{name: s.name, token: s.token}, t.now()
	s.used = now
	r := t.readings[s.principal]
	if r == nil {
		var err error
		if r, err = t.startReading(s.principal, now); err != nil {
			return who, err
		}
	}
	r.used, who.viewer = now, r.viewer
	return who, nil
}

func (t *sessions) startReading(p principal, now time.Time) (*reading, error) {
	for other, r := range t.readings {
		if len(t.readings) >= maxViewers && now.Sub(r.used) >= viewerYields {
			t.stopReading(other)
		}
	}
	if len(t.readings) >= maxViewers {
		return nil, errFull
	}
	current := func() (credentials, error) { return t.credentialsOf(p) }
	registry, err := t.registry(current)
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(slices.Concat(t.o.Login.Client, []kgo.Opt{kgo.SASL(mechanism{p.mechanism, current})})...)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	r := &reading{viewer: newViewer(client, registry, t.o), stop: stop}
	if p.mechanism != oauthBearer {
		r.user = p.name
	}
	t.readings[p] = r
	t.running.Go(func() {
		defer client.Close()
		r.run(ctx)
	})
	return r, nil
}

// credentialsOf returns the credentials of a principal that a broker has accepted last. So a
// reading goes on with a new password or token, and keeps nothing of a session that has ended.
func (t *sessions) credentialsOf(p principal) (credentials, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.of(p)
	if len(own) == 0 {
		return credentials{}, errEnded
	}
	return slices.MaxFunc(own, func(a, b *session) int { return a.confirmed.Compare(b.confirmed) }).credentials, nil
}

// registry returns the client of the schema registry for one principal, or nil.
func (t *sessions) registry(current func() (credentials, error)) (*sr.Client, error) {
	login := t.o.Login.Registry
	if t.o.Registry == nil || login == RegistryShared {
		return t.o.Registry, nil
	}
	// This takes the place of whatever the client was made to log in with.
	authorize := sr.PreReq(func(r *http.Request) error {
		r.Header.Del("Authorization")
		if login != RegistryAsUser {
			return nil
		}
		if !confidential(r.URL) {
			return errors.New("the user's credentials are sent to a schema registry only over HTTPS")
		}
		c, err := current()
		if err == nil {
			c.authorize(r)
		}
		return err
	})
	return sr.NewClient(slices.Concat(t.o.Registry.Opts(), []sr.ClientOpt{authorize})...)
}

// run ends the sessions and readings whose time is up, and all of them when ctx ends.
func (t *sessions) run(ctx context.Context) {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-tick.C:
			t.sweep()
		case <-ctx.Done():
		}
	}
	t.mu.Lock()
	t.closed = true
	for _, s := range t.byKey {
		t.endLocked(s)
	}
	t.mu.Unlock()
	t.running.Wait()
}

func (t *sessions) sweep() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	for _, s := range t.byKey {
		if s.over(now) {
			t.endLocked(s)
		}
	}
	for p, r := range t.readings {
		if now.Sub(r.used) >= viewerIdle {
			t.stopReading(p)
		}
	}
}
