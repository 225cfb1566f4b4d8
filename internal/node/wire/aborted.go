package wire

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// AbortFilter does what a read_committed consumer does with the aborted transactions of a Fetch. It is for
// responses that have no such list.
type AbortFilter struct {
	ahead []AbortedTransaction // sorted by their first offsets
	open  map[int64]bool       // by producer
}

// NewAbortFilter returns a filter for the batches of one read. It sorts aborted.
func NewAbortFilter(aborted []AbortedTransaction) AbortFilter {
	slices.SortFunc(aborted, func(a, b AbortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return AbortFilter{ahead: aborted, open: map[int64]bool{}}
}

// Drops reports whether b, the next batch, is a marker or was aborted.
func (f *AbortFilter) Drops(b record.Batch) bool {
	for len(f.ahead) > 0 && f.ahead[0].FirstOffset <= b.LastOffset() {
		f.open[f.ahead[0].ProducerID] = true
		f.ahead = f.ahead[1:]
	}
	if b.IsControl() {
		delete(f.open, b.ProducerID())
		return true
	}
	return b.IsTransactional() && f.open[b.ProducerID()]
}
