package sharereport

import (
	"bytes"
	"flag"
	"os"
	"reflect"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the golden file")

var goldenNotes = Notes{
	Serial: 3, LeaderEpoch: 12, GivenUp: 2, CompleteFrom: 100, Epochs: []Epoch{{9, 100}, {11, 157}, {12, 170}},
	Losses: []Loss{{First: 120, Last: 121, AtMs: 1_700_000_000_000, Reason: LossExhausted, Deliveries: 5, Lettered: true}},
}

func TestGoldenNotes(t *testing.T) {
	const path = "testdata/notes"
	if *update {
		if err := os.WriteFile(path, goldenNotes.Append(nil), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(path)
	if err != nil || !bytes.Equal(golden, goldenNotes.Append(nil)) {
		t.Errorf("wrote %x, want %x: %v", goldenNotes.Append(nil), golden, err)
	}
	if got, err := ParseNotes(golden); err != nil || !reflect.DeepEqual(got, &goldenNotes) {
		t.Errorf("read %+v: %v", got, err)
	}
	earlier := goldenNotes
	if earlier.Epochs = nil; !bytes.HasPrefix(golden, earlier.Append(nil)) {
		t.Error("a release that does not know the epochs cannot read the rest")
	}
}

func FuzzParseNotes(f *testing.F) {
	notes := Notes{Serial: 1, GivenUp: 1, Losses: []Loss{{First: 3, Last: 3, Reason: LossRejected}}}
	f.Add(notes.Append(nil))
	f.Add(goldenNotes.Append(nil))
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
