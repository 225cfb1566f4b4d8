package produce

import (
	"bufio"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// FuzzSplitAt reads one byte at a time, so that every CRLF is split between two reads.
func FuzzSplitAt(f *testing.F) {
	f.Add("a\r\n\r\r\n\nb\rc")
	f.Add("\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		for ends, plain := range map[string]string{"\n": text, "\r\n": strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)} {
			var got, want []string
			s := bufio.NewScanner(iotest.OneByteReader(strings.NewReader(text)))
			s.Buffer(nil, len(text)+1)
			for s.Split(splitAt(ends)); s.Scan(); {
				got = append(got, s.Text())
			}
			for line := range strings.Lines(plain) {
				want = append(want, strings.TrimSuffix(line, "\n"))
			}
			if !slices.Equal(got, want) {
				t.Errorf("%q split at %q is %q, want %q", text, ends, got, want)
			}
		}
	})
}
