package readerreport

import (
	"encoding/hex"
	"slices"
	"testing"
)

// TestReadersGolden pins the bytes of docs/formats/wire.md.
func TestReadersGolden(t *testing.T) {
	readers := []Reader{{ClientID: "rdkafka", Host: "10.0.0.3", Position: 1402, IdleMs: 250, ReadingMs: 240_000}, {Host: "::1"}}
	const want = "02" + "0772646b61666b61" + "0831302e302e302e33" + "fa0a" + "fa01" + "80d30e" + "00" + "033a3a31" + "00" + "00" + "00"
	b := Append(nil, readers)
	if got := hex.EncodeToString(b); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if got, err := Parse(b); err != nil || !slices.Equal(got, readers) {
		t.Errorf("%+v %v", got, err)
	}
	for i := range b {
		if _, err := Parse(b[:i]); err == nil {
			t.Errorf("the first %d bytes are accepted", i)
		}
	}
	readers[0].Began, readers[0].RepeatedMs = 1400, 7
	b = AppendBeginnings(b, readers)
	if got, err := Parse(b); err != nil || !slices.Equal(got, readers) || hex.EncodeToString(b) != want+"f80a07"+"0000" {
		t.Errorf("%x gives %+v, %v", b, got, err)
	}
}

func FuzzParseReaders(f *testing.F) {
	f.Add(Append(nil, []Reader{{ClientID: "a", Host: "b", Position: 1}}))
	f.Add([]byte{17})
	f.Fuzz(func(t *testing.T, b []byte) {
		readers, err := Parse(b)
		if err != nil {
			return
		}
		if again, err := Parse(AppendBeginnings(Append(nil, readers), readers)); err != nil || !slices.Equal(again, readers) {
			t.Errorf("%+v became %+v, %v", readers, again, err)
		}
	})
}
