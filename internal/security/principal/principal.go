package principal

import (
	"errors"
	"net/netip"
	"strings"
)

// TypeUser is the type of every principal that a login gives.
const TypeUser = "User"

// Principal is Kafka's KafkaPrincipal. Principals can be compared with ==.
type Principal struct {
	Type string
	Name string
}

// Anonymous is the principal of a client that has proved no name.
var Anonymous = Principal{Type: TypeUser, Name: "ANONYMOUS"}

// User returns the principal of a user.
func User(name string) Principal { return Principal{Type: TypeUser, Name: name} }

// Parse reads TYPE:NAME. The name may have colons of its own.
func Parse(text string) (Principal, error) {
	kind, name, ok := strings.Cut(text, ":")
	if !ok {
		return Principal{}, errors.New("a principal is written TYPE:NAME, for example User:alice")
	}
	return Principal{Type: kind, Name: name}, nil
}

// String returns TYPE:NAME, as ACLs and super.users have it.
func (p Principal) String() string { return p.Type + ":" + p.Name }

// The ways in which a client proves its name. All but Certificate are mechanisms of SASL.
const (
	Certificate = "SSL"
	Plain       = "PLAIN"
	Scram256    = "SCRAM-SHA-256"
	Scram512    = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
	GSSAPI      = "GSSAPI"
)

// Identity is what a node knows about the client of a connection.
type Identity struct {
	Principal Principal
	// Address is the client's. An IPv4 address is never in its IPv6 form.
	Address  netip.AddrPort
	Listener string
	// Mechanism is how the client proved its name, or "" if it has not.
	Mechanism string
	Encrypted bool
	// ByToken is true after a login with a delegation token. Principal is then the token's owner.
	ByToken bool
	TokenID string
	// ExpiresMs is when the session ends unless the client logs in again, in ms since 1970. 0 means never.
	ExpiresMs int64
}

// Authenticated reports whether the client has proved its name.
func (id *Identity) Authenticated() bool { return id.Mechanism != "" }

// Login is an attempt to log in, with its result.
type Login struct {
	// Identity is that of the connection from now on. After a failure its Principal is Anonymous, and its
	// Mechanism the one that was tried, if the node has it.
	Identity Identity
	// Claimed is the name that the client gave, if it gave one. It is the client's text, and not proved.
	Claimed string
	// Again is true for a re-authentication (KIP-368).
	Again bool
	// Err is nil after a success. It is meant for the operator, says more than the client is told, and
	// has no secret in it.
	Err error
}
