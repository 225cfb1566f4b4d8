package strayreport

import "testing"

const goldenPackFault = `{"resumed":true,"cause":"a pack is missing"}`

func TestTheBytesOfAPackFault(t *testing.T) {
	want := PackFault{Resumed: true, Cause: "a pack is missing"}
	if got, ok := ParsePackFault([]byte(goldenPackFault)); !ok || got != want || string(want.Encode()) != goldenPackFault {
		t.Errorf("it is read as %+v, and written as %s", got, want.Encode())
	}
}

func FuzzParsePackFault(f *testing.F) {
	f.Add([]byte(goldenPackFault))
	f.Fuzz(func(t *testing.T, b []byte) {
		fault, _ := ParsePackFault(b)
		if again, ok := ParsePackFault(fault.Encode()); !ok || again.Resumed != fault.Resumed {
			t.Errorf("%+v is read again as %+v", fault, again)
		}
	})
}
