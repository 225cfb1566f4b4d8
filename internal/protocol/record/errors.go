package record

import (
	"errors"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// Errors to compare with errors.Is.
var (
	// ErrShort means that the bytes end before the batch does: a torn write at the end of
	// a log file, or a last batch that a fetch response has cut off.
	ErrShort = errors.New("record batch is cut short")
	// ErrCorrupt means that the bytes cannot be a batch, or that CRC, counts or records
	// of the batch contradict each other.
	ErrCorrupt = errors.New("record batch is corrupt")
	// ErrMagic means that the message format is older than v2 (magic 0 or 1). Kafka 4.x
	// neither stores nor accepts it.
	ErrMagic = errors.New("message format is older than v2")
	// ErrTooLarge means that the decompressed records exceed the caller's limit.
	ErrTooLarge = errors.New("decompressed records exceed the limit")
)

// InvalidError means that a produced batch was rejected. It has the error code and
// message for the client, and the rejected records by their index in the batch.
type InvalidError struct {
	Code         kerrors.Code
	Message      string
	RecordErrors []RecordError

	unknownSchema bool // see NamesUnknownSchema
}

// RecordError is the reason why one record was rejected (Produce v8+, KIP-467).
type RecordError struct {
	BatchIndex int32
	Message    string
}

// Error returns the name of the code and the message.
func (e *InvalidError) Error() string { return e.Code.Name() + ": " + e.Message }

// Unwrap lets kerrors.CodeOf and kerrors.MessageOf find the code and the message.
func (e *InvalidError) Unwrap() error {
	return &kerrors.Error{Code: e.Code, Message: e.Message}
}

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

func invalid(code kerrors.Code, format string, args ...any) *InvalidError {
	return &InvalidError{Code: code, Message: fmt.Sprintf(format, args...)}
}
