package strayreport

import (
	"slices"
	"testing"
)

const goldenEphemeral = `[{"path":"/data","place":"an anonymous volume"}]`

func TestTheBytesOfEphemeralDirectories(t *testing.T) {
	want := []Ephemeral{{Path: "/data", Place: "an anonymous volume"}}
	if got := string(EncodeEphemeral(want)); got != goldenEphemeral {
		t.Errorf("got %s", got)
	}
	if got, ok := ParseEphemeral([]byte(goldenEphemeral)); !ok || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, ok)
	}
}

func FuzzParseEphemeral(f *testing.F) {
	f.Add([]byte(goldenEphemeral))
	f.Fuzz(func(t *testing.T, b []byte) {
		dirs, _ := ParseEphemeral(b)
		encoded := EncodeEphemeral(dirs)
		if again, ok := ParseEphemeral(encoded); len(encoded) <= maxEphemeralBytes && (!ok || !slices.Equal(again, dirs)) {
			t.Errorf("%v became %v, %v", dirs, again, ok)
		}
	})
}
