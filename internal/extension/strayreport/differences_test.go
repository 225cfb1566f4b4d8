package strayreport

import (
	"slices"
	"testing"
)

const goldenDifferences = `[{"setting":"clock","value":"2027-01-08T00:00:00Z"},{"setting":"log.retention.ms","value":"1","majority":"-1"}]`

func TestTheBytesOfDifferences(t *testing.T) {
	want := []Difference{{Setting: Clock, Value: "2027-01-08T00:00:00Z"}, {Setting: "log.retention.ms", Value: "1", Majority: "-1"}}
	if got := string(EncodeDifferences(want)); got != goldenDifferences {
		t.Errorf("got %s", got)
	}
	if got, ok := ParseDifferences([]byte(goldenDifferences)); !ok || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v", got, ok)
	}
}

func FuzzParseDifferences(f *testing.F) {
	f.Add([]byte(goldenDifferences))
	f.Fuzz(func(t *testing.T, b []byte) {
		all, _ := ParseDifferences(b)
		if again, ok := ParseDifferences(EncodeDifferences(all)); ok && !slices.Equal(again, all) {
			t.Errorf("%q became %+v", b, again)
		}
	})
}
