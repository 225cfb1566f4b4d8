package cleaner

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// history is a log in memory: its segments, the index of aborted transactions, and the
// producers with what they have open.
type history struct {
	t       *rapid.T
	segs    []part
	next    int64
	nowMs   int64
	cleaned int64
	aborted []index.AbortedTxn
	state   *producerstate.State
	writers map[int64]*writer
}

type part struct {
	base    int64
	batches []record.Batch
}

func (p *part) size() (n int64) {
	for _, b := range p.batches {
		n += int64(len(b))
	}
	return n
}

type writer struct {
	epoch int16
	seq   int32
	open  bool
}

func newHistory(t *rapid.T) *history {
	return &history{t: t, segs: []part{{}}, nowMs: 1_000_000, state: producerstate.NewState(), writers: map[int64]*writer{}}
}

// write appends a batch of a random producer: one without an id, an idempotent one (1, 2)
// or a transactional one (10 and up).
func (h *history) write() {
	t := h.t
	o := record.BuilderOptions{BaseOffset: h.next, LeaderEpoch: h.leaderEpoch(), Codec: record.Codec(rapid.IntRange(0, 2).Draw(t, "codec"))}
	id := rapid.SampledFrom([]int64{0, 0, 1, 2, 10, 11, 12}).Draw(t, "producer")
	w := h.writers[id]
	if w == nil {
		w = &writer{}
		h.writers[id] = w
	}
	if id > 0 {
		o.HasProducer, o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = true, id, w.epoch, w.seq, id >= 10
		w.open = w.open || id >= 10
	}
	// A follower gets batches that the leader has cleaned already.
	o.HasDeleteHorizon, o.DeleteHorizonMs = rapid.IntRange(0, 5).Draw(t, "was cleaned") == 0, h.nowMs-1
	b := record.NewBuilder(o)
	n := rapid.IntRange(1, 4).Draw(t, "records")
	for i := range n {
		value := fmt.Append(nil, h.next+int64(i))
		if rapid.IntRange(0, 3).Draw(t, "tombstone") == 0 {
			value = nil
		}
		b.Append(h.nowMs, fmt.Append(nil, "k", rapid.IntRange(0, 5).Draw(t, "key")), value)
	}
	w.seq += int32(n)
	h.append(b)
}

// end commits or aborts the open transaction of a random producer. With transaction
// version 2 its epoch grows (KIP-890).
func (h *history) end() {
	var open []int64
	for id, w := range h.writers {
		if w.open {
			open = append(open, id)
		}
	}
	if len(open) == 0 {
		return
	}
	slices.Sort(open)
	id := rapid.SampledFrom(open).Draw(h.t, "ends")
	w := h.writers[id]
	w.open = false
	if rapid.Bool().Draw(h.t, "raises the epoch") {
		w.epoch, w.seq = w.epoch+1, 0
	}
	b := record.NewBuilder(record.BuilderOptions{
		BaseOffset: h.next, LeaderEpoch: h.leaderEpoch(), HasProducer: true, ProducerID: id, ProducerEpoch: w.epoch, BaseSequence: -1, Transactional: true, Control: true,
	})
	key := []byte{0, 0, 0, byte(rapid.IntRange(0, 1).Draw(h.t, "commits"))}
	b.Append(h.nowMs, key, binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(h.next)))
	h.append(b)
}

func (h *history) append(builder *record.Builder) {
	b, err := builder.Build()
	if err != nil {
		h.t.Fatal(err)
	}
	last := &h.segs[len(h.segs)-1]
	last.batches = append(last.batches, b)
	h.next = b.NextOffset()
	h.aborted = append(h.aborted, replay(h.t, h.state, b, h.nowMs)...)
}

// replay applies a batch as the log does, and returns the entries for the index of
// aborted transactions.
func replay(t *rapid.T, st *producerstate.State, b record.Batch, nowMs int64) (aborted []index.AbortedTxn) {
	view, err := producerstate.BatchOf(b)
	if err != nil {
		t.Fatal(err)
	}
	_, done, err := st.Apply(view, record.OriginReplication, nowMs)
	if err != nil {
		t.Fatalf("batch at %d: %v", b.BaseOffset(), err)
	}
	for _, c := range done {
		if a, ok := st.Aborted(c); ok {
			aborted = append(aborted, index.AbortedTxn(a))
		}
		if err := st.CompleteTxn(c); err != nil {
			t.Fatal(err)
		}
	}
	return aborted
}

