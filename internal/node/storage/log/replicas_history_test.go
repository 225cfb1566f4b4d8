package log

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// entry is what was written at one offset.
type entry struct {
	key, value     string // a record without a value is a tombstone
	producer       int64  // of a transaction, or 0
	marker, commit bool
}

// fullLog is the leader's log as it would be without compaction and retention.
type fullLog struct {
	entries   []entry
	ofEpoch   [][]entry // the entries before each epoch began
	producers int64     // each transaction has its own
	// committed is the highest high watermark, and deleted the highest log start of any replica.
	committed, deleted int64
	askedFor           int64 // the highest offset of a DeleteRecords
}

func (h *fullLog) add(offset int64, e entry) {
	if offset != int64(len(h.entries)) {
		panic(fmt.Sprintf("offset %d follows %d", offset, len(h.entries)-1))
	}
	h.entries = append(h.entries, e)
}

// newEpoch goes on with the log of a new leader. That is a part of the log of lastEpoch, the
// newest epoch in it.
func (h *fullLog) newEpoch(lastEpoch int32, end int64) {
	h.ofEpoch = append(h.ofEpoch, h.entries)
	if lastEpoch >= 0 {
		h.entries = h.ofEpoch[lastEpoch+1]
	}
	h.entries = slices.Clone(h.entries[:end])
}

// markers returns the offset of the marker of each transaction that has ended.
func (h *fullLog) markers() map[int64]int64 {
	at := map[int64]int64{}
	for offset, e := range h.entries {
		if e.marker {
			at[e.producer] = int64(offset)
		}
	}
	return at
}

// replacedByDecided reports whether a later record with the key of offset is replicated, and its transaction had a
// commit marker in an earlier epoch. A restarted replica may have compacted by that marker before it was truncated.
// That is safe, because the coordinator sends it again.
func (h *fullLog) replacedByDecided(offset int64) bool {
	return slices.ContainsFunc(h.entries[offset+1:h.committed], func(later entry) bool {
		marker := entry{producer: later.producer, marker: true, commit: true}
		return later.key == h.entries[offset].key &&
			slices.ContainsFunc(h.ofEpoch, func(old []entry) bool { return slices.Contains(old, marker) })
	})
}

// open returns the producers whose transactions have no marker.
func (h *fullLog) open() []int64 {
	ended, open := h.markers(), map[int64]bool{}
	for _, e := range h.entries {
		if _, ok := ended[e.producer]; !ok && e.producer != 0 {
			open[e.producer] = true
		}
	}
	return slices.Sorted(maps.Keys(open))
}

// draw returns a batch, and a function that adds it to the history once it has its offsets.
func (h *fullLog) draw(rng *rand.Rand, nowMs int64) ([]byte, func(first int64)) {
	o, open := record.BuilderOptions{LeaderEpoch: -1}, h.open()
	if n := rng.IntN(6); n < len(open) && h.deleted == 0 { // a replica may not know a producer below its log start
		o.ProducerID = open[n]
	} else if n < 3 && len(open) < 3 {
		h.producers++
		o.ProducerID = h.producers
	}
	for _, e := range h.entries {
		if o.ProducerID != 0 && e.producer == o.ProducerID {
			o.BaseSequence++
		}
	}
	o.HasProducer, o.Transactional = o.ProducerID != 0, o.ProducerID != 0
	b := record.NewBuilder(o)
	entries := make([]entry, 1+rng.IntN(3))
	for i := range entries {
		entries[i] = entry{key: fmt.Sprint("k", rng.IntN(8)), producer: o.ProducerID}
		var value []byte
		if rng.IntN(4) > 0 {
			value = fmt.Append(nil, "v", rng.Uint32())
		}
		entries[i].value = string(value)
		b.Append(nowMs, []byte(entries[i].key), value)
	}
	batch, err := b.Build()
	if err != nil {
		panic(err)
	}
	return batch, func(first int64) {
		for i, e := range entries {
			h.add(first+int64(i), e)
		}
	}
}

// read returns some whole batches of r, as for a fetch.
func (s *replicaSet) read(r *testReplica, in ReadInput) (data []byte, result ReadResult) {
	data, result, err := s.tryRead(r, in)
	if err != nil {
		s.fail(r, "read from %d: %v", in.StartOffset, err)
	}
	return data, result
}

func (s *replicaSet) tryRead(r *testReplica, in ReadInput) (data []byte, result ReadResult, err error) {
	in.MaxBytes, in.MinOneBatch = 1+s.rng.IntN(900), true
	r.disk.calm(func() {
		if result, err = r.l.Read(in); err == nil && result.SizeBytes > 0 {
			defer result.Release()
			data = make([]byte, result.SizeBytes)
			_, err = result.Records.File.ReadAt(data, result.Records.Pos)
		}
	})
	return data, result, err
}

