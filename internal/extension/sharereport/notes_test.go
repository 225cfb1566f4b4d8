package sharereport

import (
	"reflect"
	"testing"
)

func FuzzParseNotes(f *testing.F) {
	notes := Notes{Serial: 1, GivenUp: 1, Losses: []Loss{{First: 3, Last: 3, Reason: LossRejected}}}
	f.Add(notes.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		n, err := ParseNotes(b)
		if err != nil {
			return
		}
		if back, err := ParseNotes(n.Append(nil)); err != nil || !reflect.DeepEqual(back, n) {
			t.Errorf("%+v comes back as %+v: %v", n, back, err)
		}
	})
}