func (h *history) roll() {
	if last := h.segs[len(h.segs)-1]; last.base < h.next {
		h.segs = append(h.segs, part{base: h.next})
	}
}

// stable returns the last stable offset.
func (h *history) stable() int64 {
	if first, ok := h.state.FirstUndecidedOffset(); ok {
		return first
	}
	return h.next
}

func (h *history) all() []record.Batch {
	var out []record.Batch
	for _, s := range h.segs {
		out = append(out, s.batches...)
	}
	return out
}

// restart reads the producers from the log and checks that nothing is forgotten: neither
// a sequence number nor an epoch, and no transaction is open that was not before.
func (h *history) restart() {
	st := producerstate.NewState()
	var aborted []index.AbortedTxn
	for _, b := range h.all() {
		aborted = append(aborted, replay(h.t, st, b, h.nowMs)...)
	}
	before := h.stable()
	for _, e := range h.state.Entries() {
		got, _ := st.Entry(e.ProducerID)
		if got.Epoch != e.Epoch || got.LastSequence() != e.LastSequence() || got.CoordinatorEpoch != e.CoordinatorEpoch || got.InTransaction() != e.InTransaction() {
			h.t.Fatalf("producer %d was in epoch %d at sequence %d, coordinator %d, in a transaction %v; after a restart: %d, %d, %d, %v", e.ProducerID,
				e.Epoch, e.LastSequence(), e.CoordinatorEpoch, e.InTransaction(), got.Epoch, got.LastSequence(), got.CoordinatorEpoch, got.InTransaction())
		}
	}
	h.state = st
	if h.stable() != before {
		h.t.Fatalf("the last stable offset was %d, after a restart it is %d", before, h.stable())
	}
	if rapid.Bool().Draw(h.t, "lost its index") {
		h.aborted = aborted
	}
}

// clean runs a round on the log. It may be cut short after any group of segments, as by a
// kill.
func (h *history) clean(retentionMs int64) {
	s := State{Cleaned: h.cleaned, Decided: h.stable(), Policy: Policy{MaxLagMs: math.MaxInt64}}
	for _, p := range h.segs {
		s.Segments = append(s.Segments, Segment{BaseOffset: p.base, SizeBytes: p.size(), FirstMs: -1, NewestMs: -1})
	}
	plan := Make(s, h.nowMs)
	if !plan.Due {
		return
	}
	in := Input{From: plan.From, To: plan.To, Aborted: h.aborted, NowMs: h.nowMs, DeleteRetentionMs: retentionMs}
	for _, e := range h.state.Entries() {
		in.Live = append(in.Live, e.ProducerID)
	}
	r := NewRound(in)
	for _, p := range h.segs[:plan.Segments] {
		for _, b := range p.batches {
			r.Survey(b[:record.HeaderSize])
		}
	}
	r.UseMap(make([]byte, r.MapBytes(int64(rapid.IntRange(1, 10).Draw(h.t, "slots"))*slotBytes)), 0.9)
	dirty := slices.IndexFunc(h.segs, func(p part) bool { return p.base > plan.From }) - 1
	end, err := r.learn(h.segs[dirty:plan.Segments])
	if err != nil {
		h.t.Fatal(err)
	}
	segmentBytes := int64(rapid.IntRange(1, 5000).Draw(h.t, "segment.bytes"))
	for at := 0; at < plan.Segments && s.Segments[at].BaseOffset < end; {
		if rapid.IntRange(0, 9).Draw(h.t, "killed") == 0 {
			return
		}
		n := Group(s.Segments[at:plan.Segments], plan.To, segmentBytes)
		h.replace(r, at, n)
		s.Segments = append(s.Segments[:at+1], s.Segments[at+n:]...)
		plan.Segments -= n - 1
		at++
	}
	h.cleaned = end
}

