package network

import (
	"errors"
	"os"

	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// Reason tells why a connection ended. It is a label of the metric that counts closed
// connections.
type Reason string

// The reasons for which a connection can end.
const (
	ReasonClientClosed        Reason = "client_closed"
	ReasonReadError           Reason = "read_error"
	ReasonIdle                Reason = "idle"
	ReasonHandshakeTimeout    Reason = "handshake_timeout" // no TLS handshake or first request in time
	ReasonTLSHandshake        Reason = "tls_handshake"     // failed, or the client does not speak TLS
	ReasonFrameTimeout        Reason = "frame_timeout"     // a frame did not arrive in time
	ReasonFrameSize           Reason = "frame_size"        // negative or too large
	ReasonBadRequest          Reason = "bad_request"       // the header cannot be parsed
	ReasonWriteTimeout        Reason = "write_timeout"     // the client does not read
	ReasonWriteError          Reason = "write_error"
	ReasonUnread              Reason = "unread_answers"      // unread answers fill the memory for answers
	ReasonSlow                Reason = "slow_request"        // holds memory for which others wait
	ReasonHandler             Reason = "handler"             // Request.Close or Conn.Close
	ReasonUnsupportedVersion  Reason = "unsupported_version" // Request.Close, for an API or a version that is not served
	ReasonPanic               Reason = "panic"
	ReasonDrained             Reason = "drained"
	ReasonShutdown            Reason = "shutdown"
	ReasonFull                Reason = "max_connections" // or the memory is used up
	ReasonTooManyPerIP        Reason = "max_connections_per_ip"
	ReasonTooManyPerPrincipal Reason = "max_connections_per_principal"
	ReasonAddressRate         Reason = "connection_creation_rate"
	ReasonDescriptors         Reason = "descriptors"  // the other descriptors are kept for files
	ReasonRevoked             Reason = "revoked"      // the client's credential is no longer valid
	ReasonLoginFailed         Reason = "login_failed" // refused, or a request without a login
	ReasonLoginTimeout        Reason = "login_timeout"
	ReasonLoginUnavailable    Reason = "login_unavailable" // the credential could not be checked
	ReasonCrowded             Reason = "login_crowded"     // too many clients have not logged in
	ReasonSessionExpired      Reason = "session_expired"
)

// closeReason returns the reason for a connection that a handler has ended with Request.Close(err).
func closeReason(err error) Reason {
	if errors.Is(err, wire.ErrUnsupportedVersion) {
		return ReasonUnsupportedVersion
	}
	return ReasonHandler
}

// routine reports whether the reason is normal and needs no warning in the log.
func (r Reason) routine() bool {
	switch r {
	case ReasonClientClosed, ReasonReadError, ReasonIdle, ReasonDrained, ReasonShutdown, ReasonWriteError, ReasonSessionExpired:
		return true
	case ReasonFull: // watchPressure warns once for all
		return true
	}
	return false
}

// ours reports whether the connection ended because the server stops or is overloaded, so that the client should
// try again.
func (r Reason) ours() bool {
	switch r {
	case ReasonDrained, ReasonShutdown, ReasonLoginTimeout, ReasonLoginUnavailable, ReasonCrowded, ReasonFull, ReasonDescriptors:
		return true
	}
	return false
}

// ErrClosed is returned when the server has closed the connection or itself.
var ErrClosed = errors.New("network: closed")

// errStopReading ends the read loop. The connection ends later, when its answers have
// left.
var errStopReading = errors.New("network: reading stopped")

func isTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }
