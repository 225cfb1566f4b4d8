package tlsconf

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// ReadFile returns the content of a file.
type ReadFile func(path string) ([]byte, error)

// Material is a TLS configuration that is ready to use, with what the caller may want
// to report.
type Material struct {
	Config   *tls.Config
	Warnings []string
	// ToPeers is how a node connects to the same listener of other nodes: it shows the listener's
	// certificate, and trusts whom the listener trusts. For a client it is Config.
	ToPeers *tls.Config
	// Leaf is our own certificate, or nil for a client without one. If there are
	// several, it is the one that expires first.
	Leaf *x509.Certificate
}

// Expires returns when the first of our own certificates expires, or the zero time if
// there is none.
func (m *Material) Expires() time.Time {
	if m.Leaf == nil {
		return time.Time{}
	}
	return m.Leaf.NotAfter
}

// Load is Server or Client, whichever the settings were read for.
func Load(s Settings, read ReadFile, now time.Time) (*Material, error) {
	if s.client {
		return Client(s, read, now)
	}
	return Server(s, read, now)
}

// Server reads the stores of a listener and returns its TLS configuration.
func Server(s Settings, read ReadFile, now time.Time) (*Material, error) {
	m := &Material{Warnings: slices.Clone(s.Warnings), Config: base(s)}
	if err := m.identify(&s, read, now); err != nil {
		return nil, err
	}
	pool, err := s.trust(read)
	if err != nil {
		return nil, err
	}
	m.Config.ClientAuth, m.Config.ClientCAs = s.ClientAuth, pool
	m.ToPeers = base(s)
	m.ToPeers.RootCAs, m.ToPeers.GetClientCertificate = pool, ownCertificate(m.Config.Certificates)
	if !s.CheckHost {
		checkChainOnly(m.ToPeers)
	}
	// A client could resume a session even after its certificate is no longer trusted.
	// Kafka clients connect rarely, so resumption would save little.
	m.Config.SessionTicketsDisabled = s.ClientAuth != tls.NoClientCert
	if len(m.Leaf.DNSNames)+len(m.Leaf.IPAddresses) == 0 {
		m.Warnings = append(m.Warnings, fmt.Sprintf("%s: the certificate of %q names no host (subjectAltName): clients that check host names other than Java's refuse it",
			s.keyName(), m.Leaf.Subject))
	}
	return m, nil
}

// Client reads the stores of a client and returns its TLS configuration.
func Client(s Settings, read ReadFile, now time.Time) (*Material, error) {
	m := &Material{Warnings: slices.Clone(s.Warnings), Config: base(s)}
	if s.Keystore.Location != "" || s.Key.given {
		if err := m.identify(&s, read, now); err != nil {
			return nil, err
		}
		m.Config.GetClientCertificate = ownCertificate(m.Config.Certificates)
	}
	pool, err := s.trust(read)
	if err != nil {
		return nil, err
	}
	m.Config.RootCAs, m.ToPeers = pool, m.Config
	if !s.CheckHost {
		checkChainOnly(m.Config)
	}
	return m, nil
}

func base(s Settings) *tls.Config {
	return &tls.Config{
		MinVersion: max(s.MinVersion, tls.VersionTLS12), MaxVersion: s.MaxVersion, CipherSuites: s.Suites,
		// Small first records help web pages. Kafka's responses are read as a whole, so
		// they would only cost time.
		DynamicRecordSizingDisabled: true,
	}
}

// ownCertificate chooses the first certificate that the server accepts. If it accepts
// none, the client still sends the first one. The server then reports what is wrong
// with it; without a certificate it would only report that there is none.
func ownCertificate(certs []tls.Certificate) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		for i := range certs {
			if r.SupportsCertificate(&certs[i]) == nil {
				return &certs[i], nil
			}
		}
		return &certs[0], nil
	}
}

// checkChainOnly makes the client check the server's certificate but not the host name
// in it. This is what an empty ssl.endpoint.identification.algorithm means.
func checkChainOnly(c *tls.Config) {
	c.InsecureSkipVerify = true // VerifyConnection checks the certificate chain
	roots := c.RootCAs
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, cert := range cs.PeerCertificates[1:] {
			opts.Intermediates.AddCert(cert)
		}
		if _, err := cs.PeerCertificates[0].Verify(opts); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: cs.PeerCertificates, Err: err}
		}
		return nil
	}
}

// keyName returns the setting that contains our own certificate.
func (s *Settings) keyName() string {
	if s.Key.given {
		return s.name("ssl.keystore.certificate.chain")
	}
	return s.name("ssl.keystore.location")
}

