package rig

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"time"
)

// Authority is a certificate authority.
type Authority struct {
	Own Issued
}

// Issued is a certificate and its private key.
type Issued struct {
	Key     crypto.Signer
	Cert    *x509.Certificate
	KeyPEM  []byte // PKCS#8
	CertPEM []byte // the certificate alone
}

// Leaf describes a certificate to issue. The defaults describe a server on loopback.
type Leaf struct {
	Name                string   // common name; default "localhost"
	Hosts               []string // names and addresses; default localhost and 127.0.0.1
	NotBefore, NotAfter time.Time
	RSA                 bool // use an RSA key; the default is ECDSA
}

// NewAuthority creates a certificate authority.
func NewAuthority() (*Authority, error) {
	tmpl := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test authority"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	own, err := new(Authority).make(tmpl, Leaf{})
	return &Authority{Own: own}, err
}

// Issue issues a certificate for a server or a client.
func (ca *Authority) Issue(l Leaf) (Issued, error) {
	if l.Name == "" {
		l.Name = "localhost"
	}
	if l.Hosts == nil {
		l.Hosts = []string{"localhost", "127.0.0.1"}
	}
	tmpl := &x509.Certificate{
		Subject: pkix.Name{CommonName: l.Name}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, h := range l.Hosts {
		if ip := net.ParseIP(h); ip != nil {
			tmpl.IPAddresses = append(tmpl.IPAddresses, ip)
		} else {
			tmpl.DNSNames = append(tmpl.DNSNames, h)
		}
	}
	return ca.make(tmpl, l)
}

func (ca *Authority) make(tmpl *x509.Certificate, l Leaf) (Issued, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 100))
	if err != nil {
		return Issued{}, err
	}
	tmpl.SerialNumber = serial
	tmpl.NotBefore, tmpl.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	if !l.NotBefore.IsZero() {
		tmpl.NotBefore = l.NotBefore
	}
	if !l.NotAfter.IsZero() {
		tmpl.NotAfter = l.NotAfter
	}
	var key crypto.Signer
	if l.RSA {
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	} else {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		return Issued{}, err
	}
	parent, signer := tmpl, key
	if ca.Own.Cert != nil {
		parent, signer = ca.Own.Cert, ca.Own.Key
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, key.Public(), signer)
	if err != nil {
		return Issued{}, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return Issued{}, err
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Issued{}, err
	}
	return Issued{
		Key: key, Cert: cert,
		KeyPEM:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}),
		CertPEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
	}, nil
}

// PEM returns the authority's certificate.
func (ca *Authority) PEM() []byte { return ca.Own.CertPEM }

// Pool returns a pool that trusts the authority.
func (ca *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.Own.Cert)
	return pool
}

// PEM returns the key and the certificate as one text, like Kafka's PEM stores.
func (i Issued) PEM() []byte { return append(append([]byte{}, i.KeyPEM...), i.CertPEM...) }

// TLS returns the certificate for crypto/tls.
func (i Issued) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{i.Cert.Raw}, PrivateKey: i.Key, Leaf: i.Cert}
}
