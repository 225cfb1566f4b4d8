package strayreport

import (
	"slices"
	"strings"
	"testing"
)

const goldenUnserved = `[{"topic":"orders","partition":2,"has_log":true,"cause":"why"}]`

func TestUnservedKeepsItsBytes(t *testing.T) {
	want := []Unserved{{Topic: "orders", Partition: 2, HasLog: true, Cause: "why"}}
	if got := string(EncodeUnserved(want)); got != goldenUnserved {
		t.Errorf("got %s", got)
	}
	if got, ok := ParseUnserved([]byte(goldenUnserved)); !ok || !slices.Equal(got, want) {
		t.Errorf("read %+v, %t", got, ok)
	}
}

func TestTheLongestListOfUnservedCanBeRead(t *testing.T) {
	longest := Unserved{Topic: strings.Repeat("t", 249), Partition: 1 << 30, Cause: strings.Repeat("<", 2*maxCauseBytes)}
	if got, ok := ParseUnserved(EncodeUnserved(slices.Repeat([]Unserved{longest}, 2*MaxUnserved))); !ok || len(got) != MaxUnserved {
		t.Errorf("read %d replicas, %t", len(got), ok)
	}
}

func FuzzUnserved(f *testing.F) {
	f.Add([]byte(goldenUnserved))
	f.Fuzz(func(t *testing.T, b []byte) {
		if all, _ := ParseUnserved(b); len(all) > MaxUnserved {
			t.Errorf("%q was read as %+v", b, all)
		}
	})
}