// identify reads our own keys and certificates.
func (m *Material) identify(s *Settings, read ReadFile, now time.Time) error {
	ids, err := s.identities(read)
	if err != nil {
		return err
	}
	for _, id := range ids {
		c := tls.Certificate{PrivateKey: id.key, Leaf: id.chain[0]}
		for _, cert := range id.chain {
			c.Certificate = append(c.Certificate, cert.Raw)
		}
		m.Config.Certificates = append(m.Config.Certificates, c)
		if m.Leaf == nil || c.Leaf.NotAfter.Before(m.Leaf.NotAfter) {
			m.Leaf = c.Leaf
		}
		for _, cert := range id.chain {
			if w := validity(cert, now); w != "" {
				m.Warnings = append(m.Warnings, s.keyName()+": "+w)
			}
		}
	}
	return nil
}

// validity returns a warning if a certificate has expired or is not valid yet. Kafka
// starts with such a certificate too, although clients refuse it.
func validity(c *x509.Certificate, now time.Time) string {
	const day = "2006-01-02 15:04 MST"
	switch {
	case now.After(c.NotAfter):
		return fmt.Sprintf("the certificate of %q has expired at %s: clients will refuse it", c.Subject, c.NotAfter.Format(day))
	case now.Before(c.NotBefore):
		return fmt.Sprintf("the certificate of %q is not valid before %s: clients will refuse it until then", c.Subject, c.NotBefore.Format(day))
	}
	return ""
}

func (s *Settings) identities(read ReadFile) ([]identity, error) {
	if s.Key.given {
		return s.inlineIdentity()
	}
	const key = "ssl.keystore.location"
	data, err := s.read(key, s.Keystore.Location, read)
	if err != nil {
		return nil, err
	}
	var ids []identity
	if s.Keystore.Type == "PEM" {
		ids, err = pemIdentity(string(data), string(data), s.KeyPassword)
	} else {
		ids, err = readKeys(data, s.Keystore.Password, s.KeyPassword)
	}
	if err != nil {
		return nil, s.about(key, s.Keystore.Location, err)
	}
	return ids, nil
}

func (s *Settings) inlineIdentity() ([]identity, error) {
	key, err := pemKey(s.Key.text, s.KeyPassword)
	if err != nil {
		return nil, s.about("ssl.keystore.key", "", err)
	}
	certs, err := pemCertificates(s.Chain.text)
	if err != nil {
		return nil, s.about("ssl.keystore.certificate.chain", "", err)
	}
	id, err := match(key, certs, true)
	if err != nil {
		return nil, s.about("ssl.keystore.certificate.chain", "", err)
	}
	return []identity{id}, nil
}

func pemIdentity(keyText, chainText string, password Secret) ([]identity, error) {
	key, err := pemKey(keyText, password)
	if err != nil {
		return nil, err
	}
	certs, err := pemCertificates(chainText)
	if err != nil {
		return nil, err
	}
	id, err := match(key, certs, true)
	if err != nil {
		return nil, err
	}
	return []identity{id}, nil
}

// trust reads the trusted certificates. It returns nil if there is no trust store; then
// the operating system's are used.
func (s *Settings) trust(read ReadFile) (*x509.CertPool, error) {
	var certs []*x509.Certificate
	var err error
	key, value := "ssl.truststore.location", s.Truststore.Location
	switch {
	case s.Trusted.given:
		key, value = "ssl.truststore.certificates", ""
		certs, err = pemCertificates(s.Trusted.text)
	case s.Truststore.Location == "":
		return nil, nil
	default:
		var data []byte
		if data, err = s.read(key, value, read); err != nil {
			return nil, err
		}
		if s.Truststore.Type == "PEM" {
			certs, err = pemCertificates(string(data))
		} else {
			certs, err = readTrusted(data, s.Truststore.Password)
		}
	}
	if err != nil {
		return nil, s.about(key, value, err)
	}
	if len(certs) == 0 {
		return nil, s.about(key, value, fmt.Errorf("holds no trusted certificate"))
	}
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool, nil
}

func (s *Settings) read(key, path string, read ReadFile) ([]byte, error) {
	data, err := read(path)
	if err != nil {
		return nil, &Problem{Key: s.name(key), Value: path, Reason: fmt.Sprintf("cannot be read: %v", err)}
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return nil, &Problem{Key: s.name(key), Value: path, Reason: "is empty"}
	}
	return data, nil
}

func (s *Settings) about(key, value string, err error) error {
	return &Problem{Key: s.name(key), Value: value, Reason: err.Error()}
}

// Files returns the paths of the files that the settings use.
func (s *Settings) Files() []string {
	var out []string
	for _, f := range []string{s.Keystore.Location, s.Truststore.Location} {
		if f != "" && !slices.Contains(out, f) {
			out = append(out, f)
		}
	}
	return out
}
