package authn

import (
	"bytes"
	"fmt"
	"math/big"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// The first answer of SCRAM shows a salt and a number of iterations to anybody. This file makes them up for unknown
// users, so that they cannot be told from those of stored ones.

const (
	base36 = "0123456789abcdefghijklmnopqrstuvwxyz"
	// Kafka's tools write a salt as a number of 130 bits in base 36. It nearly always has 23 to 26 digits.
	kafkaSaltBits              = 130
	minKafkaSalt, maxKafkaSalt = 23, 26
	// maxShapes limits the shapes that are remembered for one mechanism.
	maxShapes = 16
)

// alphabets are those in which tools write salts, the smallest first. Our own commands use the second.
var alphabets = []string{
	"0123456789abcdef",
	"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567",
	base36,
	base36 + "ABCDEFGHIJKLMNOPQRSTUVWXYZ",
}

// shape is what a stranger sees of a credential, apart from the random bits of its salt.
type shape struct {
	iterations int
	alphabet   string // "" for any bytes
	sizeBytes  int    // 0 for the numbers of Kafka's tools
}

func shapeOf(c *image.ScramCredential) shape {
	s := shape{iterations: min(max(int(c.Iterations), scram.MinIterations), scram.MaxIterations), sizeBytes: len(c.Salt)}
	if i := slices.IndexFunc(alphabets, func(a string) bool { return len(bytes.Trim(c.Salt, a)) == 0 }); i >= 0 {
		s.alphabet = alphabets[i]
	}
	if s.alphabet == base36 && s.sizeBytes >= minKafkaSalt && s.sizeBytes <= maxKafkaSalt {
		s.sizeBytes = 0
	}
	return s
}

func shapesOf(users image.Scram) map[scram.Mechanism][]shape {
	shapes := map[scram.Mechanism][]shape{}
	for c := range users.All() {
		m, s := scram.Mechanism(c.Mechanism), shapeOf(c)
		if len(shapes[m]) < maxShapes && !slices.Contains(shapes[m], s) {
			shapes[m] = append(shapes[m], s)
		}
	}
	return shapes
}

// madeUp returns a credential that no password matches, in the shape of a stored one. The name decides which shape,
// by the highest hash. So a user in a new shape changes only the salts that take that shape.
func (st *store) madeUp(m scram.Mechanism, name string) scram.Credential {
	shapes := st.shapes[m]
	if len(shapes) == 0 {
		shapes = []shape{{iterations: scram.MinIterations, alphabet: base36}}
	}
	var chosen shape
	var highest []byte
	for _, s := range shapes {
		// Without the mechanism, since a real user gets all credentials from one tool.
		if hash := scram.SHA256.HMAC(st.saltKey, fmt.Appendf(nil, "%v,%s", s, name)); bytes.Compare(hash, highest) > 0 {
			chosen, highest = s, hash
		}
	}
	return scram.Credential{
		Mechanism: m, User: name, Salt: chosen.salt(m, highest), Iterations: chosen.iterations, StoredKey: make([]byte, m.Size()),
	}
}

// salt returns the salt of this shape that follows from a secret seed.
func (s shape) salt(m scram.Mechanism, seed []byte) []byte {
	var bits []byte
	for len(bits) < s.sizeBytes+m.Size() {
		bits = append(bits, m.HMAC(seed, fmt.Append(nil, len(bits)))...)
	}
	if s.alphabet == "" {
		return bits[:s.sizeBytes]
	}
	number := new(big.Int).SetBytes(bits)
	if s.sizeBytes == 0 {
		return number.Rsh(number, uint(8*len(bits)-kafkaSaltBits)).Append(nil, len(base36))
	}
	// Digit by digit from one number, so that all characters are equally likely.
	salt := make([]byte, s.sizeBytes)
	base, digit := big.NewInt(int64(len(s.alphabet))), new(big.Int)
	for i := range salt {
		number.DivMod(number, base, digit)
		salt[i] = s.alphabet[digit.Int64()]
	}
	return salt
}
