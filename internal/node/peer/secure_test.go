package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/peer/peertest"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func issue(t *testing.T, leaf rig.Leaf) (*x509.CertPool, []tls.Certificate) {
	t.Helper()
	ca, err := rig.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := ca.Issue(leaf)
	if err != nil {
		t.Fatal(err)
	}
	return ca.Pool(), []tls.Certificate{cert.TLS()}
}

// listen serves a node on loopback. config returns the TLS of each new connection, or nil for none.
func listen(t *testing.T, node *peertest.Node, config func() *tls.Config) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			if encrypt := config(); encrypt != nil {
				go func() {
					if encrypted := tls.Server(c, encrypt); encrypted.Handshake() == nil {
						node.Serve(encrypted)
						return
					}
					c.(*net.TCPConn).CloseWrite() // closing with unread bytes would drop the alert
					io.Copy(io.Discard, c)
					c.Close()
				}()
			} else {
				go node.Serve(c)
			}
		}
	}()
	return l.Addr().String()
}

func always(c *tls.Config) func(string) *tls.Config { return func(string) *tls.Config { return c } }

func plainLogin(t *testing.T, password string) *Login {
	t.Helper()
	login, err := NewLogin("PLAIN", "node", password)
	if err != nil {
		t.Fatal(err)
	}
	return login
}

// withLogin returns a node that knows the user "node" by PLAIN. Like Kafka, it hangs up at a request
// that comes after the end of the session. It counts the logins.
func withLogin(t *testing.T, lifetime time.Duration) (*peertest.Node, *atomic.Int32) {
	node, logins := peertest.New(t), new(atomic.Int32)
	node.Versions[int16(kmsg.SASLHandshake)], node.Versions[int16(kmsg.SASLAuthenticate)] = 1, 2
	var until atomic.Int64
	node.SetAnswer(func(req kmsg.Request) kmsg.Response {
		switch r := req.(type) {
		case *kmsg.SASLHandshakeRequest:
			until.Store(0)
			if r.Mechanism != "PLAIN" {
				return &kmsg.SASLHandshakeResponse{ErrorCode: int16(kerrors.UnsupportedSASLMechanism), SupportedMechanisms: []string{"PLAIN"}}
			}
			return &kmsg.SASLHandshakeResponse{}
		case *kmsg.SASLAuthenticateRequest:
			if string(r.SASLAuthBytes) != "\x00node\x00right" {
				return &kmsg.SASLAuthenticateResponse{ErrorCode: int16(kerrors.SASLAuthenticationFailed)}
			}
			logins.Add(1)
			until.Store(time.Now().Add(lifetime).UnixNano())
			return &kmsg.SASLAuthenticateResponse{SessionLifetimeMillis: lifetime.Milliseconds()}
		}
		if time.Now().UnixNano() > until.Load() {
			return nil
		}
		return allocated(0)
	})
	return node, logins
}

// A node that is stopping accepts a connection and closes it, like one with another protocol.
func TestOneHangUpGivesNoAdvice(t *testing.T) {
	addr := listen(t, peertest.New(t), func() *tls.Config { return nil })
	d := &Dialer{TLS: always(&tls.Config{})}
	for attempt := 1; attempt <= doubtfulTimes; attempt++ {
		_, err := d.Dial(t.Context(), Target{Address: addr}, "test")
		if err == nil || strings.Contains(err.Error(), sameProtocol) != (attempt == doubtfulTimes) {
			t.Errorf("attempt %d: %v", attempt, err)
		}
	}
}

// TestRefusalsSayWhatToChange also shows that only a node without TLS or login is fallen back to.
func TestRefusalsSayWhatToChange(t *testing.T) {
	trusted, cert := issue(t, rig.Leaf{})
	_, foreign := issue(t, rig.Leaf{})
	elsewhereCA, elsewhere := issue(t, rig.Leaf{Hosts: []string{"elsewhere.test"}})
	expiredCA, expired := issue(t, rig.Leaf{NotAfter: time.Now().Add(-time.Minute)})
	mutual := &tls.Config{Certificates: cert, ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert}
	good := &tls.Config{RootCAs: trusted, Certificates: cert}
	scramLogin, _ := NewLogin("SCRAM-SHA-512", "node", "hush")
	for _, tc := range []struct {
		want         string
		theirs, ours *tls.Config
		login        *Login
		noSASL       bool
		fallsBack    bool
	}{
		{want: "does not answer the TLS handshake", ours: good, fallsBack: true},
		{want: "has no SASL login", login: plainLogin(t, "hush"), noSASL: true, fallsBack: true},
		{want: "may expect TLS", theirs: mutual},
		{want: "does not trust its certificate", theirs: &tls.Config{Certificates: foreign}, ours: good},
		{want: "is for another host", theirs: &tls.Config{Certificates: elsewhere}, ours: &tls.Config{RootCAs: elsewhereCA}},
		{want: "has expired", theirs: &tls.Config{Certificates: expired}, ours: &tls.Config{RootCAs: expiredCA}},
		{want: "it refuses this node", theirs: mutual, ours: &tls.Config{RootCAs: trusted}},
		{want: `the login as "node" with PLAIN fails`, theirs: mutual, ours: good, login: plainLogin(t, "hush")},
		{want: `does not serve the mechanism SCRAM-SHA-512`, login: scramLogin},
	} {
		t.Run(tc.want, func(t *testing.T) {
			node, _ := withLogin(t, time.Hour)
			if tc.noSASL {
				node = peertest.New(t)
			}
			var logged bytes.Buffer
			addr := listen(t, node, func() *tls.Config { return tc.theirs })
			d := &Dialer{Listener: "NODES", Login: tc.login, Logger: slog.New(slog.NewJSONHandler(&logged, nil))}
			if tc.ours != nil {
				d.TLS = always(tc.ours)
			}
			for range 2 * doubtfulTimes {
				if _, err := d.Dial(t.Context(), Target{Address: addr}, "test"); err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Fatalf("got %v", err)
				}
			}
			if err := d.Trouble(); err == nil || !strings.Contains(err.Error(), "NODES at "+addr) {
				t.Errorf("the trouble is %v", err)
			}
			if strings.Count(logged.String(), "\n") != 1 || strings.Contains(logged.String(), "hush") {
				t.Errorf("want one line without the password:\n%s", &logged)
			}
			d.MayFallBack = func() bool { return true }
			c, err := d.Dial(t.Context(), Target{Address: addr}, "test")
			if err == nil {
				c.Close()
			}
			if (err == nil) != tc.fallsBack || (d.Trouble() == nil) != tc.fallsBack {
				t.Errorf("allowed to fall back: %v, and the trouble is %v", err, d.Trouble())
			}
		})
	}
}

