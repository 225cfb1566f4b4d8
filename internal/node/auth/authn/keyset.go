package authn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// refetchGap is the shortest time between two fetches that tokens with an unknown key id cause.
	refetchGap   = 10 * time.Second
	fetchTimeout = 10 * time.Second
	// minFetchPause holds whatever the settings say.
	minFetchPause = 100 * time.Millisecond
	// maxFileBytes limits a key set, a keytab and a trust store.
	maxFileBytes = 4 << 20
	maxKeys      = 256
	minRSABits   = 2048
)

// keySet holds the public keys of an identity provider (RFC 7517). One goroutine fetches them: regularly, after a
// failure, and when a token names a key that is missing. The last good keys stay while the provider is down.
type keySet struct {
	cfg    config.OAuth
	log    *slog.Logger
	load   func(context.Context) ([]byte, error)
	wanted chan struct{} // asks for a fetch

	mu       sync.Mutex
	keys     []jose.JSONWebKey
	unusable []unusableKey // the other entries of the set
	err      error         // of the last fetch
	goodAt   time.Time     // when a fetch last succeeded
	wantedAt time.Time     // when a token last asked for one
	fetched  chan struct{} // closed when the fetch for which tokens wait has ended; nil if there is none
}

// newKeySet reads a file at once. It does not wait for a web server: other logins must work without it.
func newKeySet(c config.OAuth, log *slog.Logger) (*keySet, error) {
	k := &keySet{cfg: c, log: log, wanted: make(chan struct{}, 1), fetched: make(chan struct{})}
	if c.KeySetFile != "" {
		k.load = func(context.Context) ([]byte, error) { return readFile(c.KeySetFile) }
		keys, unusable, err := k.read(context.Background())
		if err == nil && len(keys) == 0 {
			err = errors.New("it has no public key for signatures")
			for _, u := range unusable {
				err = fmt.Errorf("%w; %s", err, u)
			}
		}
		if err != nil {
			return nil, &config.Error{Key: c.Setting, Value: "file:" + c.KeySetFile, Reason: err.Error()}
		}
		return k, nil
	}
	m, err := tlsconf.Client(c.TLS, readFile, time.Now())
	if err != nil {
		return nil, config.TLSError(err)
	}
	address, err := url.Parse(c.KeySetURL)
	if err != nil {
		return nil, &config.Error{Key: c.Setting, Reason: "is not a URL"}
	}
	secure := tlsconf.ForHost(m.Config, address.Hostname())
	client := &http.Client{
		Transport:     &http.Transport{TLSClientConfig: secure, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	k.load = func(ctx context.Context) ([]byte, error) { return download(ctx, client, c.KeySetURL) }
	return k, nil
}

func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readLimited(f)
}

func readLimited(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxFileBytes+1))
	if err == nil && len(data) > maxFileBytes {
		return nil, fmt.Errorf("it has more than %d bytes", maxFileBytes)
	}
	return data, err
}

func download(ctx context.Context, client *http.Client, address string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			err = withURL.Err
		}
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer has the status %d, and only 200 counts", resp.StatusCode)
	}
	return readLimited(resp.Body)
}

func (k *keySet) read(ctx context.Context) ([]jose.JSONWebKey, []unusableKey, error) {
	data, err := k.load(ctx)
	if err != nil {
		return nil, nil, err
	}
	return parseKeySet(data)
}

// logUnusable tells of the keys that are left out, unless the last fetch has left them out too.
func (k *keySet) logUnusable(ctx context.Context, before, now []unusableKey) {
	for _, u := range now {
		level := slog.LevelWarn
		if u.reason == errNotForSignatures.Error() { // many providers list a key for encryption
			level = slog.LevelInfo
		}
		if !slices.Contains(before, u) {
			k.log.Log(ctx, level, "a key of the key set is left out", "setting", k.cfg.Setting, "id", fmt.Sprintf("%.80s", u.id), "because", u.reason)
		}
	}
}

// run fetches the keys until ctx ends.
func (k *keySet) run(ctx context.Context) {
	ms := func(n int64) time.Duration { return max(time.Duration(min(n, 1<<40))*time.Millisecond, minFetchPause) }
	backoff := wait.Backoff{Min: ms(k.cfg.RetryBackoffMs), Max: ms(k.cfg.RetryBackoffMaxMs)}
	for {
		pause := ms(k.cfg.RefreshMs)
		switch err := k.fetch(ctx); {
		case ctx.Err() != nil:
			return
		case err != nil:
			if !backoff.Failing() {
				k.log.Error("the key set cannot be read; tokens are checked with the keys that were read before, if any", "setting", k.cfg.Setting, "error", err)
			}
			pause = backoff.Next()
		case backoff.Failing():
			k.log.Info("the key set can be read again", "setting", k.cfg.Setting)
			backoff.Reset()
		}
		select {
		case <-time.After(pause):
		case <-k.wanted:
		case <-ctx.Done():
			return
		}
	}
}

func (k *keySet) fetch(ctx context.Context) error {
	k.mu.Lock()
	waited := k.fetched // whoever asks later needs the next fetch
	select {
	case <-k.wanted:
	default:
	}
	known := k.unusable
	k.mu.Unlock()
	keys, unusable, err := k.read(ctx)
	k.logUnusable(ctx, known, unusable)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.err = err
	if err == nil {
		k.keys = keys
		k.unusable = unusable
		k.goodAt = time.Now()
	}
	if waited != nil {
		close(waited)
		k.fetched = nil
	}
	return err
}

// find returns the keys with an id, or all keys if id is empty. If there are none, it fetches the set again, since
// the provider may have a new key.
func (k *keySet) find(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	k.mu.Lock()
	keys, err := k.withID(id)
	if len(keys) == 0 && k.fetched == nil && time.Since(k.wantedAt) >= refetchGap {
		k.wantedAt, k.fetched = time.Now(), make(chan struct{})
		k.wanted <- struct{}{} // has room: it is filled only together with fetched, and emptied before that is closed
	}
	fetched := k.fetched
	k.mu.Unlock()
	if len(keys) > 0 || fetched == nil {
		return keys, err
	}
	select {
	case <-fetched:
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.withID(id)
}

// withID is find without a fetch. The caller holds mu.
func (k *keySet) withID(id string) ([]jose.JSONWebKey, error) {
	keys := slices.DeleteFunc(slices.Clone(k.keys), func(key jose.JSONWebKey) bool { return id != "" && key.KeyID != id })
	switch {
	case len(keys) > 0:
		return keys, nil
	case k.err != nil:
		return nil, fmt.Errorf("%w: the key set cannot be read: %w", ErrUnavailable, k.err)
	}
	if at := slices.IndexFunc(k.unusable, func(u unusableKey) bool { return u.id == id }); at >= 0 {
		return nil, errors.New(k.unusable[at].String())
	}
	return nil, fmt.Errorf("the key set has no key with the id %.80q", id)
}

// KeySetsReadAt returns, for each listener with OAUTHBEARER, when its key set was last read. That is the zero
// time if it never was.
func (s *Service) KeySetsReadAt() map[string]time.Time {
	at := map[string]time.Time{}
	for name, l := range s.listeners {
		if l.tokens != nil {
			k := l.tokens.keys
			k.mu.Lock()
			at[name] = k.goodAt
			k.mu.Unlock()
		}
	}
	return at
}
