package textfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	bufferBytes = 64 << 10
	// sampleBytes is how much of a file decides whether it is UTF-16 without a mark.
	sampleBytes = 1024

	markUTF8 = "\xef\xbb\xbf"
)

// foreign are the first bytes of files that people take for text, and what to do with them.
var foreign = []struct{ start, advice string }{
	{"PK\x03\x04", "it is a ZIP archive or a spreadsheet; unpack it, or save it as CSV"},
	{"\xd0\xcf\x11\xe0", "it is a spreadsheet or another Office file; save it as CSV"},
	{"\x28\xb5\x2f\xfd", "it is compressed with zstd; unpack it, or use gzip"},
	{"\xfd7zXZ", "it is compressed with xz; unpack it, or use gzip"},
	{"SQLite format 3\x00", "it is an SQLite database"},
	{"\xff\xfe\x00\x00", "it is UTF-32; save it as UTF-8"},
	{"\x00\x00\xfe\xff", "it is UTF-32; save it as UTF-8"},
}

// decode returns the content of src unpacked, without its mark, and converted if it is UTF-16.
func decode(src io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(src, bufferBytes)
	start, err := firstBytes(in)
	if err == nil && bytes.HasPrefix(start, []byte("\x1f\x8b")) {
		var packed *gzip.Reader
		if packed, err = gzip.NewReader(in); err != nil {
			return nil, damagedGzip(err)
		}
		in = bufio.NewReaderSize(unpacker{packed}, bufferBytes)
		start, err = firstBytes(in)
	}
	if err != nil {
		return nil, err
	}
	for _, f := range foreign {
		if bytes.HasPrefix(start, []byte(f.start)) {
			return nil, notText("%s", f.advice)
		}
	}
	order, markBytes := encodingOf(start)
	if _, err := in.Discard(markBytes); err != nil {
		return nil, err
	}
	if order != nil {
		in = bufio.NewReaderSize(&fromUTF16{in: in, order: order}, bufferBytes)
	}
	return in, nil
}

// firstBytes returns the start of the input. It waits for four bytes or the end of a line.
func firstBytes(in *bufio.Reader) ([]byte, error) {
	for n := 1; n <= 4; n++ {
		start, err := in.Peek(n)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if err != nil || start[n-1] == '\n' {
			break
		}
	}
	return in.Peek(min(in.Buffered(), sampleBytes))
}

// encodingOf returns the byte order of UTF-16, or nil for UTF-8, and the length of the mark.
func encodingOf(start []byte) (order binary.ByteOrder, markBytes int) {
	switch {
	case bytes.HasPrefix(start, []byte(markUTF8)):
		return nil, len(markUTF8)
	case bytes.HasPrefix(start, []byte("\xff\xfe")):
		return binary.LittleEndian, 2
	case bytes.HasPrefix(start, []byte("\xfe\xff")):
		return binary.BigEndian, 2
	case looksLikeUTF16(start, binary.LittleEndian):
		return binary.LittleEndian, 0
	case looksLikeUTF16(start, binary.BigEndian):
		return binary.BigEndian, 0
	}
	return nil, 0
}

// looksLikeUTF16 reports whether at least half of the sample is ASCII in that byte order, and
// none of it a control character. UTF-8 never is, because it has no NUL bytes.
func looksLikeUTF16(sample []byte, order binary.ByteOrder) bool {
	units, ascii := len(sample)/2, 0
	for i := range units {
		switch u := order.Uint16(sample[2*i:]); {
		case u < ' ' && u != '\t' && u != '\n' && u != '\r':
			return false
		case u < utf8.RuneSelf:
			ascii++
		}
	}
	return ascii >= 2 && 2*ascii >= units
}

// unpacker names the errors of gzip.
type unpacker struct{ packed *gzip.Reader }

func (u unpacker) Read(p []byte) (int, error) {
	n, err := u.packed.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = damagedGzip(err)
	}
	return n, err
}

// damagedGzip does not wrap its cause, so that nobody takes it for the end of the text.
func damagedGzip(cause error) error {
	return fmt.Errorf("the gzip data is cut off or damaged (%s)", cause.Error())
}

// fromUTF16 converts UTF-16 to UTF-8. Unlike golang.org/x/text, it refuses what is not valid.
type fromUTF16 struct {
	in    *bufio.Reader
	order binary.ByteOrder
	out   bytes.Buffer
	err   error
}

func (d *fromUTF16) Read(p []byte) (int, error) {
	for d.err == nil && (d.out.Len() == 0 || d.out.Len() < len(p) && d.in.Buffered() >= 2) {
		var r rune
		if r, d.err = d.next(); d.err == nil {
			d.out.WriteRune(r)
		}
	}
	if d.out.Len() == 0 {
		return 0, d.err
	}
	return d.out.Read(p)
}

func (d *fromUTF16) next() (rune, error) {
	first, err := d.unit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := d.unit()
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if r := utf16.DecodeRune(first, second); r != utf8.RuneError {
		return r, nil
	}
	return 0, notText("it is UTF-16 with half a character")
}

func (d *fromUTF16) unit() (rune, error) {
	b, err := d.in.Peek(2)
	if len(b) == 1 && errors.Is(err, io.EOF) {
		return 0, notText("it is UTF-16 and ends within a character")
	}
	if err != nil {
		return 0, err
	}
	r := rune(d.order.Uint16(b))
	_, err = d.in.Discard(2)
	return r, err
}

// Marked reports whether in begins with a byte order mark or is gzip. Other input may be text, but
// does not say so. Marked waits for a further byte only while it could belong to a mark.
func Marked(in *bufio.Reader) bool {
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff", "\x1f\x8b\x08"} {
		for n := 1; ; n++ {
			if start, _ := in.Peek(n); string(start) != mark[:n] {
				break
			}
			if n == len(mark) {
				return true
			}
		}
	}
	return false
}
