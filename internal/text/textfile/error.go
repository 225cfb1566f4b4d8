package textfile

import (
	"errors"
	"fmt"
)

// Error is a fault in the content of a file.
type Error struct {
	File string
	// Line counts from 1. It is 0 if the fault is not in one line.
	Line int
	Err  error
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %v", e.File, e.Err)
	}
	return fmt.Sprintf("%s, line %d: %v", e.File, e.Line, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// The kinds of refusals.
var (
	// ErrNotText is wrapped by the error about content that is neither UTF-8 nor UTF-16.
	ErrNotText = errors.New("not valid text")
	// ErrTooLarge is wrapped by the error about a line, a file or a nesting above its limit.
	ErrTooLarge = errors.New("above the limit")
)

func notText(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrNotText, fmt.Sprintf(format, args...))
}

// size writes a limit for people.
func size(bytes int) string {
	if bytes%(1<<20) == 0 {
		return fmt.Sprintf("%d MiB", bytes>>20)
	}
	return fmt.Sprintf("%d bytes", bytes)
}
