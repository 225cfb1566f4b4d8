package producerstate_test

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestT10_ProducersThatWriteOnce is fault scenario T10: many producers append one batch each.
// The state keeps those that wrote last, one that stays active, and open transactions.
func TestT10_ProducersThatWriteOnce(t *testing.T) {
	const limit, producers = 100_000, 230_000
	s := producerstate.NewState()
	offset := int64(0)
	write := func(pid int64, sequence int32, transactional bool) producerstate.Verdict {
		b := producerstate.Batch{ProducerID: pid, BaseSequence: sequence, LastSequence: sequence, BaseOffset: offset, LastOffset: offset, Transactional: transactional}
		v, _, err := s.Apply(b, record.OriginClient, offset)
		if err != nil {
			t.Fatalf("producer %d: %v", pid, err)
		}
		offset++
		return v
	}
	const open, busy, first = 1, 2, 10
	write(open, 0, true)
	most := 0
	for i := range producers {
		write(first+int64(i), 0, false)
		if i%10_000 == 0 {
			write(busy, int32(i/10_000), false)
		}
		most = max(most, s.Len())
	}
	if most > limit {
		t.Errorf("%d producers were remembered", most)
	}
	for _, pid := range []int64{open, busy, first + producers - 1, first + producers - limit/2} {
		if _, ok := s.Entry(pid); !ok {
			t.Errorf("producer %d is forgotten", pid)
		}
	}
	if !write(first+producers-1, 0, false).Duplicate {
		t.Error("the retry of a producer that has just written is appended again")
	}
	write(first, 1, false) // one that was forgotten goes on
}

// A follower appends many batches at once. With a last stable offset that is too high, a reader
// would stop looking at this entry and miss the abort of the transaction at offset 2.
func TestAbortedEntryIgnoresLaterBatchesOfTheSameAppend(t *testing.T) {
	s := producerstate.NewState()
	u := s.Prepare(record.OriginReplication, 0)
	for offset, b := range []producerstate.Batch{{ProducerID: 1}, {ProducerID: 1, Control: true, Marker: &producerstate.Marker{}}, {ProducerID: 1}, {ProducerID: 2}} {
		b.Transactional, b.BaseOffset, b.LastOffset = true, int64(offset), int64(offset)
		if _, err := u.Add(b); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := s.Aborted(s.Commit(u)[0]); got.LastStableOffset != 2 {
		t.Errorf("%+v, want last stable offset 2", got)
	}
}
