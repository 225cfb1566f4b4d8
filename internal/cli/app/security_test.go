package app

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// load loads a client.properties file with this text.
func load(t *testing.T, text string) (*App, error) {
	t.Helper()
	a := &App{Err: io.Discard, Bootstrap: []string{DefaultBootstrap}, Format: "text", Timeout: 5 * time.Second, CommandConfig: testkit.WriteFile(t, "client.properties", []byte(text))}
	return a, a.check()
}

func TestAClientFileCannotLengthenAShortTimeout(t *testing.T) {
	a, err := load(t, "request.timeout.ms=60000")
	if err != nil || a.Timeout != time.Minute {
		t.Fatalf("a timeout of %v: %v", a.Timeout, err)
	}
	if a.KeepTimeoutShort(); a.Timeout != 5*time.Second {
		t.Errorf("a timeout of %v, want that of the flag", a.Timeout)
	}
}

// TestTLSReasons checks that a failed TLS connection is explained, with a hint.
func TestTLSReasons(t *testing.T) {
	ca, other := testkit.NewCA(t), testkit.NewCA(t)
	own := ca.Issue(testkit.Leaf{}).TLS()
	elsewhere := ca.Issue(testkit.Leaf{Hosts: []string{"elsewhere"}}).TLS()
	expired := ca.Issue(testkit.Leaf{NotAfter: time.Now().Add(-time.Minute)}).TLS()
	early := ca.Issue(testkit.Leaf{NotBefore: time.Now().Add(time.Hour)}).TLS()
	listen := func(conf *tls.Config) string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ln.Close() })
		go func() {
			for {
				c, err := ln.Accept()
				if err != nil {
					return
				}
				if conf != nil {
					tc := tls.Server(c, conf)
					_ = tc.Handshake()
					_, _ = tc.Read(make([]byte, 1))
				} else {
					_, _ = c.Write([]byte("hello, this is no TLS"))
				}
				c.Close()
			}
		}()
		return ln.Addr().String()
	}
	trust := func(c *testkit.CA) string {
		return "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=" + testkit.WriteFile(t, "ca.pem", c.PEM()) + "\n"
	}
	secure := &tls.Config{Certificates: []tls.Certificate{own}}
	for _, c := range []struct {
		name, text, want, fix string
		conf                  *tls.Config
	}{
		{"plaintext listener", trust(ca), "does not speak TLS", "security.protocol=PLAINTEXT", nil},
		{"TLS listener", "", "the connection was closed", "security.protocol=SSL", secure},
		{"other authority", trust(other), "unknown authority", "ssl.truststore.location", secure},
		{"no truststore", "security.protocol=SSL", "is not trusted", "ssl.truststore.location", secure},
		{"expired", trust(ca), "expired at", "cluster cert renew", &tls.Config{Certificates: []tls.Certificate{expired}}},
		{"not valid yet", trust(ca), "not valid before", "check the clock", &tls.Config{Certificates: []tls.Certificate{early}}},
		{"other host", trust(ca), "doesn't contain any IP SANs", "use a host name from the certificate", &tls.Config{Certificates: []tls.Certificate{elsewhere}}},
		{"client certificate", trust(ca), "certificate required", "ssl.keystore.location", &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAnyClientCert}},
	} {
		a, err := load(t, "request.timeout.ms=60000\n"+c.text)
		if err != nil {
			t.Fatal(err)
		}
		a.Bootstrap = []string{listen(c.conf)}
		cl, err := a.Client(context.Background())
		if err == nil {
			cl.Close()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
		var e *Error
		if !errors.As(err, &e) || !strings.Contains(e.Hint, c.fix) || strings.Contains(e.Hint, "tidemark server") {
			t.Errorf("%s: fix %q, want %q", c.name, e.Hint, c.fix)
		}
	}
}

func TestCommandsTakeTheCommonNameForTheHostName(t *testing.T) {
	ca := testkit.NewCA(t)
	trust := "ssl.ca.location=" + testkit.WriteFile(t, "ca.pem", ca.PEM())
	for name, accepted := range map[string]bool{"localhost": true, "elsewhere": false} {
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(testkit.Leaf{Name: name, Hosts: []string{}}).TLS()}}
		server.StartTLS()
		t.Cleanup(server.Close)
		url := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
		a, err := load(t, "security.protocol=SSL\nrequest.timeout.ms=60000\n"+trust+"\nschema.registry."+trust)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := a.dialer().Dial(t.Context(), "tcp", strings.TrimPrefix(url, "https://"))
		if err == nil {
			conn.Close()
		}
		if errors.As(err, new(x509.HostnameError)) == accepted || accepted && err != nil {
			t.Errorf("a broker called %s: %v", name, err)
		}
		registry, err := a.Registry([]string{url})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := registry.Subjects(t.Context()); errors.As(err, new(*sr.ResponseError)) != accepted {
			t.Errorf("a registry called %s: %v", name, err)
		}
	}
}

func TestALoginComesFromTheJAASFileOfKafkaOptsButNotForAContext(t *testing.T) {
	const plain = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	file := testkit.WriteFile(t, "client.jaas", []byte(`KafkaClient { x.PlainLoginModule required username="shop" password="one"; };`))
	t.Setenv("KAFKA_OPTS", "-Xmx1G -Djava.security.auth.login.config="+file)
	a, err := load(t, plain)
	if err != nil || a.File.Who != "user shop with PLAIN" {
		t.Fatalf("%q, %v", a.File.Who, err)
	}
	a.Context.Name = "prod"
	if err := a.loadSecurity(); err == nil || !strings.Contains(err.Error(), "the user is missing") {
		t.Errorf("with a context: %v", err)
	}
}
