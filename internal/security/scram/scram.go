package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
)

// Mechanism is a variant of SCRAM, with its number in requests and records.
type Mechanism int8

// The mechanisms of Apache Kafka.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// Mechanisms lists all mechanisms.
var Mechanisms = [...]Mechanism{SHA256, SHA512}

// Limits of the iterations of a credential, as in Apache Kafka.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// ByName returns the mechanism with a name such as SCRAM-SHA-256.
func ByName(name string) (Mechanism, bool) {
	for _, m := range Mechanisms {
		if m.String() == name {
			return m, true
		}
	}
	return 0, false
}

// Known reports whether m is one of Mechanisms. Only those can compute.
func (m Mechanism) Known() bool { return m == SHA256 || m == SHA512 }

// String returns the name that SASL uses.
func (m Mechanism) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	}
	return "UNKNOWN"
}

// New returns the mechanism's hash function.
func (m Mechanism) New() hash.Hash {
	if m == SHA256 {
		return sha256.New()
	}
	return sha512.New()
}

// Size is the length of the mechanism's keys in bytes.
func (m Mechanism) Size() int {
	if m == SHA256 {
		return sha256.Size
	}
	return sha512.Size
}

// Hash is H of the RFC.
func (m Mechanism) Hash(data []byte) []byte {
	h := m.New()
	h.Write(data)
	return h.Sum(nil)
}

// HMAC is HMAC of the RFC.
func (m Mechanism) HMAC(key, data []byte) []byte {
	h := hmac.New(m.New, key)
	h.Write(data)
	return h.Sum(nil)
}

// Salted returns the salted password. It takes a millisecond or more, which is its purpose.
// It fails only where FIPS 140 is enforced and the salt is too short.
func (m Mechanism) Salted(password string, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.New, password, salt, iterations, m.Size())
}

// Keys returns what a server keeps of a salted password.
func (m Mechanism) Keys(salted []byte) (stored, server []byte) {
	return m.Hash(m.HMAC(salted, []byte("Client Key"))), m.HMAC(salted, []byte("Server Key"))
}

// Credential is what a server needs to check the logins of a user with one mechanism.
type Credential struct {
	Mechanism  Mechanism
	User       string
	Salt       []byte
	Iterations int
	StoredKey  []byte
	ServerKey  []byte
}

// NewCredential returns the credential for a password.
func NewCredential(m Mechanism, user, password string, salt []byte, iterations int) (Credential, error) {
	salted, err := m.Salted(password, salt, iterations)
	if err != nil {
		return Credential{}, err
	}
	c := Credential{Mechanism: m, User: user, Salt: salt, Iterations: iterations}
	c.StoredKey, c.ServerKey = m.Keys(salted)
	return c, nil
}

// TokenHMAC returns the secret of a delegation token (KIP-48). Its Base64 is the password of a
// SCRAM login whose user name is the token's id. Nobody stores it: each node computes it from
// delegation.token.secret.key.
func TokenHMAC(secretKey, tokenID string) []byte {
	return SHA512.HMAC([]byte(secretKey), []byte(tokenID))
}
