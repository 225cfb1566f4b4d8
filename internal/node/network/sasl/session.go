package sasl

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	// maxVersionRequests limits the ApiVersions requests before a login. A client needs two if the server does
	// not have the version of its first.
	maxVersionRequests = 3
	// minReauthGapMs is the shortest time between two re-authentications, as in Kafka.
	minReauthGapMs = 1000
)

// Offer is what a listener offers its clients.
type Offer struct {
	Mechanisms []string
	// MaxSessionMs is connections.max.reauth.ms by mechanism. 0 means no limit.
	MaxSessionMs map[string]int64
}

// Session is the login of one connection (SaslServerAuthenticator in Apache Kafka).
type Session struct {
	offer *Offer
	begin func(mechanism string) Exchange

	versionRequests int
	exchange        Exchange // not nil from a handshake to the end of its login
	wanted          string   // the mechanism of the last handshake, if it is offered
	bare            bool     // that handshake had version 0
	failed          bool

	mechanism  string // "" before the first login
	grant      Grant
	expiresMs  int64
	reauthAtMs int64
}

// NewSession returns the session of a new connection. begin starts an exchange of one of the offered mechanisms.
func NewSession(offer *Offer, begin func(mechanism string) Exchange) *Session {
	return &Session{offer: offer, begin: begin}
}

// LoggedIn reports whether a login has succeeded on this connection.
func (s *Session) LoggedIn() bool { return s.mechanism != "" }

// Bare reports whether the next frame is a message of the mechanism without Kafka's header, and so is its
// answer. That is how a login goes on after SaslHandshake version 0.
func (s *Session) Bare() bool { return s.exchange != nil && s.bare }

// Errors of Admit.
var (
	ErrNoLogin = errors.New("the client has not logged in, and this listener needs SASL")
	ErrExpired = errors.New("the session has expired, and the client has not logged in again")
)

// Admit returns an error if the client may not send a request of this API now. The connection then ends, and
// the request is not decoded. During a re-authentication, the old session still counts.
func (s *Session) Admit(key kmsg.Key, nowMs int64) error {
	switch {
	case s.failed:
		return ErrNoLogin
	case s.LoggedIn():
		renews := key == kmsg.SASLHandshake && s.mayReauthenticate(nowMs) || key == kmsg.SASLAuthenticate && s.exchange != nil
		if s.expiresMs != 0 && nowMs >= s.expiresMs && !renews {
			return ErrExpired
		}
		return nil
	case s.exchange != nil:
		if key == kmsg.SASLAuthenticate {
			return nil
		}
	case key == kmsg.SASLHandshake:
		return nil
	case key == kmsg.ApiVersions && s.versionRequests < maxVersionRequests:
		s.versionRequests++
		return nil
	}
	return ErrNoLogin
}

// Unused reports whether the client has not tried to log in.
func (s *Session) Unused() bool { return !s.failed && s.exchange == nil && !s.LoggedIn() }

func (s *Session) mayReauthenticate(nowMs int64) bool {
	return s.exchange == nil && s.expiresMs != 0 && (s.reauthAtMs == 0 || nowMs-s.reauthAtMs >= minReauthGapMs)
}

// Outcome is the result of a step of a login.
type Outcome struct {
	// Code, Told and Answer go to the client.
	Code   kerrors.Code
	Told   string
	Answer []byte
	// Err ends the connection. The client is answered first, unless Code is 0.
	Err error

	// Grant is not nil if the login has succeeded. The session then ends at ExpiresMs, or never if that is 0.
	Grant     *Grant
	ExpiresMs int64

	Mechanism string
	Claimed   string
	Again     bool
}

// Handshake starts a login, or a re-authentication (KIP-368).
func (s *Session) Handshake(version int16, mechanism string, nowMs int64) Outcome {
	again := s.LoggedIn()
	if s.exchange != nil || again && (version == 0 || !s.mayReauthenticate(nowMs)) {
		return Outcome{Code: kerrors.IllegalSASLState}
	}
	if !slices.Contains(s.offer.Mechanisms, mechanism) {
		s.failed = true
		err := fmt.Errorf("the client wants the mechanism %.40q, and the listener has %v", mechanism, s.offer.Mechanisms)
		return Outcome{Code: kerrors.UnsupportedSASLMechanism, Err: err, Again: again}
	}
	if again {
		s.reauthAtMs = nowMs
	}
	s.wanted, s.bare, s.exchange = mechanism, version == 0, s.begin(mechanism)
	return Outcome{}
}

// Authenticate passes a message to the mechanism. now is read afterwards, because a check may take long.
func (s *Session) Authenticate(message []byte, nowMs func() int64) Outcome {
	if s.exchange == nil {
		return Outcome{Code: kerrors.IllegalSASLState, Told: "SaslAuthenticate request received after successful authentication"}
	}
	o := Outcome{Mechanism: s.wanted, Again: s.LoggedIn()}
	if o.Again && s.wanted != s.mechanism {
		return s.fail(o, toldAsIs("SASL mechanism '%s' requested by client is not supported for re-authentication of mechanism '%s'", s.wanted, s.mechanism))
	}
	answer, grant, err := s.exchange.Next(message)
	o.Claimed = s.exchange.Claimed()
	switch {
	case err != nil:
		return s.fail(o, err)
	case grant == nil:
		o.Answer = answer
		return o
	case o.Again && grant.Principal != s.grant.Principal:
		was, is := s.grant.Principal, grant.Principal
		return s.fail(o, toldAsIs("Cannot change principals during re-authentication from %s.%s: %s.%s", was.Type, was.Name, is.Type, is.Name))
	}
	now := nowMs()
	if grant.ExpiresMs != 0 && grant.ExpiresMs <= now {
		return s.fail(o, errors.New("the credential has expired"))
	}
	s.mechanism, s.grant, s.expiresMs, s.exchange = s.wanted, *grant, grant.ExpiresMs, nil
	if most := s.offer.MaxSessionMs[s.mechanism]; most > 0 && now+most > now && (s.expiresMs == 0 || now+most < s.expiresMs) {
		s.expiresMs = now + most
	}
	o.Answer, o.Grant, o.ExpiresMs = answer, &s.grant, s.expiresMs
	return o
}

func toldAsIs(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return &Refusal{Told: err.Error(), Err: err}
}

func (s *Session) fail(o Outcome, err error) Outcome {
	s.failed, s.exchange, o.Err = true, nil, err
	if errors.Is(err, ErrUnavailable) {
		return o
	}
	during := "authentication"
	if o.Again {
		during = "re-authentication"
	}
	o.Code = kerrors.SASLAuthenticationFailed
	o.Told = "Authentication failed during " + during + " due to invalid credentials with SASL mechanism " + o.Mechanism
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		o.Told = refusal.Told
	}
	return o
}
