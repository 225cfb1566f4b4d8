package load

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// cachedScram is a client of SCRAM-SHA-512 that salts its password once (RFC 5802 allows that).
// Real clients salt it for each login, but on machines of their own. Here that would take
// several times the CPU that the broker needs, and hide it.
type cachedScram struct {
	user, password string

	once   sync.Once
	salted []byte
	err    error
}

func newCachedScram(user, password string) *cachedScram {
	return &cachedScram{user: user, password: password}
}

func (*cachedScram) Name() string { return rig.Scram512 }

func (m *cachedScram) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	s := &scramSession{cachedScram: m, first: "n=" + m.user + ",r=" + rand.Text()}
	return s, []byte("n,," + s.first), nil
}

type scramSession struct {
	*cachedScram
	first       string // the client's first message without its header
	serverProof string // set once the client has sent its own
}

func (s *scramSession) Challenge(message []byte) (done bool, answer []byte, err error) {
	if s.serverProof != "" {
		if string(message) != s.serverProof {
			return true, nil, errors.New("the broker does not know the password")
		}
		return true, nil, nil
	}
	fields := strings.Split(string(message), ",") // r=NONCE,s=SALT,i=ITERATIONS
	if len(fields) < 3 {
		return false, nil, fmt.Errorf("the broker's first message is %q", message)
	}
	s.once.Do(func() {
		salt, badSalt := base64.StdEncoding.DecodeString(strings.TrimPrefix(fields[1], "s="))
		iterations, badCount := strconv.Atoi(strings.TrimPrefix(fields[2], "i="))
		s.salted, s.err = pbkdf2.Key(sha512.New, s.password, salt, iterations, sha512.Size)
		s.err = errors.Join(badSalt, badCount, s.err)
	})
	final := "c=biws," + fields[0]
	all := s.first + "," + string(message) + "," + final
	key := sign(s.salted, "Client Key")
	stored := sha512.Sum512(key)
	subtle.XORBytes(key, key, sign(stored[:], all))
	s.serverProof = "v=" + base64.StdEncoding.EncodeToString(sign(sign(s.salted, "Server Key"), all))
	return false, []byte(final + ",p=" + base64.StdEncoding.EncodeToString(key)), s.err
}

func sign(key []byte, text string) []byte {
	mac := hmac.New(sha512.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}
