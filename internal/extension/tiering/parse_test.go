package tiering

import (
	"strings"
	"testing"
)

const exampleID = "AAAAAAAAAAAAAAAAAAAAAg"

var exampleReport = Report{
	ID: exampleID, Start: 1, LocalStart: 2, TieredEnd: 3, RemoteBytes: 4, WaitingBytes: 5, OverdueMs: 6, AwaitsBucket: true,
	Cause: StoreFails, ReadCause: Damaged, Detail: "why", NotAfterMs: 7,
}

func TestTheKeysOfAReportStay(t *testing.T) {
	const golden = `{"id":"` + exampleID + `","start":1,"local_start":2,"tiered_end":3,"remote_bytes":4,"waiting_bytes":5,` +
		`"overdue_ms":6,"awaits_bucket":true,"cause":"store fails","read_cause":"damaged","detail":"why","not_after_ms":7}`
	if got := string(exampleReport.Encode()); got != golden {
		t.Errorf("wrote %s", got)
	}
	got, err := ParseReport([]byte(`{"later":[1],"cause":"a later one"}`))
	if want := (Report{Cause: "a later one", NotAfterMs: Unknown}); err != nil || got != want {
		t.Errorf("the report of a later release is read as %+v: %v", got, err)
	}
}

func TestTheLongestDetailFitsIntoAReport(t *testing.T) {
	r := exampleReport
	r.Detail = strings.Repeat("\x01", MaxDetailBytes)
	if got, err := ParseReport(r.Encode()); err != nil || got != r {
		t.Errorf("%+v: %v", got, err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(exampleReport.Encode())
	f.Add(AskAbout(42))
	f.Add([]byte(exampleID))
	f.Add([]byte(Restore{ID: exampleID, Epoch: 3}.String()))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := ParseReport(data); err == nil && len(r.Encode()) <= maxReportBytes {
			if again, err := ParseReport(r.Encode()); err != nil || again != r {
				t.Errorf("%+v is read again as %+v: %v", r, again, err)
			}
		}
		if offset := AskedAbout(data); offset != Unknown && (offset < 0 || string(AskAbout(offset)) != string(data)) {
			t.Errorf("%x asks about %d", data, offset)
		}
		if id := string(data); CheckID(id) == nil && (len(id) != len(exampleID) || strings.ContainsAny(id, "/\\.\x00\n")) {
			t.Errorf("%q is taken for an id", id)
		}
		if r, err := ParseRestore(string(data)); err == nil {
			if again, err := ParseRestore(r.String()); err != nil || again != r || r.Epoch < 0 || CheckID(r.ID) != nil {
				t.Errorf("%q is taken for %+v", data, r)
			}
		}
	})
}
