package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// version is the only version that Kafka ever wrote.
const version = 0

// encode returns the text that all checkpoints share: version, number of entries, and one
// line for each entry.
func encode(lines []string) []byte {
	size := 16
	for _, l := range lines {
		size += len(l) + 1
	}
	b := appendHeader(make([]byte, 0, size), len(lines))
	for _, l := range lines {
		b = append(b, l...)
		b = append(b, '\n')
	}
	return b
}

func appendHeader(b []byte, entries int) []byte {
	b = append(strconv.AppendInt(b, version, 10), '\n')
	return append(strconv.AppendInt(b, int64(entries), 10), '\n')
}

// decode checks the version and the number of entries, and calls entry for each line. As
// in CheckpointFile.java, a file that is empty or has only a version has no entries:
// Kafka creates the file before it first writes it.
func decode(data []byte, entry func(line string) error) error {
	if !utf8.Valid(data) {
		return errors.New("not UTF-8 text")
	}
	lines := splitLines(string(data))
	if len(lines) == 0 {
		return nil
	}
	v, err := strconv.ParseInt(lines[0], 10, 32)
	if err != nil {
		return fmt.Errorf("line 1: %q is not a version", lines[0])
	}
	if v != version {
		return fmt.Errorf("version %d, expected %d", v, version)
	}
	if len(lines) == 1 {
		return nil
	}
	want, err := strconv.ParseInt(lines[1], 10, 32)
	if err != nil || want < 0 {
		return fmt.Errorf("line 2: %q is not a number of entries", lines[1])
	}
	if have := int64(len(lines) - 2); have != want {
		return fmt.Errorf("%d entries announced, %d found", want, have)
	}
	for i, l := range lines[2:] {
		if err := entry(l); err != nil {
			return fmt.Errorf("line %d: %w", i+3, err)
		}
	}
	return nil
}

// splitLines splits at \n, \r\n or \r, as java.io.BufferedReader does. The last line
// needs no line end.
func splitLines(s string) []string {
	s = strings.ReplaceAll(s, "\r\n", "\n")
	s = strings.ReplaceAll(s, "\r", "\n")
	s = strings.TrimSuffix(s, "\n")
	if s == "" {
		return nil
	}
	return strings.Split(s, "\n")
}

func read(fsys vfs.FS, path string, parse func(data []byte) error) error {
	data, err := ReadFile(fsys, path, MaxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := parse(data); err != nil {
		return fmt.Errorf("%s: %w: %w", path, ErrCorrupt, err)
	}
	return nil
}
