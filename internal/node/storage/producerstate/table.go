package producerstate

import (
	"slices"
	"sort"
)

const (
	// maxBlockBytes is the size above which a block is split. A search reads about a dozen ids in it.
	maxBlockBytes = 512
	// blockSlackBytes lets entries grow a little without a new allocation.
	blockSlackBytes = 16
	// blockHeaderBytes is the size of the struct block.
	blockHeaderBytes = 40
)

// table holds entries in the order of their producer ids. The zero value is empty.
//
// Most producers that a partition remembers have ended long ago, but nothing tells which. So all are kept, and all are
// packed (packed.go), to about a sixth of the size of an Entry.
type table struct {
	blocks []block
	count  int
	// transactional is set once it has had a producer that uses transactions.
	transactional bool
}

// block has the packed entries from firstID up to that of the next block. The first block also has all lower ones.
type block struct {
	firstID int64
	entries packed
	// shared is set if a copy of the table may read the same bytes.
	shared bool
}

// blockOf returns the index of the block to which an id belongs. The table must have a block.
func (t *table) blockOf(id int64) int {
	return sort.Search(len(t.blocks)-1, func(i int) bool { return t.blocks[i+1].firstID > id })
}

// find returns where the entry of a producer is. If there is none, the range is empty, and is where it belongs.
func (b *block) find(id int64) (from, to int) {
	for from < len(b.entries) {
		rest := b.entries[from:]
		found := rest.firstID()
		if found == id {
			return from, from + rest.firstSize()
		}
		if found > id {
			break
		}
		from += rest.firstSize()
	}
	return from, from
}

func (t *table) get(id int64) (Entry, bool) {
	if t.count == 0 {
		return Entry{}, false
	}
	b := &t.blocks[t.blockOf(id)]
	from, to := b.find(id)
	if from == to {
		return Entry{}, false
	}
	return b.entries[from:].first(), true
}

func (t *table) set(e *Entry) {
	if t.count == 0 {
		t.blocks = make([]block, 1)
	}
	t.transactional = t.transactional || e.CoordinatorEpoch >= 0 || e.InTransaction()
	i := t.blockOf(e.ProducerID)
	b := &t.blocks[i]
	from, to := b.find(e.ProducerID)
	if from == to {
		t.count++
	}
	var buffer [maxPackedBytes]byte
	b.replace(from, to, pack(&buffer, e))
	if len(b.entries) > maxBlockBytes {
		t.split(i)
	}
}

// replace allocates by itself, because append would double the block's size.
func (b *block) replace(from, to int, entry packed) {
	old := b.entries
	size := len(old) - (to - from) + len(entry)
	if b.shared || size > cap(old) {
		b.entries = make(packed, size, size+blockSlackBytes)
		b.shared = false
		copy(b.entries, old[:from])
	}
	b.entries = b.entries[:size]
	copy(b.entries[from+len(entry):], old[to:])
	copy(b.entries[from:], entry)
}

// split halves a block. No entry is as large as half a full block, so neither half is empty.
func (t *table) split(i int) {
	all := t.blocks[i].entries
	middle := 0
	for middle < len(all)/2 {
		middle += all[middle:].firstSize()
	}
	upper := slices.Clone(all[middle:])
	t.blocks[i].entries = slices.Clone(all[:middle])
	t.blocks = slices.Insert(t.blocks, i+1, block{firstID: upper.firstID(), entries: upper})
}

// all yields the entries in order.
func (t *table) all(yield func(Entry) bool) {
	for _, b := range t.blocks {
		for rest := b.entries; len(rest) > 0; rest = rest[rest.firstSize():] {
			if !yield(rest.first()) {
				return
			}
		}
	}
}

// deleteFunc removes the entries that are gone, and returns their number. It joins blocks that have become small.
func (t *table) deleteFunc(isGone func(Entry) bool) int {
	before := t.count
	blocks := t.blocks[:0]
	var kept packed
	for _, b := range t.blocks {
		kept = kept[:0]
		for rest := b.entries; len(rest) > 0; rest = rest[rest.firstSize():] {
			if isGone(rest.first()) {
				t.count--
			} else {
				kept = append(kept, rest[:rest.firstSize()]...)
			}
		}
		last := len(blocks) - 1
		switch {
		case len(kept) == 0:
		case len(kept) == len(b.entries):
			blocks = append(blocks, b)
		case last >= 0 && len(blocks[last].entries)+len(kept) <= maxBlockBytes:
			end := len(blocks[last].entries)
			blocks[last].replace(end, end, kept)
		default:
			blocks = append(blocks, block{firstID: b.firstID, entries: slices.Clone(kept)})
		}
	}
	if t.count < before {
		t.blocks = append([]block(nil), blocks...) // frees the longer array
	}
	return before - t.count
}

// clone returns an independent table. The two share the bytes of each block until one of them changes it.
func (t *table) clone() table {
	for i := range t.blocks {
		t.blocks[i].shared = true
	}
	return table{blocks: slices.Clone(t.blocks), count: t.count}
}

// sizeBytes adds a quarter for the gaps that growing blocks leave in the heap.
func (t *table) sizeBytes() int64 {
	size := cap(t.blocks) * blockHeaderBytes
	for _, b := range t.blocks {
		size += cap(b.entries)
	}
	return int64(size + size/4)
}
