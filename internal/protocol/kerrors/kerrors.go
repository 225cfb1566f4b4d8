package kerrors

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Code is a Kafka protocol error code. It is also an error, so a function can return
// kerrors.NotLeaderOrFollower directly.
type Code int16

// Name returns the protocol name, for example UNKNOWN_TOPIC_OR_PARTITION.
func (c Code) Name() string {
	if n, ok := names[c]; ok {
		return n
	}
	return "ERROR_" + strconv.Itoa(int(c))
}

// Error returns the protocol name and Kafka's description of it.
func (c Code) Error() string {
	if d := c.Description(); d != "" {
		return c.Name() + ": " + d
	}
	return c.Name()
}

// Description returns the protocol's description of the code.
func (c Code) Description() string {
	var e *kerr.Error
	if errors.As(kerr.ErrorForCode(int16(c)), &e) {
		return e.Description
	}
	return ""
}

// Retriable reports whether a client may send the same request again.
func (c Code) Retriable() bool { return kerr.IsRetriable(kerr.ErrorForCode(int16(c))) }

// Error is an error code with the message for the response.
type Error struct {
	Code    Code
	Message string
	Cause   error
}

// New returns an error with a code and a message for the client.
func New(c Code, format string, args ...any) *Error {
	return &Error{Code: c, Message: shorten(fmt.Sprintf(format, args...))}
}

// Wrap returns an error with a code, a message and a cause. errors.Is and errors.As find
// the cause.
func Wrap(c Code, cause error, format string, args ...any) *Error {
	return &Error{Code: c, Message: shorten(fmt.Sprintf(format, args...)), Cause: cause}
}

// maxMessageBytes limits a message. It may repeat a name from a request, and a response with a
// string of more than 32,767 bytes cannot be decoded. Half of that leaves room for what callers add.
const maxMessageBytes = 16_000

func shorten(message string) string {
	if len(message) <= maxMessageBytes {
		return message
	}
	return strings.ToValidUTF8(message[:maxMessageBytes], "") + "..."
}

func (e *Error) Error() string {
	s := e.Code.Name()
	if e.Message != "" {
		s += ": " + e.Message
	}
	if e.Cause != nil {
		s += ": " + e.Cause.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// CodeOf returns the protocol code of err: None for nil, and UnknownServerError if err
// carries no code.
func CodeOf(err error) Code {
	if err == nil {
		return None
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	var c Code
	if errors.As(err, &c) {
		return c
	}
	return UnknownServerError
}

// MessageOf returns the text for the error message field of a response.
func MessageOf(err error) string {
	if err == nil {
		return ""
	}
	var e *Error
	if errors.As(err, &e) && e.Message != "" {
		return e.Message
	}
	return CodeOf(err).Description()
}
