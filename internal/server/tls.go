package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/telemetry"
	"github.com/tidemark-io/tidemark/internal/tlsconf"
)

// Limits for the files of a TLS listener.
const (
	// tlsCheckEvery is the shortest time between two checks whether a file has changed.
	tlsCheckEvery = 2 * time.Second
	// maxStoreBytes is the largest key or trust store that is accepted.
	maxStoreBytes = 16 << 20
)

// listenerTLS holds the certificate of a TLS listener and loads a new one when a file
// changes.
//
// A new connection starts the check, and another goroutine reads the files. The
// connection does not wait for it and uses the current certificate, so a file system
// that hangs delays nobody. If a file cannot be used, the current certificate stays,
// and a log message and a metric report it.
type listenerTLS struct {
	name    string
	log     *slog.Logger
	current atomic.Pointer[tlsconf.Material]
	taken   atomic.Int64 // how often a new certificate was loaded
	refused atomic.Int64 // how often one was refused

	lastCheck atomic.Int64 // when the files were last checked, in nanoseconds since the epoch
	checking  atomic.Bool  // a goroutine is checking them

	mu       sync.Mutex // guards the fields below; held while files are read
	settings tlsconf.Settings
	stamps   []os.FileInfo // state of the files when they were last read; nil if missing
}

// newListenerTLS reads the key and trust stores of a listener. If they cannot be used,
// it returns a *config.Error.
func newListenerTLS(name string, s tlsconf.Settings, log *slog.Logger) (*listenerTLS, error) {
	l := &listenerTLS{name: name, log: log, settings: s, stamps: stampsOf(s.Files())}
	l.lastCheck.Store(time.Now().UnixNano())
	m, err := tlsconf.Server(s, readStore, time.Now())
	if err != nil {
		return nil, config.TLSError(err)
	}
	for _, w := range m.Warnings {
		log.Warn(w)
	}
	l.current.Store(m)
	return l, nil
}

// config returns the listener's TLS configuration. Each handshake uses the newest
// certificate.
func (l *listenerTLS) config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			l.look()
			return l.current.Load().Config, nil
		},
	}
}

// look starts a check of the files if the last one was long enough ago.
func (l *listenerTLS) look() {
	now := time.Now().UnixNano()
	if now-l.lastCheck.Load() < int64(tlsCheckEvery) || !l.checking.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer l.checking.Store(false)
		l.refresh()
		l.lastCheck.Store(time.Now().UnixNano())
	}()
}

// refresh reads the stores again if a file has changed.
func (l *listenerTLS) refresh() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := stampsOf(l.settings.Files())
	if slices.EqualFunc(l.stamps, now, sameFile) {
		return
	}
	l.stamps = now
	l.apply(l.settings, "a file changed")
}

// apply makes new connections use s, unless its certificate cannot be used. The caller
// holds mu.
func (l *listenerTLS) apply(s tlsconf.Settings, why string) {
	m, err := tlsconf.Server(s, readStore, time.Now())
	if err == nil {
		err = tlsconf.MayReplace(l.current.Load(), m, s)
	}
	if err != nil {
		l.refused.Add(1)
		l.log.Error("the new certificate cannot be used; the old one stays", "listener", l.name, "because", why, "error", err)
		return
	}
	for _, w := range m.Warnings {
		l.log.Warn(w)
	}
	l.settings = s
	l.current.Store(m)
	l.taken.Add(1)
	l.log.Info("new connections get a new certificate", "listener", l.name, "because", why, "subject", m.Leaf.Subject, "until", m.Leaf.NotAfter)
}

// followKeys applies this broker's dynamic ssl.* settings to its TLS listeners
// (DynamicBrokerConfig). As in Kafka, they need the listener's prefix, and only the key
// and trust stores can change while the listener serves.
func (s *Server) followKeys(d *image.Delta, im *image.Image) {
	own := strconv.Itoa(int(s.cfg.NodeID))
	for r := range d.ChangedConfigs() {
		if r.Type != image.ResourceBroker || r.Name != own {
			continue
		}
		for name, l := range s.tls {
			l.follow(reconfigured(s.cfg.Static, im.Configs.Get(r.Type, r.Name), name))
		}
	}
}

// reconfigured returns a listener's settings, including those of dynamic that can
// change at run time.
func reconfigured(static config.Layer, dynamic map[string]string, listener string) (tlsconf.Settings, error) {
	layer := config.Layer{Source: config.SourceDynamicBroker, Values: map[string]string{}}
	for _, key := range tlsconf.Reconfigurable {
		name := config.ListenerPrefix(listener) + key
		if v, ok := dynamic[name]; ok {
			layer.Values[name] = v
		}
	}
	return config.ListenerTLS(config.Effective(config.ScopeBroker, layer, static), listener)
}

// follow applies new settings if they differ from the current ones.
func (l *listenerTLS) follow(s tlsconf.Settings, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.refused.Add(1)
		l.log.Error("the new keys cannot be used; the old ones stay", "listener", l.name, "error", err)
		return
	}
	if s.Equal(l.settings) {
		return
	}
	l.stamps = stampsOf(s.Files())
	l.apply(s, "its settings changed")
}

func (l *listenerTLS) sample() telemetry.TLSSample {
	return telemetry.TLSSample{Expires: l.current.Load().Expires(), Reloaded: l.taken.Load(), Refused: l.refused.Load()}
}

func stampsOf(files []string) []os.FileInfo {
	out := make([]os.FileInfo, len(files))
	for i, f := range files {
		out[i], _ = os.Stat(f)
	}
	return out
}

func sameFile(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
}

// readStore reads a key or trust store of at most maxStoreBytes.
func readStore(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxStoreBytes+1))
	if err == nil && len(data) > maxStoreBytes {
		err = fmt.Errorf("it has more than %d bytes: it is no key store", maxStoreBytes)
	}
	return data, err
}

// openTLS reads the keys of all listeners with the protocol SSL.
func (s *Server) openTLS() error {
	s.tls = map[string]*listenerTLS{}
	for _, e := range s.cfg.Listeners {
		settings, ok := s.cfg.TLS[e.Listener]
		if !ok {
			continue
		}
		l, err := newListenerTLS(e.Listener, settings, s.log)
		if err != nil {
			return err
		}
		s.tls[e.Listener] = l
	}
	return nil
}

// dialPeer connects to the inter-broker listener of another broker.
func (s *Server) dialPeer(ctx context.Context, addr string) (net.Conn, error) {
	l := s.tls[s.cfg.InterBrokerListener]
	if l == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	l.look()
	return (&tls.Dialer{Config: l.current.Load().ToPeers}).DialContext(ctx, "tcp", addr)
}
