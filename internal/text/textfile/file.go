package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"unicode/utf8"
)

// MaxFileBytes is the limit of a file that is read at once, after it was unpacked.
const MaxFileBytes = 64 << 20

// ReadFile returns the text of a small file, with LF at the ends of its lines. The file may
// be a pipe.
func ReadFile(path string) ([]byte, error) { return readPath(path, ReadAll) }

// ReadProperties is like ReadFile. But a file that is not UTF-8 is read as ISO 8859-1, the
// encoding in which Java reads properties.
func ReadProperties(path string) ([]byte, error) { return readPath(path, ReadAllProperties) }

// ReadAll is ReadFile for what is open or in memory already. The name is for errors.
func ReadAll(name string, src io.Reader) ([]byte, error) { return readAll(NewReader(name, src)) }

// ReadAllProperties is ReadProperties for what is open or in memory already.
func ReadAllProperties(name string, src io.Reader) ([]byte, error) {
	r := NewReader(name, src)
	r.latin1 = true
	text, err := readAll(r)
	if err != nil || utf8.Valid(text) {
		return text, err
	}
	converted := make([]byte, 0, len(text))
	for _, c := range text {
		converted = utf8.AppendRune(converted, rune(c))
	}
	return converted, nil
}

func readPath(path string, read func(string, io.Reader) ([]byte, error)) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a directory, not a file", path)
	}
	return read(path, f)
}

func readAll(r *Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, MaxFileBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) > MaxFileBytes:
		return nil, &Error{File: r.name, Err: fmt.Errorf("the file is %w of %s", ErrTooLarge, size(MaxFileBytes))}
	}
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), nil
}
