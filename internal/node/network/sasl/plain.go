package sasl

import (
	"errors"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Plain is the mechanism PLAIN (RFC 4616).
type Plain struct {
	// Check returns nil if the password is the user's.
	Check func(user, password string) error

	user string
}

// Claimed implements Exchange.
func (p *Plain) Claimed() string { return p.user }

// Next implements Exchange.
func (p *Plain) Next(message []byte) ([]byte, *Grant, error) {
	parts := strings.SplitN(string(message), "\x00", 4)
	if len(parts) != 3 || !validName(parts[1]) || parts[2] == "" {
		return nil, nil, errors.New("the message does not hold a user and a password")
	}
	p.user = strings.Clone(parts[1])
	if err := p.Check(p.user, parts[2]); err != nil {
		return nil, nil, &Refusal{Told: "Authentication failed: Invalid username or password", Err: err}
	}
	if parts[0] != "" && parts[0] != p.user {
		return nil, nil, errForeignID()
	}
	return []byte{}, &Grant{Principal: principal.User(p.user)}, nil
}
