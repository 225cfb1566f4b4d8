package mirror

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// The checksum does not cover the base offset, and one that is too high looks like the work of compaction.
func TestADamagedBaseOffsetDoesNotMakeTheCopyPassOverRecords(t *testing.T) {
	at := func(offset int64) []byte {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
		b.Append(0, nil, nil)
		built, _ := b.Build()
		return built
	}
	c := New()
	l := Local{State: mirroring.Following}
	nowMs := int64(0)
	// fetch answers the next question with batches at some offsets.
	fetch := func(offsets ...int64) Question {
		nowMs += maxPauseMs
		l.Start = l.End // so that there is nothing to compare
		l.HighWatermark = l.End
		q, _ := c.Next(nowMs, l)
		a := Answer{HighWatermark: 5000, First: true}
		for _, offset := range offsets {
			a.Records = slices.Concat(a.Records, at(offset))
		}
		if step := c.Fetched(nowMs, q, a, l, Tail{}); step.Action == Append {
			for b := range record.Batches(step.Batches) {
				l.End = b.NextOffset()
			}
			c.Applied(nowMs, step, l.End, nil)
		}
		return q
	}
	want := func(when string, end int64, hold mirroring.Hold) {
		t.Helper()
		if got, reason := c.Hold(); l.End != end || got != hold {
			t.Fatalf("%s: the copy ends at %d with the hold %q (%s), want %d and %q", when, l.End, got, reason, end, hold)
		}
	}
	fetch(0, 1025, 2)
	want("behind a sound batch", 1, "")
	fetch(1025, 2, 3)
	want("as the first batch", 1, mirroring.Unreadable)
	fetch()
	if q := fetch(1025, 2, 3); q.Probes {
		t.Error("the leader asks for so little that it may get the damaged batch alone")
	}
	want("again", 1, mirroring.Unreadable)
	fetch(1, 2, 700, 900)
	want("from a sound replica that is compacted", 901, "")
}
