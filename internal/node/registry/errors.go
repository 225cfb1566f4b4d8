package registry

import "fmt"

// Code is an error code of Confluent's REST API. Its first three digits are the HTTP status.
type Code int

// The codes that this registry gives.
const (
	BadRequest       Code = 400
	NoSuchPath       Code = 404
	MethodNotAllowed Code = 405
	UnsupportedMedia Code = 415
	TooManyRequests  Code = 429

	Forbidden Code = 40301

	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	ConfigNotSet          Code = 40408
	ModeNotSet            Code = 40409

	Incompatible Code = 40901

	InvalidSchema   Code = 42201
	InvalidVersion  Code = 42202
	InvalidConfig   Code = 42203
	InvalidMode     Code = 42204
	NotPermitted    Code = 42205
	ReferenceExists Code = 42206
	IDDoesNotMatch  Code = 42207
	InvalidSubject  Code = 42208
	TooLarge        Code = 42209
	ContextNotEmpty Code = 42211

	// Unavailable means that the topic cannot be read or written now.
	Unavailable Code = 50001
)

// Status returns the HTTP status that goes with the code.
func (c Code) Status() int {
	switch {
	case c == Unavailable:
		return 503 // which clients and load balancers try again
	case c < 1000:
		return int(c)
	}
	return int(c) / 100
}

// Error is a refusal, as the API sends it.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
	// Referrer is the version that prevents a deletion. Not every client may learn its subject.
	Referrer *Version `json:"-"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Refuse returns an *Error.
func Refuse(code Code, format string, args ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Some clients look for the words "not found" in these messages, beside the code.

func noSubject(subject string) error {
	return Refuse(SubjectNotFound, "Subject '%s' not found.", subject)
}

func noVersion(number int32) error { return Refuse(VersionNotFound, "Version %d not found.", number) }

// ErrNoSchema is the refusal for an id, a GUID or a text that no version has.
var ErrNoSchema = Refuse(SchemaNotFound, "Schema not found")
