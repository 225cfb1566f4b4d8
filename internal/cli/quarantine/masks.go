package quarantine

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/messages/mask"
	"github.com/tidemark-io/tidemark/internal/ops/quarantine"
)

// masked returns a record and its entry as they may be printed. These commands apply no schema, so a
// rule for a field hides all of a key or value that has one.
func masked(all mask.Rules, r *kgo.Record, e quarantine.Entry) (*kgo.Record, quarantine.Entry) {
	rules, shown := all.Of(r), *r
	var key, value, headers bool
	if shown.Key, key = rules.Key(r.Key); key {
		e.Key = new(string(shown.Key))
	}
	shown.Value, value = rules.Value(r.Value)
	shown.Headers, headers = rules.Headers(r.Headers, key || value)
	if e.Origin != nil && (key || value || headers) { // the reason may quote the record
		origin := *e.Origin
		origin.Reason, e.Origin = mask.Hidden, &origin
	}
	return &shown, e
}

// maskedSteps returns the steps for some records as they may be printed.
func maskedSteps(rules mask.Rules, records []*kgo.Record, steps []quarantine.Step) []quarantine.Step {
	shown := make([]quarantine.Step, len(steps))
	for i, s := range steps {
		_, s.Entry = masked(rules, records[i], s.Entry)
		shown[i] = s
	}
	return shown
}
