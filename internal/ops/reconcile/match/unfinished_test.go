package match

import (
	"fmt"
	"testing"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
)

func TestAnEventInHandIsDoneOnceItsEffectComes(t *testing.T) {
	const events = 2 * MaxItems
	l := NewLedgers(Options{Topic: "orders", Effects: true})
	l.Search(map[int32]Span{0: {End: events}})
	for offset := range int64(events) {
		if err := l.Record(fmt.Append(nil, "e", offset), 0, offset, 1); err != nil {
			t.Fatal(err)
		}
	}
	l.Settle()
	for offset := range int64(events) {
		if !l.AwaitsEffects() {
			t.Fatalf("it waits for nothing after %d effects", offset)
		}
		if first := l.Report().Classes[0].First[0]; first.ID != fmt.Sprint("e", offset) {
			t.Fatalf("after %d effects it names %v", offset, first)
		}
		l.LateEffect(new(entry("newer than the search", ledger.Done, Spot{"orders", 0, events})))
		l.LateEffect(new(entry(fmt.Sprint("e", offset), ledger.Done, Spot{"orders", 0, offset})))
	}
	if r := l.Report(); l.AwaitsEffects() || len(r.Classes) > 0 || r.Done != events {
		t.Errorf("%+v", r)
	}
}