func (r *Round) learn(parts []part) (int64, error) {
	for _, p := range parts {
		for _, b := range p.batches {
			if more, err := r.Learn(b); err != nil || !more {
				return r.Learned(), err
			}
		}
	}
	return r.Learned(), nil
}

// replace writes n segments from at on as one, with its own index.
func (h *history) replace(r *Round, at, n int) {
	old := h.segs[at : at+n]
	from, until := old[0].base, h.segs[at+n].base
	h.aborted = slices.DeleteFunc(h.aborted, func(a index.AbortedTxn) bool { return a.LastOffset >= from && a.LastOffset < until })
	var data []byte
	for _, p := range old {
		for _, b := range p.batches {
			var a *index.AbortedTxn
			var err error
			if data, a, err = r.Rewrite(data, b); err != nil {
				h.t.Fatal(err)
			}
			if a != nil {
				h.aborted = append(h.aborted, *a)
			}
		}
	}
	data = r.EndSegment(data)
	fresh := part{base: from}
	for b, err := range record.Batches(data) {
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			h.t.Fatal(err)
		}
		fresh.batches = append(fresh.batches, b)
	}
	if last := fresh.batches[len(fresh.batches)-1]; last.NextOffset() != until {
		h.t.Fatalf("the new segment ends at %d, the old ones at %d", last.NextOffset(), until)
	}
	h.segs = slices.Concat(h.segs[:at], []part{fresh}, h.segs[at+n:])
}

// reader is a read_committed consumer that keeps the newest value of each key.
type reader struct {
	next    int64
	sinceMs int64
	table   map[string]string
	seen    []int64
}

// fetch reads up to n batches, with the list of aborted transactions that a fetch
// response has (Java's CompletedFetch).
func (r *reader) fetch(h *history, n int) {
	upper := h.stable()
	aborted := map[int64]bool{}
	pending := slices.Clone(h.aborted)
	for _, b := range h.all() {
		if b.LastOffset() < r.next || b.LastOffset() >= upper || n == 0 {
			continue
		}
		n--
		pending = slices.DeleteFunc(pending, func(a index.AbortedTxn) bool {
			reached := a.FirstOffset <= b.LastOffset()
			if reached && a.LastOffset >= r.next {
				aborted[a.ProducerID] = true
			}
			return reached
		})
		if b.IsControl() {
			for rec := range b.Records(1 << 20) {
				if rec.Key[3] == 0 {
					delete(aborted, b.ProducerID())
				}
			}
		} else if !b.IsTransactional() || !aborted[b.ProducerID()] {
			r.take(h.t, b)
		}
		r.next = b.NextOffset()
	}
}

func (r *reader) take(t *rapid.T, b record.Batch) {
	for rec, err := range b.Records(1 << 20) {
		if err != nil {
			t.Fatal(err)
		}
		if rec.Offset < r.next {
			continue
		}
		r.seen = append(r.seen, rec.Offset)
		if rec.Value == nil {
			delete(r.table, string(rec.Key))
		} else {
			r.table[string(rec.Key)] = string(rec.Value)
		}
	}
}

func (r *reader) clone() *reader {
	c := *r
	c.table, c.seen = maps.Clone(r.table), nil
	return &c
}

func (h *history) newReader() *reader { return &reader{table: map[string]string{}, sinceMs: h.nowMs} }

// committed returns what a consumer sees that reads everything now.
func (h *history) committed() *reader {
	r := h.newReader()
	r.fetch(h, -1)
	return r
}

func sameTable(t *rapid.T, want, got map[string]string, who string) {
	if !maps.Equal(want, got) {
		t.Fatalf("%s has %v, want %v", who, got, want)
	}
}

// leaderEpoch is that of the next batch. The leader changes every few records.
func (h *history) leaderEpoch() int32 { return 1 + int32(h.next/13) }

// epochStarts returns where each leader epoch begins for a follower that copies the log now.
func (h *history) epochStarts() map[int32]int64 {
	starts := map[int32]int64{}
	for _, seg := range slices.Backward(h.segs) {
		for _, b := range slices.Backward(seg.batches) {
			starts[b.PartitionLeaderEpoch()] = b.BaseOffset()
		}
	}
	return starts
}
