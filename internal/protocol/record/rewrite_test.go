package record

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func recordsOf(t rapid.TB, b Batch) []Record {
	t.Helper()
	if err := b.Verify(); err != nil {
		t.Fatalf("batch does not verify: %v", err)
	}
	var out []Record
	for r, err := range b.Records(DefaultDecompressLimitBytes) {
		if err != nil {
			t.Fatal(err)
		}
		r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
		out = append(out, r)
	}
	return out
}

// header is what compaction may never change in a batch.
type header struct {
	Base, Last, Producer int64
	Epoch                int16
	First, Final, Leader int32
	Control, Txn         bool
	Type                 TimestampType
}

func headerOf(b Batch) header {
	return header{b.BaseOffset(), b.LastOffset(), b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(), b.LastSequence(),
		b.PartitionLeaderEpoch(), b.IsControl(), b.IsTransactional(), b.TimestampType()}
}

func drawBatch(t *rapid.T) Batch {
	o := BuilderOptions{
		Codec: Codec(rapid.IntRange(0, 4).Draw(t, "codec")), BaseOffset: rapid.Int64Range(0, 1<<40).Draw(t, "base"), LeaderEpoch: 7,
		HasProducer: rapid.Bool().Draw(t, "producer"), ProducerID: 9, ProducerEpoch: 3, BaseSequence: 2147483640,
		TimestampType: TimestampType(rapid.IntRange(0, 1).Draw(t, "type")), AppendTimeMs: 5000,
	}
	o.Transactional = o.HasProducer && rapid.Bool().Draw(t, "txn")
	b := NewBuilder(o)
	for i := range rapid.IntRange(1, 20).Draw(t, "records") {
		key, value := []byte(fmt.Sprint("k", i%5)), bytes.Repeat([]byte{byte(i)}, rapid.IntRange(0, 200).Draw(t, "size"))
		if rapid.IntRange(0, 4).Draw(t, "null") == 0 {
			value = nil
		}
		var h []Header
		if i%3 == 0 {
			h = []Header{{Key: "h", Value: []byte("v")}}
		}
		b.Append(rapid.Int64Range(-1, 1<<41).Draw(t, "time"), key, value, h...)
	}
	out, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestRewriteKeepsTheRestOfTheBatch removes random records from random batches, twice.
// The others must stay as they are, with their offsets and times, and so must the offset
// range and the sequence numbers of the batch.
func TestRewriteKeepsTheRestOfTheBatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b, w := drawBatch(t), &Rewriter{}
		for round := range 2 {
			drop := map[int64]bool{}
			var want []Record
			for _, r := range recordsOf(t, b) {
				if drop[r.Offset] = rapid.IntRange(0, 2).Draw(t, "drop") == 0; !drop[r.Offset] {
					want = append(want, r)
				}
			}
			tombstone := slices.ContainsFunc(want, func(r Record) bool { return r.Value == nil })
			horizon := rapid.SampledFrom([]int64{NoTimestamp, 1_000_000 + int64(round)}).Draw(t, "horizon")
			out, err := w.Rewrite([]byte("before"), b, horizon, func(k Kept) bool { return !drop[k.Offset] })
			if err != nil {
				t.Fatal(err)
			}
			out, _ = bytes.CutPrefix(out, []byte("before"))
			if len(want) == 0 {
				if len(out) > 0 {
					t.Fatalf("%d bytes without a record", len(out))
				}
				return
			}
			n := Batch(out)
			if d := cmp.Diff(want, recordsOf(t, n)); d != "" {
				t.Fatal(d)
			}
			if d := cmp.Diff(headerOf(b), headerOf(n)); d != "" {
				t.Fatal(d)
			}
			marked := tombstone && horizon != NoTimestamp
			if marked && !(n.HasDeleteHorizon() && n.BaseTimestamp() == horizon) || !marked && (n.HasDeleteHorizon() != b.HasDeleteHorizon() || n.BaseTimestamp() != b.BaseTimestamp()) {
				t.Fatalf("delete horizon %v %d after %v %d, tombstone %v", n.HasDeleteHorizon(), n.BaseTimestamp(), b.HasDeleteHorizon(), b.BaseTimestamp(), tombstone)
			}
			if len(want) == int(b.Count()) && !marked && !bytes.Equal(b, n) {
				t.Fatal("a batch without changes was written anew")
			}
			b = n
		}
	})
}

// TestEmptyBatchStandsForOffsetsAndSequences checks the batch that compaction leaves when
// no record is left.
func TestEmptyBatchStandsForOffsetsAndSequences(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := drawBatch(t)
		n := Batch(AppendEmpty(nil, b))
		if got := recordsOf(t, n); len(got) > 0 || len(n) != HeaderSize || n.MaxTimestamp() != b.MaxTimestamp() {
			t.Fatalf("%d bytes, %d records, time %d", len(n), len(got), n.MaxTimestamp())
		}
		if d := cmp.Diff(headerOf(b), headerOf(n)); d != "" {
			t.Fatal(d)
		}
	})
}

// FuzzRewrite rewrites batches of arbitrary bytes. What comes out is a batch that
// verifies, with the offset range of the one that went in.
func FuzzRewrite(f *testing.F) {
	addGolden(f, func(b []byte) { f.Add(b, uint8(2)) })
	var w Rewriter
	f.Fuzz(func(t *testing.T, data []byte, nth uint8) {
		b, err := Parse(bytes.Clone(data))
		if err != nil || b.LastOffsetDelta() < 0 || b.Count() < 0 || int64(b.Count()) > int64(b.LastOffsetDelta())+1 {
			return
		}
		out, err := w.Rewrite(nil, b, 1000, func(k Kept) bool { return k.Offset%int64(max(nth, 1)) != 0 })
		if err != nil || len(out) == 0 {
			return
		}
		n := Batch(out)
		if n.BaseOffset() != b.BaseOffset() || n.LastOffset() != b.LastOffset() || n.Count() > b.Count() {
			t.Fatalf("offsets %d to %d with %d records became %d to %d with %d", b.BaseOffset(), b.LastOffset(), b.Count(), n.BaseOffset(), n.LastOffset(), n.Count())
		}
		if err := n.Verify(); err != nil && !bytes.Equal(n, b) {
			t.Fatal(err)
		}
	})
}
