package cleaner

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestCleaningChangesNothingForReaders runs random histories with transactions, and
// cleans them again and again, with kills in between. A read_committed consumer must
// always find the newest value of every key and no aborted one, whether it begins now or
// has been reading for less than delete.retention.ms. A restart must find the same
// producers, the same leader epochs and the same last stable offset.
func TestCleaningChangesNothingForReaders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := newHistory(t)
		retentionMs := int64(rapid.IntRange(0, 50).Draw(t, "delete.retention.ms"))
		slow := h.newReader()
		t.Repeat(map[string]func(*rapid.T){
			"write":  func(t *rapid.T) { h.t = t; h.write() },
			"write2": func(t *rapid.T) { h.t = t; h.write() },
			"end":    func(t *rapid.T) { h.t = t; h.end() },
			"roll":   func(*rapid.T) { h.roll() },
			"wait":   func(t *rapid.T) { h.nowMs += int64(rapid.IntRange(1, 30).Draw(t, "ms")) },
			"read": func(t *rapid.T) {
				if h.nowMs-slow.sinceMs >= retentionMs {
					slow = h.newReader()
				}
				slow.fetch(h, rapid.IntRange(1, 5).Draw(t, "batches"))
			},
			"clean": func(t *rapid.T) {
				h.t = t
				before := h.committed()
				starts := h.epochStarts()
				h.clean(retentionMs)
				if now := h.epochStarts(); !maps.Equal(now, starts) {
					t.Fatalf("the leader epochs began at %v, and now at %v", starts, now)
				}
				after := h.committed()
				sameTable(t, before.table, after.table, "a new consumer")
				for _, offset := range after.seen {
					if _, ok := slices.BinarySearch(before.seen, offset); !ok {
						t.Fatalf("offset %d was not visible before", offset)
					}
				}
				if h.nowMs-slow.sinceMs < retentionMs {
					rest := slow.clone()
					rest.fetch(h, -1)
					sameTable(t, after.table, rest.table, "a consumer that was reading")
				}
			},
			"restart": func(t *rapid.T) { h.t = t; h.restart() },
		})
	})
}
