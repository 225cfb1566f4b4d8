package cleaner

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// transactions follows the transactions of a log while its batches are read in order
// (CleanedTransactionMetadata.java). It tells which batches belong to aborted ones, and
// which markers are still needed.
type transactions struct {
	aborted []index.AbortedTxn          // not reached yet, by first offset
	open    map[int64]*index.AbortedTxn // aborted, by producer id
	seen    map[int64]bool              // producers with a batch in their current transaction
}

// follow returns the state before the first batch. aborted lists the aborted transactions
// of the whole range that will be read.
func follow(aborted []index.AbortedTxn) *transactions {
	aborted = slices.Clone(aborted)
	slices.SortFunc(aborted, func(a, b index.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return &transactions{aborted: aborted, open: map[int64]*index.AbortedTxn{}, seen: map[int64]bool{}}
}

func (t *transactions) reach(b record.Batch) {
	for len(t.aborted) > 0 && t.aborted[0].FirstOffset <= b.LastOffset() {
		t.open[t.aborted[0].ProducerID] = &t.aborted[0]
		t.aborted = t.aborted[1:]
	}
}

// data notes a batch of records, and reports whether it was aborted.
func (t *transactions) data(b record.Batch) (aborted bool) {
	t.reach(b)
	if !b.IsTransactional() {
		return false
	}
	t.seen[b.ProducerID()] = true
	a := t.open[b.ProducerID()]
	return a != nil && b.BaseOffset() < a.LastOffset
}

// marker notes the end of a transaction. needed reports whether the log still has a batch
// of the transaction, perhaps an empty one. Without the marker, that batch would begin a
// transaction that never ends. For an aborted one, marker also returns the entry that the
// transaction index needs.
func (t *transactions) marker(b record.Batch) (needed bool, aborted *index.AbortedTxn) {
	t.reach(b)
	id := b.ProducerID()
	needed, aborted = t.seen[id], t.open[id]
	delete(t.seen, id)
	delete(t.open, id)
	if !needed || aborted != nil && aborted.LastOffset != b.BaseOffset() {
		aborted = nil // the index has an entry only where there is something to hide
	}
	return needed, aborted
}
