package tlsconf

import (
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
)

// storedKey is a private key as a store has it.
type storedKey struct {
	alias     string // "" if it has no name
	der       []byte // PKCS#8, encrypted or not, PKCS#1 or SEC 1
	pemCipher string // if der has OpenSSL's traditional encryption
	// chain has the certificates that the store gives the key, its own first. It may be empty.
	chain []*x509.Certificate
}

var errKeyUnreadable = errors.New("has a private key that cannot be read")

// open returns the key. It tries each of the passwords that is set.
func (k storedKey) open(passwords ...Secret) (crypto.Signer, error) {
	var e encrypted
	if k.pemCipher == "" && unmarshal(k.der, &e) != nil {
		return parseKey(k.der)
	}
	decrypt := e.open
	if k.pemCipher != "" {
		decrypt = k.decryptTraditional
	}
	failure := errors.New("has an encrypted key: set ssl.key.password")
	for _, password := range passwords {
		if !password.given {
			continue
		}
		der, err := decrypt(password.text)
		if err == nil {
			return parseKey(der)
		}
		if !errors.Is(err, errWrongPassword) {
			return nil, err
		}
		failure = errors.New("has a key that cannot be decrypted: the password is wrong; check ssl.key.password")
	}
	return nil, failure
}

func (k storedKey) decryptTraditional(password string) ([]byte, error) {
	b := &pem.Block{Headers: map[string]string{"DEK-Info": k.pemCipher}, Bytes: k.der}
	der, err := x509.DecryptPEMBlock(b, []byte(password)) //nolint:staticcheck // weak, but librdkafka reads it
	if err != nil && !errors.Is(err, x509.IncorrectPasswordError) {
		return nil, errors.New(`has a key whose encryption cannot be read: convert it with "openssl pkcs8 -topk8 -in OLD -out NEW"`)
	}
	if _, rest, notBER := readBER(der, 0); err != nil || notBER != nil || len(rest) > 0 {
		return nil, errWrongPassword
	}
	return der, nil
}

// unservedKeys are the kinds of keys that Java or OpenSSL can use for TLS, and crypto/tls cannot.
var unservedKeys = map[string]string{
	"1.2.840.10040.4.1":     "a DSA key",
	"1.2.840.113549.1.1.10": "a key of the type RSASSA-PSS",
	"1.3.101.113":           "an Ed448 key",
	"1.2.840.10045.2.1":     "an EC key on an unusual curve",
}

// parseKey goes by the content, since people change the BEGIN line of a key to please a program.
func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if key, ok := parsed.(crypto.Signer); ok && err == nil {
		return key, nil
	}
	var head struct {
		Version   int
		Algorithm pkix.AlgorithmIdentifier
	}
	if unmarshal(der, &head) == nil && unservedKeys[head.Algorithm.Algorithm.String()] != "" {
		return nil, fmt.Errorf("has %s, which is not served: use RSA, Ed25519, or EC on P-256, P-384 or P-521",
			unservedKeys[head.Algorithm.Algorithm.String()])
	}
	return nil, errKeyUnreadable
}
