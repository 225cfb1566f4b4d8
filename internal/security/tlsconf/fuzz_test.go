package tlsconf

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func oid(text string) []byte {
	var id asn1.ObjectIdentifier
	for part := range strings.SplitSeq(text, ".") {
		n, _ := strconv.Atoi(part)
		id = append(id, n)
	}
	der, _ := asn1.Marshal(id)
	return der
}

// openEnded returns a value of BER that has no length.
func openEnded(tag byte, parts ...[]byte) []byte {
	return slices.Concat([]byte{tag, 0x80}, slices.Concat(parts...), []byte{0, 0})
}

// inPieces returns a string of bytes of BER.
func inPieces(data []byte) []byte {
	var pieces [][]byte
	for piece := range slices.Chunk(data, 100) {
		pieces = append(pieces, append([]byte{asn1.TagOctetString, byte(len(piece))}, piece...))
	}
	return openEnded(0x24, pieces...)
}

// storeInBER returns a PKCS12 file without encryption and MAC, in the encoding of Bouncy Castle.
func storeInBER(own testkit.Issued) []byte {
	typed := func(kind string, value []byte) []byte { return openEnded(0x30, oid(kind), openEnded(0xa0, value)) }
	key, _ := x509.MarshalPKCS8PrivateKey(own.Key)
	bags := openEnded(0x30, typed(oidKeyBag, key), typed(oidCertificateBag, typed("1.2.840.113549.1.9.22.1", inPieces(own.Cert.Raw))))
	safes := openEnded(0x30, typed(oidPlainSafe, inPieces(bags)))
	return openEnded(0x30, []byte{asn1.TagInteger, 1, 3}, typed(oidPlainSafe, inPieces(safes)))
}

func TestAStoreInBERIsReadAndNoPartOfItIs(t *testing.T) {
	own := testkit.NewCA(t).Issue(testkit.Leaf{})
	store := storeInBER(own)
	for size := range len(store) + 1 {
		m, err := server(given{"ssl.keystore.location": "k", "ssl.keystore.password": "secret"}, files{"k": store[:size]})
		if size < len(store) {
			wantProblem(t, "a part", err)
		} else if err != nil || !m.Leaf.Equal(own.Cert) {
			t.Errorf("the whole: %v", err)
		}
	}
}

// FuzzStores: whatever a file and a password are, a key comes only with its own certificate.
func FuzzStores(f *testing.F) {
	own := testkit.NewCA(f).Issue(testkit.Leaf{})
	f.Add(storeInBER(own), "pw")
	f.Add(own.PEM(), "")
	f.Add(append([]byte(oldKey), own.CertPEM...), "pw")
	f.Add([]byte(magicJKS+"\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x01"+strings.Repeat("\x00", 40)), "pw")
	f.Add([]byte(magicJCEKS+"\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x03"+strings.Repeat("\x00", 40)), "pw")
	f.Add(bytes.Repeat([]byte{0x30, 0x80}, 100), "pw")
	f.Fuzz(func(t *testing.T, data []byte, password string) {
		binary, _ := parseStore(data, Secret{})
		checked, _ := parseStore(data, NewSecret(password))
		text, _ := new(Settings).pemKeyStore("", string(data), "", string(data))
		for _, c := range []*contents{binary, checked, text} {
			if c == nil {
				continue
			}
			ids, unusable := c.identities(NewSecret(password))
			if len(ids)+len(unusable) == 0 {
				t.Fatal("neither a key nor a reason")
			}
			for _, id := range ids {
				got, _ := x509.MarshalPKIXPublicKey(id.key.Public())
				want, _ := x509.MarshalPKIXPublicKey(id.chain[0].PublicKey)
				if !bytes.Equal(got, want) {
					t.Fatal("the certificate is of another key")
				}
			}
		}
	})
}

// FuzzEncryption: each scheme takes any parameters and any data, and returns only ASN.1.
func FuzzEncryption(f *testing.F) {
	add := func(scheme string, parameters []byte) { f.Add(oid(scheme), parameters, make([]byte, 48), "pw") }
	stretched, _ := asn1.Marshal(stretching{Salt: []byte("saltsalt"), Iterations: 2})
	for scheme := range oldSchemes {
		add(scheme, stretched)
	}
	add(oidKeyProtector, nil)
	scrypt := openEnded(0x30, inPieces([]byte("salt")), []byte{2, 1, 2, 2, 1, 1, 2, 1, 1})
	for derivation, parameters := range map[string][]byte{oidPBKDF2: stretched, oidScrypt: scrypt} {
		add(oidPBES2, openEnded(0x30, openEnded(0x30, oid(derivation), parameters), openEnded(0x30, oid("1.3.14.3.2.7"), inPieces(make([]byte, 8)))))
	}
	f.Fuzz(func(t *testing.T, scheme, parameters, data []byte, password string) {
		e := encrypted{pkix.AlgorithmIdentifier{Parameters: asn1.RawValue{FullBytes: parameters}}, data}
		_ = unmarshal(scheme, &e.Algorithm.Algorithm)
		if plain, err := e.open(password); err == nil && unmarshal(plain, new(asn1.RawValue)) != nil {
			t.Fatalf("%x", plain)
		}
	})
}

// FuzzLists: no list of versions and suites enables what is broken, or leaves nothing without saying so.
func FuzzLists(f *testing.F) {
	f.Add("TLSv1.2,TLSv1", "SSL", "ALL:RSA:!SHA:-AES+kRSA:+x@STRENGTH")
	f.Add("", "TLSv1.2", "TLS_AES_128_GCM_SHA256,SSL_RSA_WITH_3DES_EDE_CBC_SHA")
	f.Fuzz(func(t *testing.T, versions, newest, suites string) {
		s, err := ForClient(given{"ssl.enabled.protocols": versions, "ssl.protocol": newest, suitesKey: suites}.lookup)
		if err == nil && (s.MinVersion < tls.VersionTLS12 || s.MinVersion > s.MaxVersion ||
			slices.ContainsFunc(s.Suites, func(id uint16) bool { return broken(tls.CipherSuiteName(id)) })) {
			t.Fatalf("%+v", s)
		}
	})
}