func TestFallingBackSendsNoPassword(t *testing.T) {
	node, logins := withLogin(t, time.Hour)
	d := &Dialer{TLS: always(&tls.Config{}), Login: plainLogin(t, "right"), MayFallBack: func() bool { return true }}
	c, err := d.Dial(t.Context(), Target{Address: listen(t, node, func() *tls.Config { return nil })}, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if logins.Load() != 0 {
		t.Error("the password went over a connection without TLS")
	}
}

// TestNoOpenConnectionToANodeThatWasJustSecured: the node is restarted between the attempt with TLS and
// the one without, and now takes both.
func TestNoOpenConnectionToANodeThatWasJustSecured(t *testing.T) {
	trusted, cert := issue(t, rig.Leaf{})
	accepted := 0
	addr := listen(t, peertest.New(t), func() *tls.Config {
		if accepted++; accepted <= 2 {
			return nil
		}
		return &tls.Config{Certificates: cert}
	})
	d := &Dialer{TLS: always(&tls.Config{RootCAs: trusted}), MayFallBack: func() bool { return true }}
	c, err := d.Dial(t.Context(), Target{Address: addr}, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, encrypted := c.Conn.(*tls.Conn); !encrypted {
		t.Error("the connection has no TLS")
	}
}

// TestKIP368_ChannelLogsInAgainOnItsConnection keeps ten senders busy for many sessions, and then
// lets the last one run out.
func TestKIP368_ChannelLogsInAgainOnItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, logins := withLogin(t, time.Minute)
		node.ClusterID = ourCluster()
		c := NewChannel(ChannelOptions{Dialer: &Dialer{ClusterID: ourCluster, Connect: node.Connect, Login: plainLogin(t, "right")}, Timeout: testTimeout})
		defer c.Close()
		c.SetAddress("a:1")
		try := func() {
			if _, err := c.Try(t.Context(), allocateRequest(1)); err != nil {
				t.Error(err)
			}
		}
		var senders sync.WaitGroup
		for range 10 {
			senders.Go(func() {
				for range 120 {
					try()
					time.Sleep(5 * time.Second)
				}
			})
		}
		senders.Wait()
		time.Sleep(time.Hour)
		try()
		if n := logins.Load(); len(node.Dialled()) != 1 || n < 11 || n > 16 {
			t.Errorf("%d connections and %d logins in ten sessions", len(node.Dialled()), n)
		}
	})
}

// FuzzAnswersBeforeTheLogin: whatever answers at an address, a node neither panics nor takes it for one
// that knows the password.
func FuzzAnswersBeforeTheLogin(f *testing.F) {
	var seed []byte
	for _, resp := range []kmsg.Response{
		&kmsg.ApiVersionsResponse{Version: 3, ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: 17, MaxVersion: 1}, {ApiKey: 36, MaxVersion: 1}}},
		&kmsg.SASLHandshakeResponse{Version: 1},
		&kmsg.SASLAuthenticateResponse{Version: 1, SASLAuthBytes: []byte("r=abc,s=YQ==,i=4096")},
	} {
		body := resp.AppendTo(make([]byte, 4))
		seed = append(binary.BigEndian.AppendUint32(seed, uint32(len(body))), body...)
	}
	f.Add(seed)
	login, _ := NewLogin("SCRAM-SHA-256", "node", "hush")
	f.Fuzz(func(t *testing.T, answers []byte) {
		d := &Dialer{ClusterID: ourCluster, Login: login}
		d.Connect = func(context.Context, string) (net.Conn, error) { return scripted{from: bytes.NewReader(answers)}, nil }
		if _, err := d.Dial(t.Context(), Target{Address: "a:1"}, "test"); err == nil {
			t.Error("logged in")
		}
	})
}

type scripted struct {
	net.Conn
	from io.Reader
}

func (s scripted) Read(b []byte) (int, error) { return s.from.Read(b) }
func (scripted) Write(b []byte) (int, error)  { return len(b), nil }
func (scripted) Close() error                 { return nil }

func TestNodesTakeTheCommonNameForTheHostName(t *testing.T) {
	trusted, cert := issue(t, rig.Leaf{Name: "localhost", Hosts: []string{}})
	addr := listen(t, peertest.New(t), func() *tls.Config { return &tls.Config{Certificates: cert} })
	d := &Dialer{
		TLS:     always(&tls.Config{RootCAs: trusted}),
		Connect: func(context.Context, string) (net.Conn, error) { return net.Dial("tcp", addr) },
	}
	c, err := d.Dial(t.Context(), Target{Address: "localhost:1"}, "test")
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if _, err := d.Dial(t.Context(), Target{Address: "elsewhere.test:1"}, "test"); err == nil || !strings.Contains(err.Error(), "is for another host") {
		t.Errorf("under another name: %v", err)
	}
}