// leaderLacksRecords reports whether compaction has taken a record of the leader at or above offset.
func (s *replicaSet) leaderLacksRecords(offset int64) bool {
	for end := s.leader.l.LogEndOffset(); offset < end; {
		data, _ := s.read(s.leader, ReadInput{StartOffset: offset, UpperBound: end})
		b, err := record.Parse(data)
		if err != nil || b.BaseOffset() > offset || b.Count() <= b.LastOffsetDelta() {
			return true
		}
		offset = b.NextOffset()
	}
	return false
}

// consume returns the records of r in [from, upper) that a read_committed consumer gets, by offset. It returns nil if
// r tells the consumer to retry, because it cannot verify a transaction index until it has finished a truncation.
func (s *replicaSet) consume(r *testReplica, from, upper int64) map[int64]entry {
	got := map[int64]entry{}
	for from < upper {
		data, result, err := s.tryRead(r, ReadInput{StartOffset: from, UpperBound: upper, IncludeAborted: true})
		if r.l.cutting != nil && kerrors.CodeOf(err) == kerrors.KafkaStorageError {
			return nil
		} else if err != nil {
			s.fail(r, "read from %d: %v", from, err)
		}
		if len(data) == 0 {
			break
		}
		aborted := map[int64]bool{}
		for _, a := range result.Aborted {
			aborted[a.ProducerID] = true
		}
		for b, err := range record.Batches(data) {
			if err != nil {
				break // cut short
			}
			for rec, err := range b.Records(1 << 20) {
				if err != nil {
					s.fail(r, "batch at %d: %v", b.BaseOffset(), err)
				}
				if !b.IsControl() && !aborted[b.ProducerID()] && rec.Offset >= from {
					got[rec.Offset] = entry{key: string(rec.Key), value: string(rec.Value), producer: max(0, b.ProducerID())}
				}
			}
			from = b.NextOffset()
		}
	}
	return got
}

// check compares what r serves with the history.
func (s *replicaSet) check(r *testReplica) {
	h, start, stable := &s.history, r.l.LogStartOffset(), r.l.LastStableOffset()
	if start > h.deleted {
		s.fail(r, "the log starts at %d, and only %d was deleted", start, h.deleted)
	}
	if r != s.leader && !r.compared || stable <= start {
		return
	}
	got, markers := s.consume(r, start, stable), h.markers()
	if got == nil {
		return
	}
	// A newer record replaces an older one once it is committed, also if r does not have it yet.
	newest, served := map[string]int64{}, map[string]int64{}
	visible := func(e entry) bool {
		at, ended := markers[e.producer]
		return !e.marker && (e.producer == 0 || ended && h.entries[at].commit)
	}
	for offset, e := range h.entries[:h.committed] {
		if visible(e) {
			newest[e.key] = int64(offset)
		}
	}
	for offset := start; offset < stable; offset++ {
		want := h.entries[offset]
		have, ok := got[offset]
		replaced := s.cfg.CleanupCompact && (newest[want.key] > offset || want.value == "")
		// A crash may undo DeleteRecords, but not what the cleaner has done to those records since.
		replaced = replaced || s.cfg.CleanupCompact && offset < h.askedFor
		switch {
		case ok && (have != want || !visible(want)):
			s.fail(r, "it serves %+v at %d; written was %+v, visible: %v", have, offset, want, visible(want))
		case !ok && visible(want) && !replaced && (!s.cfg.CleanupCompact || !h.replacedByDecided(offset)):
			s.fail(r, "%+v at %d is missing from %d to %d", want, offset, start, stable)
		case ok:
			served[want.key] = offset
		}
	}
	for _, key := range slices.Sorted(maps.Keys(served)) {
		if newest[key] < stable && served[key] != newest[key] && got[served[key]].value != "" {
			s.fail(r, "key %s is back with its value of offset %d, although %d has replaced it", key, served[key], newest[key])
		}
	}
	if hw := r.l.HighWatermark(); stable < hw && !r.l.producers.partial && !s.mayBeOpen(stable, hw, start) {
		s.fail(r, "the last stable offset stays at %d, below %d", stable, hw)
	}
}

// mayBeOpen reports whether a transaction that begins at offset, or below the log start, is open at hw.
func (s *replicaSet) mayBeOpen(offset, hw, start int64) bool {
	markers := s.history.markers()
	return slices.ContainsFunc(s.history.entries[:offset+1], func(e entry) bool {
		at, ended := markers[e.producer]
		return e.producer != 0 && (!ended || at >= hw) && (e == s.history.entries[offset] || offset == start)
	})
}
