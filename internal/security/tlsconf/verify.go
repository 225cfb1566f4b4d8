package tlsconf

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"
)

// This file has the places in which Java and OpenSSL check a certificate by other rules than crypto/x509.

// ForHost returns the configuration with which a client connects to host. Without it, a configuration has Go's rules
// for names, which are stricter. It does not set ServerName, and does not change c.
func ForHost(c *tls.Config, host string) *tls.Config {
	if IsAddress(host) { // all want it in subjectAltName
		return c
	}
	return ForNames(c)
}

// IsAddress reports whether a host is an IP address.
func IsAddress(host string) bool {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil
}

// ForNames is ForHost for all hosts that are no addresses.
func ForNames(c *tls.Config) *tls.Config {
	if c == nil || c.InsecureSkipVerify {
		return c
	}
	c = c.Clone()
	c.InsecureSkipVerify = true // VerifyConnection checks the chain and the name
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		if cs.ServerName == "" { // crypto/tls does not tell an address
			return errors.New("the certificate cannot be checked without the name of the host")
		}
		return verifyServer(cs.PeerCertificates, c.RootCAs, cs.ServerName)
	}
	return c
}

// checkChainOnly makes the client check the server's certificate but not the host name
// in it. This is what an empty ssl.endpoint.identification.algorithm means.
func checkChainOnly(c *tls.Config) {
	c.InsecureSkipVerify = true // VerifyConnection checks the chain
	c.VerifyConnection = func(cs tls.ConnectionState) error { return verifyServer(cs.PeerCertificates, c.RootCAs, "") }
}

// verifyServer checks the chain of a server, and its name unless host is empty.
func verifyServer(certs []*x509.Certificate, roots *x509.CertPool, host string) error {
	opts := x509.VerifyOptions{DNSName: host, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, cert := range certs[1:] {
		opts.Intermediates.AddCert(cert)
	}
	leaf := certs[0]
	if host != "" && leaf.VerifyHostname(host) != nil {
		leaf = withJavasNames(leaf, host)
	}
	if _, err := leaf.Verify(opts); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: certs, Err: err}
	}
	return nil
}

// HostNames returns the host names of a certificate: those in subjectAltName, or else the common name.
func HostNames(c *x509.Certificate) []string {
	if len(c.DNSNames) == 0 && c.Subject.CommonName != "" {
		return []string{c.Subject.CommonName}
	}
	return c.DNSNames
}

// withJavasNames returns a copy of a certificate whose subjectAltName has the names that Java's HostnameChecker sees.
// So crypto/x509 also holds those against the name constraints of the authorities.
func withJavasNames(c *x509.Certificate, host string) *x509.Certificate {
	named := *c
	named.DNSNames = HostNames(c)
	if slices.ContainsFunc(named.DNSNames, func(pattern string) bool { return matchesWildcards(pattern, host) }) {
		named.DNSNames = []string{host}
	}
	subjectAltName := pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 17}}
	named.Extensions = append(slices.Clone(c.Extensions), subjectAltName)
	return &named
}

// matchesWildcards allows a * in each label but the last, also for a part of it, as in kafka-*.example.com.
func matchesWildcards(pattern, host string) bool {
	last := pattern[strings.LastIndexByte(pattern, '.')+1:]
	if strings.Contains(last, "*") || strings.ContainsAny(pattern, `?[\/`) {
		return false
	}
	asPath := func(name string) string { return strings.ReplaceAll(strings.ToLower(name), ".", "/") }
	matches, _ := path.Match(asPath(pattern), asPath(host))
	return matches
}

// asAuthority returns a certificate of a trust store as Java takes it: it is trusted for as long as it is in the store,
// whatever its dates (RFC 5280, section 6.1.1). The dates of those that it has signed still count, and so do its own
// if a peer shows it as its certificate.
func asAuthority(c *x509.Certificate) *x509.Certificate {
	authority := *c
	authority.NotBefore = time.Time{}
	authority.NotAfter = time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
	return &authority
}

// checkable reports whether crypto/x509 accepts the kind of signature that a certificate has.
func checkable(c *x509.Certificate) bool {
	return !slices.Contains([]x509.SignatureAlgorithm{
		x509.UnknownSignatureAlgorithm, x509.MD2WithRSA, x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1,
		x509.DSAWithSHA1, x509.DSAWithSHA256,
	}, c.SignatureAlgorithm)
}
