package strayreport

import "testing"

const goldenBucketFault = `{"wrong":true,"cause":"it lacks the marker"}`

func TestTheBytesOfABucketFault(t *testing.T) {
	want := BucketFault{Wrong: true, Cause: "it lacks the marker"}
	if got := string(want.Encode()); got != goldenBucketFault {
		t.Errorf("got %s", got)
	}
	if got, ok := ParseBucketFault([]byte(goldenBucketFault)); !ok || got != want {
		t.Errorf("got %+v, %v", got, ok)
	}
}

func FuzzParseBucketFault(f *testing.F) {
	f.Add([]byte(goldenBucketFault))
	f.Fuzz(func(t *testing.T, b []byte) {
		fault, _ := ParseBucketFault(b)
		if again, ok := ParseBucketFault(fault.Encode()); !ok || again.Wrong != fault.Wrong {
			t.Errorf("%q became %+v", b, again)
		}
	})
}
