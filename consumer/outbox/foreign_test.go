package outbox

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
)

func FuzzHeaders(f *testing.F) {
	for _, column := range []string{`null`, `[]`, `{"b":"1","a":""}`, `[{"Key":"a","Value":null}]`, `[{"Value":"?"}]`, `{"a":1}`, ``} {
		f.Add(column)
	}
	f.Fuzz(func(t *testing.T, column string) {
		headers, err := parseHeaders(column)
		if err != nil {
			return
		}
		written, _ := json.Marshal(headers)
		if again, err := parseHeaders(string(written)); err != nil || !cmp.Equal(headers, again) {
			t.Fatalf("%q became %q: %v", headers, again, err)
		}
	})
}

func TestARowsOwnIDHeaderDoesNotHideItFromTheSearch(t *testing.T) {
	r := &kgo.Record{Headers: []kgo.RecordHeader{{Key: consumer.HeaderEventID, Value: []byte("copied")}, {Key: consumer.HeaderEventID, Value: []byte("row")}}}
	if id := eventID(r); id != "row" {
		t.Errorf("id %q, want the one that the publisher has appended", id)
	}
}
