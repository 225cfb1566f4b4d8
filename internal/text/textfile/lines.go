package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

// MaxLineBytes is the default limit of a line.
const MaxLineBytes = 1 << 20

// Lines splits a text into lines, and is used like a bufio.Scanner. Set its fields before
// the first call of Next.
type Lines struct {
	// MaxBytes is the limit of a line, without its end.
	MaxBytes int
	// KeepBlank also returns the lines that are empty or only white space.
	KeepBlank bool

	name   string
	in     *bufio.Reader
	long   []byte // a line that is longer than the buffer of in
	text   []byte
	number int
	ended  bool
	err    error
}

// NewLines returns the lines of the text in src. The name is for errors.
func NewLines(name string, src io.Reader) *Lines {
	text, ok := src.(*Reader)
	if !ok {
		text = NewReader(name, src)
	}
	return &Lines{MaxBytes: MaxLineBytes, name: name, in: bufio.NewReaderSize(text, bufferBytes)}
}

// Next moves to the next line. It returns false at the end and after an error; see Err. A
// line with a fault is not returned, not even in part.
func (l *Lines) Next() bool {
	for l.err == nil {
		l.number++
		l.text, l.err = l.read()
		if l.err != nil && (!errors.Is(l.err, io.EOF) || len(l.text) == 0) {
			break
		}
		l.text, l.ended = bytes.CutSuffix(l.text, []byte{'\n'})
		l.text = bytes.TrimSuffix(l.text, []byte{'\r'})
		l.text = bytes.TrimPrefix(l.text, []byte(markUTF8)) // files with marks were joined
		if len(l.text) > l.MaxBytes {
			l.err = l.tooLong()
			break
		}
		if l.KeepBlank || len(bytes.TrimSpace(l.text)) > 0 {
			return true
		}
	}
	l.text = nil
	return false
}

func (l *Lines) read() ([]byte, error) {
	part, err := l.in.ReadSlice('\n')
	if !errors.Is(err, bufio.ErrBufferFull) {
		return part, err
	}
	l.long = append(l.long[:0], part...)
	for errors.Is(err, bufio.ErrBufferFull) {
		if len(l.long)-len(markUTF8+"\r") > l.MaxBytes {
			return nil, l.tooLong()
		}
		part, err = l.in.ReadSlice('\n')
		l.long = append(l.long, part...)
	}
	return l.long, err
}

func (l *Lines) tooLong() error {
	return l.Wrap(fmt.Errorf("the line is %w of %s", ErrTooLarge, size(l.MaxBytes)))
}

// Bytes returns the line without its end. It is valid until the next call of Next.
func (l *Lines) Bytes() []byte { return l.text }

// Number returns the number of the line. The first has 1, and blank lines count.
func (l *Lines) Number() int { return l.number }

// Ended reports whether the line has a line end. Only the last one can lack it.
func (l *Lines) Ended() bool { return l.ended }

// Wrap adds the file and the line to an error about the line.
func (l *Lines) Wrap(err error) error { return &Error{File: l.name, Line: l.number, Err: err} }

// Err returns the error that stopped Next, or nil at the end of the text.
func (l *Lines) Err() error {
	if errors.Is(l.err, io.EOF) {
		return nil
	}
	return l.err
}
