package tlsconf

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// Limits of a store.
const (
	maxEntries     = 10_000
	maxKeys        = 256
	maxChainLength = 16
)

// contents is what a store of any format holds.
type contents struct {
	keys    []storedKey
	certs   []*x509.Certificate // all that can be read
	trusted []*x509.Certificate
	// unreadable tells of the first certificate that cannot be read. One old authority among a hundred must not
	// make the others useless.
	unreadable error
}

// add parses a certificate. It returns nil if that fails.
func (c *contents) add(der []byte) *x509.Certificate {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		c.unreadable = cmp.Or(c.unreadable, fmt.Errorf("has a certificate that cannot be read: %w", err))
		return nil
	}
	c.certs = append(c.certs, cert)
	return cert
}

// addKey adds a key of a binary store. In a trust store, Java also trusts the own certificate of each key, but not
// the rest of its chain.
func (c *contents) addKey(k storedKey) {
	c.keys = append(c.keys, k)
	if len(k.chain) > 0 {
		c.trusted = append(c.trusted, k.chain[0])
	}
}

// The first bytes of Java's own formats.
const (
	magicJKS   = "\xfe\xed\xfe\xed"
	magicJCEKS = "\xce\xce\xce\xce"
)

var (
	errIsPEM         = errors.New("is in PEM form")
	errNotStore      = errors.New("is neither a PKCS12 nor a JKS file")
	errStorePassword = errors.New("cannot be opened: the password is wrong, or the file is damaged")
)

// parseStore reads a binary store. Its content decides how, not the configured type. Java also opens PKCS12 files as
// JKS and the other way round (keystore.type.compat), and keytool writes PKCS12 whatever the name of the file.
func parseStore(data []byte, password Secret) (*contents, error) {
	if bytes.HasPrefix(data, []byte(magicJKS)) || bytes.HasPrefix(data, []byte(magicJCEKS)) {
		return parseJKS(data, password)
	}
	c, err := parsePKCS12(data, password)
	if errors.Is(err, errNotStore) && isPEM(data) {
		return nil, errIsPEM
	}
	return c, err
}

// identity is a private key and its certificate chain, starting with its own certificate.
type identity struct {
	key   crypto.Signer
	chain []*x509.Certificate
}

var errNoCertificate = errors.New("has a private key that belongs to none of its certificates: " +
	"make the certificate from a request of this key (openssl req -new -key KEY)")

// identities returns the keys that can be used, and why each of the others cannot.
func (c *contents) identities(passwords ...Secret) (ids []identity, unusable []error) {
	switch {
	case len(c.keys) == 0:
		return nil, []error{errors.New("has no private key: it is a trust store, or the key was left out when it was made")}
	case len(c.keys) > maxKeys:
		return nil, []error{fmt.Errorf("has more than %d private keys", maxKeys)}
	}
	for _, k := range c.keys {
		id, err := c.identity(k, passwords)
		switch {
		case err == nil:
			ids = append(ids, id)
		case k.alias != "":
			unusable = append(unusable, fmt.Errorf("the entry %q %w", k.alias, err))
		default:
			unusable = append(unusable, err)
		}
	}
	return ids, unusable
}

func (c *contents) identity(k storedKey, passwords []Secret) (identity, error) {
	key, err := k.open(passwords...)
	if err != nil {
		return identity{}, err
	}
	candidates := slices.Concat(k.chain, c.certs)
	public, _ := key.Public().(interface{ Equal(crypto.PublicKey) bool }) // as all keys of crypto/x509 are
	own := slices.IndexFunc(candidates, func(cert *x509.Certificate) bool { return public.Equal(cert.PublicKey) })
	if own < 0 {
		return identity{}, cmp.Or(c.unreadable, errNoCertificate)
	}
	chain := chainOf(candidates[own], candidates)
	for _, cert := range k.chain { // such as a second certificate of an issuer, signed by an older authority
		if !slices.ContainsFunc(chain, cert.Equal) {
			chain = append(chain, cert)
		}
	}
	return identity{key: key, chain: chain}, nil
}

// chainOf follows the issuers of a certificate through certs, in whatever order those are.
func chainOf(own *x509.Certificate, certs []*x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{own}
	for len(chain) < maxChainLength {
		last := chain[len(chain)-1]
		named := slices.DeleteFunc(slices.Clone(certs), func(c *x509.Certificate) bool {
			return !bytes.Equal(c.RawSubject, last.RawIssuer) || slices.ContainsFunc(chain, c.Equal)
		})
		at := slices.IndexFunc(named, func(c *x509.Certificate) bool {
			// A signature that cannot be checked here may be good enough for a client.
			return !checkable(last) || c.CheckSignature(last.SignatureAlgorithm, last.RawTBSCertificate, last.Signature) == nil
		})
		if at < 0 || isRoot(last) {
			break
		}
		chain = append(chain, named[at])
	}
	return chain
}

// isRoot reports whether a certificate names itself as its issuer.
func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }
