package tlsconf

import (
	"bytes"
	"crypto/sha1"
	"crypto/subtle"
	"crypto/x509"
	"encoding/binary"
	"errors"
)

// JKS is Java's own key store format (sun.security.provider.JavaKeyStore). It is a list of entries, followed by a
// digest that includes the password. JCEKS is the same with another cipher for the keys, and with entries for secrets.

const (
	jksKeyEntry     = 1
	jksTrustedEntry = 2
	jksSecretEntry  = 3
)

var errJKSDamaged = errors.New("is a damaged JKS file")

// parseJKS parses a JKS or JCEKS file. Like Java, it checks the digest only if there is a password.
func parseJKS(data []byte, password Secret) (*contents, error) {
	if len(data) < sha1.Size {
		return nil, errJKSDamaged
	}
	body := data[:len(data)-sha1.Size]
	sum := digest(sha1.New, inUTF16(password.text), []byte("Mighty Aphrodite"), body)
	if password.given && subtle.ConstantTimeCompare(sum, data[len(body):]) != 1 {
		return nil, errStorePassword
	}
	r := &jksReader{b: body}
	r.u32() // the magic number, which the caller has checked
	r.version = r.u32()
	entries := r.u32()
	if r.version != 1 && r.version != 2 || entries > maxEntries {
		return nil, errJKSDamaged
	}
	c := &contents{}
	for range entries {
		r.entry(c)
		if r.failed {
			return nil, errJKSDamaged
		}
	}
	return c, nil
}

// jksReader reads the fields of a JKS file. After the first incomplete field, failed is
// set and all further fields are empty.
type jksReader struct {
	b       []byte
	version uint32
	failed  bool
}

func (r *jksReader) take(n int) []byte {
	if r.failed || n < 0 || n > len(r.b) {
		r.failed = true
		return nil
	}
	out := r.b[:n]
	r.b = r.b[n:]
	return out
}

func (r *jksReader) u32() uint32 {
	if b := r.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *jksReader) text() string {
	if b := r.take(2); b != nil {
		return string(r.take(int(binary.BigEndian.Uint16(b))))
	}
	return ""
}

func (r *jksReader) entry(c *contents) {
	kind := r.u32()
	alias := r.text()
	r.take(8) // creation time
	switch kind {
	case jksKeyEntry:
		key := storedKey{alias: alias, der: r.take(int(r.u32()))}
		readable := true
		for n := r.u32(); n > 0 && !r.failed; n-- {
			cert := r.certificate(c)
			readable = readable && cert != nil
			if readable {
				key.chain = append(key.chain, cert)
			}
		}
		c.addKey(key)
	case jksTrustedEntry:
		if cert := r.certificate(c); cert != nil {
			c.trusted = append(c.trusted, cert)
		}
	case jksSecretEntry:
		r.skipSecret()
	default:
		r.failed = true
	}
}

func (r *jksReader) certificate(c *contents) *x509.Certificate {
	if r.version == 2 {
		r.text() // "X.509"
	}
	return c.add(r.take(int(r.u32())))
}

// skipSecret passes over a serialized Java object, which has no length. It is always a SealedObject, and that ends
// with the name of its cipher, twice. The second may be a reference to the first.
func (r *jksReader) skipSecret() {
	const name, reference = "t\x00\x16PBEWithMD5AndTripleDES", "q"
	_, rest, found := bytes.Cut(r.b, []byte(name))
	r.b = rest
	r.failed = r.failed || !found
	if string(r.take(1)) == reference {
		r.u32()
	} else {
		r.text()
	}
}
