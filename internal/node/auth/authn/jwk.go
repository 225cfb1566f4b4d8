package authn

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// jwk has those fields of a key (RFC 7517) that are needed to check a signature. Providers get the others wrong, such
// as certificates and their thumbprints, and Kafka does not look at those either.
type jwk struct {
	ID        string `json:"kid"`
	Type      string `json:"kty"`
	Use       string `json:"use"`
	Algorithm string `json:"alg"`
	Modulus   string `json:"n"`
	Exponent  string `json:"e"`
	Curve     string `json:"crv"`
	X         string `json:"x"`
	Y         string `json:"y"`
	Private   string `json:"d"`
}

// unusableKey is an entry of a key set that cannot check a signature.
type unusableKey struct{ id, reason string }

func (u unusableKey) String() string {
	return fmt.Sprintf("the key %.80q is left out: %s", u.id, u.reason)
}

var errNotForSignatures = errors.New("it is not for signatures")

// parseKeySet returns the keys that can check a signature, and why the others cannot. A set without any is the
// provider's word that no token is valid.
func parseKeySet(data []byte) (keys []jose.JSONWebKey, unusable []unusableKey, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	text, err := textfile.ReadAll("the key set", bytes.NewReader(data))
	if err != nil || json.Unmarshal(text, &set) != nil || set.Keys == nil {
		return nil, nil, errors.New(`it is not a JSON object with "keys"`)
	}
	if len(set.Keys) > maxKeys {
		return nil, nil, fmt.Errorf("it has more than %d keys", maxKeys)
	}
	for _, raw := range set.Keys {
		var k jwk
		if json.Unmarshal(raw, &k) != nil {
			unusable = append(unusable, unusableKey{k.ID, "it is no object, or one of its fields is no string"})
			continue
		}
		public, err := k.public()
		if err != nil {
			unusable = append(unusable, unusableKey{k.ID, err.Error()})
			continue
		}
		keys = append(keys, jose.JSONWebKey{Key: public, KeyID: k.ID, Algorithm: k.Algorithm})
	}
	return keys, unusable, nil
}

var curves = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}

func (k jwk) public() (crypto.PublicKey, error) {
	switch {
	case k.Use != "" && k.Use != "sig":
		return nil, errNotForSignatures
	case k.Private != "":
		return nil, errors.New("it has its private part, so whoever reads the set could sign")
	case k.Type == "RSA":
		return k.rsaKey()
	case k.Type == "EC" && curves[k.Curve] != nil:
		return k.ecdsaKey(curves[k.Curve])
	case k.Type == "OKP" && k.Curve == "Ed25519":
		if x := fromBase64(k.X); len(x) == ed25519.PublicKeySize {
			return ed25519.PublicKey(x), nil
		}
		return nil, errors.New(`its "x" is not 32 bytes in Base64`)
	}
	return nil, fmt.Errorf("its type %.40q is not RSA, Ed25519, or EC on P-256, P-384 or P-521", strings.TrimSpace(k.Type+" "+k.Curve))
}

func (k jwk) rsaKey() (crypto.PublicKey, error) {
	n := new(big.Int).SetBytes(fromBase64(k.Modulus))
	e := new(big.Int).SetBytes(fromBase64(k.Exponent))
	switch {
	case n.Bit(0) == 0 || e.Bit(0) == 0 || e.BitLen() < 2 || e.Cmp(big.NewInt(math.MaxInt32)) > 0:
		return nil, errors.New(`its "n" and "e" are not an RSA key in Base64`)
	case n.BitLen() < minRSABits:
		return nil, fmt.Errorf("it has %d bits, and RSA needs at least %d", n.BitLen(), minRSABits)
	}
	return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
}

// ecdsaKey takes the coordinates as numbers. Providers that are written in Java drop or add a zero in front.
func (k jwk) ecdsaKey(curve elliptic.Curve) (crypto.PublicKey, error) {
	const uncompressed = 4
	size := (curve.Params().BitSize + 7) / 8
	point := []byte{uncompressed}
	for _, text := range []string{k.X, k.Y} {
		digits := bytes.TrimLeft(fromBase64(text), "\x00")
		point = append(point, make([]byte, max(0, size-len(digits)))...)
		point = append(point, digits...)
	}
	key, err := ecdsa.ParseUncompressedPublicKey(curve, point)
	if err != nil {
		return nil, errors.New(`its "x" and "y" are not a point of its curve in Base64`)
	}
	return key, nil
}

// fromBase64 reads both alphabets, with padding or without, as Kafka does. It returns nil for anything else.
func fromBase64(text string) []byte {
	data, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "").Replace(text))
	if err != nil {
		return nil
	}
	return data
}
