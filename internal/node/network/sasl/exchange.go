package sasl

import (
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Exchange is one attempt to log in with one mechanism.
type Exchange interface {
	// Next takes a message of the client and returns the answer. grant is not nil if the client has now
	// proved its name. After a grant or an error, Next is not called again. An empty answer is sent, and a nil
	// one only if the protocol needs a response.
	Next(message []byte) (answer []byte, grant *Grant, err error)
	// Claimed returns the name that the client has given so far, or "".
	Claimed() string
}

// Grant is what a credential proves.
type Grant struct {
	Principal principal.Principal
	TokenID   string // of a delegation token
	ExpiresMs int64  // when the credential ends; 0 means never
}

// ErrUnavailable means that the credential could not be checked, so it may well be right. The connection
// ends without an answer, because clients give up for good when they are told that a login failed.
var ErrUnavailable = errors.New("the credential cannot be checked now")

// Refusal is an error whose client is told more than that its credentials are invalid.
type Refusal struct {
	Told string
	Err  error // for the operator
}

func (r *Refusal) Error() string { return r.Err.Error() }
func (r *Refusal) Unwrap() error { return r.Err }

func errForeignID() error {
	return &Refusal{
		Told: "Authentication failed: Client requested an authorization id that is different from username",
		Err:  errors.New("the client asked to act for another user"),
	}
}

// maxNameBytes limits the name that a client gives.
const maxNameBytes = 4096

func validName(name string) bool {
	return name != "" && len(name) <= maxNameBytes && utf8.ValidString(name) && !strings.Contains(name, "\x00")
}

// cutGS2 splits off the header "n,a=NAME," with which SCRAM and OAUTHBEARER begin (RFC 5801). No mechanism
// here has channel binding, so a client that demands it (p=) is refused, and one that could use it (y) is not.
func cutGS2(message string) (authorizationID, rest string, ok bool) {
	flag, rest, _ := strings.Cut(message, ",")
	id, rest, ok := strings.Cut(rest, ",")
	if !ok || flag != "n" && flag != "y" {
		return "", "", false
	}
	if id == "" {
		return "", rest, true
	}
	authorizationID, ok = saslName(id, "a=")
	return authorizationID, rest, ok
}

// saslName decodes the name in an attribute. There, a comma is =2C and an equals sign is =3D.
func saslName(attribute, prefix string) (string, bool) {
	text, ok := strings.CutPrefix(attribute, prefix)
	if !ok || !validName(text) || strings.Count(text, "=") != strings.Count(text, "=2C")+strings.Count(text, "=3D") {
		return "", false
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, "=2C", ","), "=3D", "="), true
}
