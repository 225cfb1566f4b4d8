package rig

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Login is how a client comes into a cluster. A test may change its fields before it asks for
// options or properties, for example to give a wrong password.
type Login struct {
	Addrs    []string
	Protocol Protocol
	// Mechanism is PLAIN or a SCRAM. It counts only if the protocol has SASL.
	Mechanism      string
	User, Password string
	// CAFile is what the client trusts, and KeyFile has its key and certificate, if it needs one.
	CAFile, KeyFile string
	// TLS has the same for a client in Go. It is nil without TLS.
	TLS *tls.Config `json:"-"`
}

// Login returns the way of a user into the first listener that tells users apart. In an open
// cluster that is the first listener, and the user does not count.
func (c *Cluster) Login(user string) (Login, error) {
	i := slices.IndexFunc(c.Spec.Listeners, func(l Listener) bool { return l.Protocol.SASL() || l.ClientCert })
	return c.LoginAt(c.listeners[max(i, 0)].Name, user)
}

// LoginAt returns the way of a user into a listener, with the first of its mechanisms. If the
// listener asks for a certificate, the user gets one, and is User:CN=NAME without SASL.
func (c *Cluster) LoginAt(listener, user string) (Login, error) {
	l := c.Listener(listener)
	login := Login{Addrs: c.Addrs(listener), Protocol: l.Protocol, Mechanism: Plain, User: user, Password: PasswordOf(user)}
	if l.Protocol.SASL() && slices.Contains(c.Spec.Listeners, l) {
		login.Mechanism = c.Spec.Security.Mechanisms[0]
	}
	if !l.Protocol.TLS() {
		return login, nil
	}
	login.CAFile, login.TLS = c.CAFile(), &tls.Config{RootCAs: c.CA.Pool()}
	if !l.ClientCert {
		return login, nil
	}
	cert, err := c.CA.Issue(Leaf{Name: user})
	if err != nil {
		return Login{}, err
	}
	login.KeyFile = filepath.Join(c.Dir, fmt.Sprintf("client-%x.pem", cert.Cert.SerialNumber))
	login.TLS.Certificates = []tls.Certificate{cert.TLS()}
	return login, os.WriteFile(login.KeyFile, cert.PEM(), 0o600)
}

// Bootstrap returns the addresses, separated by commas.
func (l Login) Bootstrap() string { return strings.Join(l.Addrs, ",") }

// SASL returns the mechanism for franz-go, or nil if the protocol has no login.
func (l Login) SASL() sasl.Mechanism {
	switch {
	case !l.Protocol.SASL():
		return nil
	case l.Mechanism == Scram256:
		return scram.Auth{User: l.User, Pass: l.Password}.AsSha256Mechanism()
	case l.Mechanism == Scram512:
		return scram.Auth{User: l.User, Pass: l.Password}.AsSha512Mechanism()
	}
	return plain.Auth{User: l.User, Pass: l.Password}.AsMechanism()
}

// Options returns the options of a franz-go client.
func (l Login) Options() []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(l.Addrs...)}
	if l.TLS != nil {
		opts = append(opts, kgo.DialTLSConfig(l.TLS))
	}
	if mechanism := l.SASL(); mechanism != nil {
		opts = append(opts, kgo.SASL(mechanism))
	}
	return opts
}

// Properties returns the settings of the Java client, which Tidemark's commands take too.
func (l Login) Properties() []string {
	all := []string{"bootstrap.servers=" + l.Bootstrap(), "security.protocol=" + string(l.Protocol)}
	if l.CAFile != "" {
		all = append(all, "ssl.truststore.type=PEM", "ssl.truststore.location="+l.CAFile)
	}
	if l.KeyFile != "" {
		all = append(all, "ssl.keystore.type=PEM", "ssl.keystore.location="+l.KeyFile)
	}
	if l.Protocol.SASL() {
		all = append(all, "sasl.mechanism="+l.Mechanism,
			fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%q;", LoginModule(l.Mechanism), l.User, l.Password))
	}
	return all
}

// Librdkafka returns the settings of the clients on librdkafka.
func (l Login) Librdkafka() []string {
	all := []string{"bootstrap.servers=" + l.Bootstrap(), "security.protocol=" + string(l.Protocol)}
	if l.CAFile != "" {
		all = append(all, "ssl.ca.location="+l.CAFile)
	}
	if l.KeyFile != "" {
		all = append(all, "ssl.certificate.location="+l.KeyFile, "ssl.key.location="+l.KeyFile)
	}
	if l.Protocol.SASL() {
		all = append(all, "sasl.mechanism="+l.Mechanism, "sasl.username="+l.User, "sasl.password="+l.Password)
	}
	return all
}

// Dial returns a connection to one of the addresses that is encrypted and logged in, as far as the
// protocol asks for that.
func (l Login) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var dialer interface {
		DialContext(ctx context.Context, network, addr string) (net.Conn, error)
	} = &net.Dialer{}
	if l.TLS != nil {
		dialer = &tls.Dialer{Config: l.TLS}
	}
	c, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil || !l.Protocol.SASL() {
		return c, err
	}
	deadline, _ := ctx.Deadline()
	_ = c.SetDeadline(deadline)
	if err := LogIn(ctx, c, l.SASL()); err != nil {
		c.Close()
		return nil, fmt.Errorf("log in to %s as %s: %w", addr, l.User, err)
	}
	return c, c.SetDeadline(time.Time{})
}

// LogIn authenticates on a connection that has no request in flight.
func LogIn(ctx context.Context, c net.Conn, mechanism sasl.Mechanism) error {
	offered := &kmsg.SASLHandshakeResponse{Version: 1}
	if err := exchange(c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()}, offered); err != nil || offered.ErrorCode != 0 {
		return cmp.Or(err, kerr.ErrorForCode(offered.ErrorCode))
	}
	session, message, err := mechanism.Authenticate(ctx, c.RemoteAddr().String())
	for done := false; err == nil && (!done || len(message) > 0); {
		answer := &kmsg.SASLAuthenticateResponse{Version: 1}
		if err := exchange(c, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}, answer); err != nil || answer.ErrorCode != 0 || done {
			return cmp.Or(err, kerr.ErrorForCode(answer.ErrorCode))
		}
		done, message, err = session.Challenge(answer.SASLAuthBytes)
	}
	return err
}

// exchange sends a request of a version without tagged fields, and reads the answer.
func exchange(c net.Conn, req kmsg.Request, into kmsg.Response) error {
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
		return err
	}
	var head [8]byte // size and correlation id
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(c, int64(binary.BigEndian.Uint32(head[:]))-4))
	if err != nil {
		return err
	}
	return into.ReadFrom(body)
}
