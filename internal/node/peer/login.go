package peer

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

const (
	// maxLoginSteps is above the two that SCRAM needs.
	maxLoginSteps = 4
	// A session is renewed when this many percent of it have passed. The rest is for requests on their way.
	renewAtPercent = 75
	// checksPerMargin is how often a caller that does not send requests checks for renewal during that rest.
	checksPerMargin = 4
	// longestSessionMs keeps the end of a session within the range of a time.
	longestSessionMs = 365 * 24 * 3600 * 1000
)

// Login is the name and password of a node, with the SASL mechanism that proves them.
type Login struct {
	user      string
	mechanism sasl.Mechanism
}

// NewLogin returns a login by PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512.
func NewLogin(mechanism, user, password string) (*Login, error) {
	switch mechanism {
	case principal.Plain:
		return &Login{user, plain.Auth{User: user, Pass: password}.AsMechanism()}, nil
	case principal.Scram256:
		return &Login{user, scram.Auth{User: user, Pass: password}.AsSha256Mechanism()}, nil
	case principal.Scram512:
		return &Login{user, scram.Auth{User: user, Pass: password}.AsSha512Mechanism()}, nil
	}
	return nil, fmt.Errorf("nodes do not log in with %q", mechanism)
}

// asker sends a request and returns its answer.
type asker func(kmsg.Request) (kmsg.Response, error)

// Renew logs in again if the session is about to end (KIP-368). It is for a caller that writes its own
// requests. No answer may be outstanding, and the caller sets the deadline.
func (c *Conn) Renew(ctx context.Context) error { return c.renew(ctx, c.ask) }

// IsRenewalDue reports whether the session is about to end.
func (c *Conn) IsRenewalDue() bool { return !c.renewAt.IsZero() && !time.Now().Before(c.renewAt) }

// RenewalCheckInterval limits interval so that a caller that checks IsRenewalDue this often notices the end of the
// session well before the other node does.
func (c *Conn) RenewalCheckInterval(interval time.Duration) time.Duration {
	if c.renewAt.IsZero() {
		return interval
	}
	return min(interval, c.session/100*(100-renewAtPercent)/checksPerMargin)
}

func (c *Conn) renew(ctx context.Context, ask asker) error {
	if !c.IsRenewalDue() {
		return nil
	}
	return c.logIn(ctx, ask)
}

func (c *Conn) logIn(ctx context.Context, ask asker) error {
	if err := c.chooseMechanism(ask); err != nil {
		return err
	}
	session, message, err := c.login.mechanism.Authenticate(ctx, c.addr)
	if err != nil {
		return c.loginFailure(err.Error())
	}
	for range maxLoginSteps {
		sent := time.Now()
		r, err := ask(&kmsg.SASLAuthenticateRequest{Version: min(2, c.versions[int16(kmsg.SASLAuthenticate)]), SASLAuthBytes: message})
		if err != nil {
			return fmt.Errorf("log in: %w", err)
		}
		resp := r.(*kmsg.SASLAuthenticateResponse)
		if resp.ErrorCode != 0 {
			return c.loginFailure("it answers " + kerrors.Code(resp.ErrorCode).Error())
		}
		var done bool
		if done, message, err = session.Challenge(resp.SASLAuthBytes); err != nil {
			return c.loginFailure("it does not prove that it knows the password: " + err.Error())
		}
		if done {
			c.renewAt = time.Time{}
			if ms := min(resp.SessionLifetimeMillis, longestSessionMs); ms > 0 {
				c.session = time.Duration(ms) * time.Millisecond
				c.renewAt = sent.Add(c.session / 100 * renewAtPercent)
			}
			return nil
		}
	}
	return c.loginFailure("the exchange does not end")
}

func (c *Conn) chooseMechanism(ask asker) error {
	if c.versions[int16(kmsg.SASLHandshake)] < 1 {
		return errNoLogin
	}
	name := c.login.mechanism.Name()
	r, err := ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: name})
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	resp := r.(*kmsg.SASLHandshakeResponse)
	switch code := kerrors.Code(resp.ErrorCode); code {
	case kerrors.None:
		return nil
	case kerrors.IllegalSASLState:
		return errNoLogin
	case kerrors.UnsupportedSASLMechanism:
		return &refusal{
			what: fmt.Sprintf("it does not serve the mechanism %s, only %q", name, resp.SupportedMechanisms),
			fix:  "add the mechanism to its sasl.enabled.mechanisms",
		}
	default:
		return c.loginFailure("it answers " + code.Error())
	}
}

func (c *Conn) loginFailure(why string) error {
	return &refusal{
		what: fmt.Sprintf("the login as %q with %s fails: %s", c.login.user, c.login.mechanism.Name(), why),
		fix:  "give all nodes the same username and password in the JAAS entry of this listener, or make this user known there",
	}
}
