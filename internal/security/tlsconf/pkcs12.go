package tlsconf

import (
	"crypto/hmac"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// A PKCS12 file (RFC 7292) is a list of safes, most often with a MAC over all of them. A safe may be encrypted, and
// holds bags. A bag has one key or certificate, and attributes. Tools differ in what they put into which safe, so this
// reader expects no shape. Like Java's PKCS12KeyStore, it collects all bags and then looks what belongs together.

type pfx struct {
	Version int
	Safes   contentInfo
	MAC     macData `asn1:"optional"`
}

type contentInfo struct {
	Type    asn1.ObjectIdentifier
	Content asn1.RawValue `asn1:"tag:0"`
}

type macData struct {
	Digest struct {
		Algorithm pkix.AlgorithmIdentifier
		Sum       []byte
	}
	Salt       []byte
	Iterations int `asn1:"optional,default:1"`
}

type encryptedSafe struct {
	Version int
	Info    struct {
		Type      asn1.ObjectIdentifier
		Algorithm pkix.AlgorithmIdentifier
		Content   asn1.RawValue
	}
}

type bag struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0"`
	Attributes []struct {
		Type   asn1.ObjectIdentifier
		Values asn1.RawValue
	} `asn1:"set,optional"`
}

const (
	oidPlainSafe       = "1.2.840.113549.1.7.1"
	oidEncryptedSafe   = "1.2.840.113549.1.7.6"
	oidPBMAC1          = "1.2.840.113549.1.5.14"
	oidKeyBag          = "1.2.840.113549.1.12.10.1.1"
	oidEncryptedKeyBag = "1.2.840.113549.1.12.10.1.2"
	oidCertificateBag  = "1.2.840.113549.1.12.10.1.3"
	oidFriendlyName    = "1.2.840.113549.1.9.20"
	oidLocalKeyID      = "1.2.840.113549.1.9.21"
	oidTrustedByJava   = "2.16.840.1.113894.746875.1.1"

	// maxSafes is far more than the two or three that tools write.
	maxSafes = 64
)

// parsePKCS12 reads a PKCS12 file. Like Java, it checks the MAC only if there is a password.
func parsePKCS12(data []byte, password Secret) (*contents, error) {
	var file pfx
	var signed []byte
	var safes []contentInfo
	if unmarshal(data, &file) != nil || unmarshal(file.Safes.Content.Bytes, &signed) != nil ||
		unmarshal(signed, &safes) != nil || len(safes) > maxSafes {
		return nil, errNotStore
	}
	if password.given && len(file.MAC.Digest.Algorithm.Algorithm) > 0 {
		err := file.MAC.check(signed, password.text)
		if err != nil && password.text == "" {
			err = file.MAC.check(signed, noPassword)
		}
		if err != nil {
			return nil, err
		}
	}
	var bags []bag
	for _, safe := range safes {
		more, err := safe.bags(password.text)
		if errors.Is(err, errWrongPassword) && !password.given { // a key store always has one
			return nil, errors.New("is encrypted: set ssl.truststore.password")
		}
		if err != nil {
			return nil, err
		}
		bags = append(bags, more...)
	}
	if len(bags) > maxEntries {
		return nil, fmt.Errorf("has more than %d entries", maxEntries)
	}
	return sortBags(bags), nil
}

func (m macData) check(signed []byte, password string) error {
	algorithm := m.Digest.Algorithm
	var steps twoSteps
	modern := algorithm.Algorithm.String() == oidPBMAC1 // RFC 9579
	if modern {
		if unmarshal(algorithm.Parameters.FullBytes, &steps) != nil {
			return errNotStore
		}
		algorithm = steps.Use
	}
	newHash, err := hashOf(algorithm)
	if err != nil {
		return err
	}
	var key []byte
	switch s := (stretching{Salt: m.Salt, Iterations: m.Iterations}); {
	case modern:
		key, err = deriveKey(steps.Derivation, password, 0)
	case s.withinLimits():
		key = pkcs12Derive(newHash(), forMAC, password, s, newHash().Size())
	default:
		err = errNotStore
	}
	if err != nil {
		return err
	}
	mac := hmac.New(newHash, key)
	mac.Write(signed)
	if !hmac.Equal(mac.Sum(nil), m.Digest.Sum) {
		return errStorePassword
	}
	return nil
}

// bags opens a safe.
func (c contentInfo) bags(password string) ([]bag, error) {
	var plain []byte
	switch c.Type.String() {
	case oidPlainSafe:
		if unmarshal(c.Content.Bytes, &plain) != nil {
			return nil, errNotStore
		}
	case oidEncryptedSafe:
		var safe encryptedSafe
		if unmarshal(c.Content.Bytes, &safe) != nil {
			return nil, errNotStore
		}
		// The data has a tag of its own. With that of a string of bytes, its pieces are joined.
		data := safe.Info.Content.FullBytes
		data[0] = data[0]&0x20 | asn1.TagOctetString
		e := encrypted{Algorithm: safe.Info.Algorithm}
		if unmarshal(data, &e.Data) != nil {
			return nil, errNotStore
		}
		var err error
		if plain, err = e.open(password); err != nil {
			return nil, err
		}
	default:
		return nil, notServed(c.Type)
	}
	var bags []bag
	if unmarshal(plain, &bags) != nil {
		return nil, errNotStore
	}
	return bags, nil
}

// attribute returns the encoded values of an attribute, or "".
func (b bag) attribute(oid string) string {
	for _, a := range b.Attributes {
		if a.Type.String() == oid {
			return string(a.Values.FullBytes)
		}
	}
	return ""
}

func (b bag) alias() string {
	var names []string
	if _, err := asn1.UnmarshalWithParams([]byte(b.attribute(oidFriendlyName)), &names, "set"); err != nil || len(names) == 0 {
		return ""
	}
	return names[0]
}

// sortBags finds the keys and the certificates. Other bags, such as those of secrets, are of no use for TLS.
func sortBags(bags []bag) *contents {
	c := &contents{}
	ofKey := map[string]*x509.Certificate{} // by the id of the key
	for _, b := range bags {
		if b.Type.String() != oidCertificateBag {
			continue
		}
		var value struct {
			Type asn1.ObjectIdentifier
			DER  []byte `asn1:"tag:0,explicit"`
		}
		_ = unmarshal(b.Value.Bytes, &value) // add reports it
		cert := c.add(value.DER)
		if cert == nil {
			continue
		}
		if b.attribute(oidTrustedByJava) != "" {
			c.trusted = append(c.trusted, cert)
		}
		// For a key without an id, this is the first certificate without one.
		if id := b.attribute(oidLocalKeyID); ofKey[id] == nil {
			ofKey[id] = cert
		}
	}
	for _, b := range bags {
		if !slices.Contains([]string{oidKeyBag, oidEncryptedKeyBag}, b.Type.String()) {
			continue
		}
		key := storedKey{alias: b.alias(), der: b.Value.Bytes}
		if own := ofKey[b.attribute(oidLocalKeyID)]; own != nil {
			key.chain = []*x509.Certificate{own}
		}
		c.addKey(key)
	}
	return c
}
