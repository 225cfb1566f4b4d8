package cluster

import (
	"slices"
	"testing"
)

// TestNotes checks that a setting without effect is reported wherever it was set. If only
// one value has no effect, only that value is reported.
func TestNotes(t *testing.T) {
	const all, partly = "Sizes. Not in force here: waits for quotas.", "Old data. Not in force here: compact: not yet carried out."
	for _, tc := range []struct {
		value, source, doc string
		want               []string
	}{
		{"1", "DYNAMIC_TOPIC_CONFIG", "Sizes.", nil},
		{"1", "DYNAMIC_TOPIC_CONFIG", all, []string{"k is set but not in force: waits for quotas"}},
		{"1", "DEFAULT_CONFIG", all, nil},
		{"1", "STATIC_BROKER_CONFIG", all, nil}, // the broker reports it when it starts
		{"compact", "DYNAMIC_TOPIC_CONFIG", partly, []string{"k is set but not in force: compact: not yet carried out"}},
		{"delete", "DYNAMIC_TOPIC_CONFIG", partly, nil},
		{"compact,delete", "DYNAMIC_DEFAULT_BROKER_CONFIG", partly, []string{"k is set but not in force: compact: not yet carried out"}},
		{"compact", "STATIC_BROKER_CONFIG", partly, []string{"k is set but not in force: compact: not yet carried out"}},
	} {
		if got := Notes([]Setting{{Name: "k", Value: &tc.value, Source: tc.source, Doc: tc.doc}}); !slices.Equal(got, tc.want) {
			t.Errorf("%+v: %q", tc, got)
		}
	}
}
