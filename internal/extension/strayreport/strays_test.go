package strayreport

import (
	"bytes"
	"encoding/hex"
	"testing"
)

func TestStraysKeepTheirBytes(t *testing.T) {
	if got := hex.EncodeToString(Strays{2, 258}.Append(nil)); got != "00000000000000020000000000000102" {
		t.Errorf("got %s", got)
	}
}

func FuzzStrays(f *testing.F) {
	f.Add(Strays{2, 258}.Append(nil))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, ok := Parse(b); ok && (s.Count < 0 || s.SizeBytes < 0 || !bytes.HasPrefix(b, s.Append(nil))) {
			t.Errorf("%x was read as %+v", b, s)
		}
	})
}
