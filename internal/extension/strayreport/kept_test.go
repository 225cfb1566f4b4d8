package strayreport

import (
	"slices"
	"testing"
)

const goldenKept = `[{"topic":"orders","partition":2,"leader":3,"first_offset":10,"end_offset":1010}]`

func TestKeptKeepsItsBytes(t *testing.T) {
	want := []Kept{{Topic: "orders", Partition: 2, Leader: 3, From: 10, End: 1010}}
	if got := string(EncodeKept(want)); got != goldenKept {
		t.Errorf("got %s", got)
	}
	if got, ok := ParseKept([]byte(goldenKept)); !ok || !slices.Equal(got, want) {
		t.Errorf("read %+v, %t", got, ok)
	}
}

func FuzzKept(f *testing.F) {
	f.Add([]byte(goldenKept))
	f.Add([]byte(`[{"first_offset":2,"end_offset":1}]`))
	f.Fuzz(func(t *testing.T, b []byte) {
		all, _ := ParseKept(b)
		if len(all) > MaxKept || slices.ContainsFunc(all, func(k Kept) bool { return k.From < 0 || k.End < k.From }) {
			t.Errorf("%q was read as %+v", b, all)
		}
	})
}
