package compare

import (
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// entry is a record of a model log. Entries with the same batch share one.
type entry struct {
	offset, batch int64
	key, value    string // "" is a tombstone
	aborted       bool
}

type modelLog struct{ batches []Batch }

func (l *modelLog) Start() int64 { return 0 }

func (l *modelLog) Next() (Batch, error) {
	if len(l.batches) == 0 {
		return Batch{}, io.EOF
	}
	b := l.batches[0]
	l.batches = l.batches[1:]
	return b, nil
}

func batchesOf(entries []entry) (batches []Batch) {
	for len(entries) > 0 {
		first := entries[0]
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: first.batch})
		for ; len(entries) > 0 && entries[0].batch == first.batch; entries = entries[1:] {
			var value []byte
			if entries[0].value != "" {
				value = []byte(entries[0].value)
			}
			b.AppendWithOffset(entries[0].offset, 1, []byte(entries[0].key), value)
		}
		built, err := b.Build()
		if err != nil {
			panic(err)
		}
		batches = append(batches, Batch{Batch: built, Aborted: first.aborted})
	}
	return batches
}

// sideOf returns a log that is compared up to end, and has grown to stable since.
func sideOf(entries []entry, end, stable int64) Side {
	return Side{
		End: end, Stable: func() (int64, error) { return stable, nil },
		Open: func(first, end int64) Log {
			outside := func(b Batch) bool { return b.NextOffset() <= first || b.BaseOffset() >= end }
			return &modelLog{slices.DeleteFunc(batchesOf(entries), outside)}
		},
	}
}

func drawLog(t *rapid.T) (log []entry) {
	for range rapid.IntRange(1, 12).Draw(t, "batches") {
		base := int64(len(log))
		aborted := rapid.IntRange(0, 4).Draw(t, "aborted") == 0
		for i := range rapid.Int64Range(1, 4).Draw(t, "records") {
			e := entry{offset: base + i, batch: base, key: fmt.Sprint(rapid.IntRange(0, 9).Draw(t, "key")), aborted: aborted}
			if rapid.IntRange(0, 3).Draw(t, "value") > 0 {
				e.value = fmt.Sprint("v", e.offset)
			}
			log = append(log, e)
		}
	}
	return log
}

// compacted does what a cleaner may do to a log below some offset.
func compacted(t *rapid.T, log []entry) []entry {
	below := rapid.Int64Range(0, int64(len(log))).Draw(t, "cleaned below")
	dropsTombstones := rapid.Bool().Draw(t, "drops tombstones")
	return slices.DeleteFunc(slices.Clone(log), func(e entry) bool {
		replaces := func(later entry) bool { return later.key == e.key && !later.aborted }
		return e.offset < below &&
			(e.aborted || e.value == "" && dropsTombstones || slices.ContainsFunc(log[e.offset+1:below], replaces))
	})
}

func lastValues(log []entry) map[string]string {
	values := map[string]string{}
	for _, e := range log {
		if !e.aborted {
			values[e.key] = e.value
			if e.value == "" {
				delete(values, e.key)
			}
		}
	}
	return values
}

func mustCompare(t *rapid.T, o Options) Result {
	result, err := Partition(o)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestOneRecordThatIsRemovedOrChangedIsFoundAndNothingElse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := drawLog(t)
		end := int64(len(log))
		at := rapid.Int64Range(0, end-1).Draw(t, "offset")
		source := slices.Clone(log)
		want := Difference{Kind: rapid.SampledFrom([]Kind{Missing, Extra, Changed}).Draw(t, "kind"), First: at, Last: at, Records: 1}
		if log[at].aborted {
			want.Records = 0
		}
		switch want.Kind {
		case Missing:
			log = slices.Delete(log, int(at), int(at)+1)
		case Extra:
			source = slices.Delete(source, int(at), int(at)+1)
		default:
			log[at].value = "other"
		}
		got := mustCompare(t, Options{Source: sideOf(source, end, end), Copy: sideOf(log, end, end), Stable: end})
		if diff := cmp.Diff([]Difference{want}, got.Differences); diff != "" || got.Same != end-1 {
			t.Fatalf("%d of %d are the same\n%s", got.Same, end, diff)
		}
	})
}

// Both sides go on beyond the end of the comparison, and compact when they like.
func TestCompactionOnEitherSideIsNoDifference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := drawLog(t)
		stable := int64(len(log))
		ends := []int64{stable}
		for _, e := range log {
			ends = append(ends, e.batch)
		}
		end := rapid.SampledFrom(ends).Draw(t, "end")
		got := mustCompare(t, Options{
			Source: sideOf(compacted(t, log), end, stable), Copy: sideOf(compacted(t, log), end, stable),
			Verified: min(end, rapid.SampledFrom(ends).Draw(t, "verified")), Stable: end, Compacted: true,
			MaxKeys: rapid.IntRange(1, 12).Draw(t, "keys at once"),
		})
		if len(got.Differences) > 0 {
			t.Fatal(got.Differences)
		}
	})
}

// The record is lost above what was verified. Its key may have its other records below.
func TestACompactedCopyDiffersExactlyIfALastValueDoes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := drawLog(t)
		end := int64(len(log))
		lost := rapid.SampledFrom(log).Draw(t, "lost")
		source := compacted(t, log)
		copied := slices.Delete(slices.Clone(log), int(lost.offset), int(lost.offset)+1)
		got := mustCompare(t, Options{
			Source: sideOf(source, end, end), Copy: sideOf(copied, end, end), Verified: log[rapid.Int64Range(0, lost.offset).Draw(t, "verified")].batch,
			Stable: end, Compacted: true, MaxKeys: rapid.IntRange(1, 12).Draw(t, "keys at once"),
		})
		if same := cmp.Equal(lastValues(source), lastValues(copied)); same != (len(got.Differences) == 0) {
			t.Fatalf("the last values are %v and %v, and it found %v", lastValues(source), lastValues(copied), got.Differences)
		}
	})
}

// The source has removed the value at 0 and its tombstone at 2, which was never copied. Both tails are the same.
func TestAHoleInTheTailHasTheKeysBelowItCompared(t *testing.T) {
	source := []entry{{offset: 1, batch: 1, key: "kept", value: "a"}, {offset: 3, batch: 3, key: "new", value: "b"}}
	copied := append([]entry{{key: "deleted", value: "c"}}, source...)
	got, err := Partition(Options{
		Source: sideOf(source, 4, 4), Copy: sideOf(copied, 4, 4), Verified: 2, Stable: 4, Compacted: true, MaxKeys: 9,
	})
	if diff := cmp.Diff([]Difference{{Kind: KeyNotDeleted, Records: 1}}, got.Differences); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

func TestRecordsThatOnlyOneSideHasAbortedDiffer(t *testing.T) {
	source := []entry{{offset: 0, value: "a"}, {offset: 1, value: "b"}}
	copied := []entry{{offset: 0, value: "a", aborted: true}, {offset: 1, value: "b", aborted: true}}
	got, err := Partition(Options{Source: sideOf(source, 2, 2), Copy: sideOf(copied, 2, 2), Stable: 2})
	if diff := cmp.Diff([]Difference{{Kind: Visibility, Last: 1, Records: 2}}, got.Differences); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

func TestACopyMayLackARecordOnlyIfBothSidesAreCompacted(t *testing.T) {
	log := []entry{{offset: 0, key: "k", value: "a"}, {offset: 1, batch: 1, key: "k", value: "b"}}
	o := Options{Source: sideOf(log, 2, 2), Copy: sideOf(log[1:], 2, 2), Stable: 2, Compacted: true, OneKeepsAll: true, MaxKeys: 9}
	got, err := Partition(o)
	if diff := cmp.Diff([]Difference{{Kind: Missing, Records: 1}}, got.Differences); diff != "" || err != nil {
		t.Error(diff, err)
	}
	o.Source = sideOf(log[1:], 2, 2)
	o.Copy = sideOf(log, 2, 2)
	if got, err := Partition(o); len(got.Differences) > 0 || err != nil {
		t.Errorf("with a record that the source has compacted: %v, %v", got.Differences, err)
	}
}

func FuzzSplit(f *testing.F) {
	var data []byte
	for _, b := range batchesOf([]entry{{offset: 0, key: "k"}, {offset: 1, batch: 1, value: "v"}}) {
		data = append(data, b.Batch...)
	}
	f.Add(data, int64(0))
	f.Add(data[:len(data)-1], int64(1))
	f.Fuzz(func(t *testing.T, data []byte, first int64) {
		aborted := []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: -1}}
		batches, next, _ := Split(&kmsg.FetchResponseTopicPartition{RecordBatches: data, AbortedTransactions: aborted}, first)
		for _, b := range batches {
			if b.Verify() != nil || b.NextOffset() <= first {
				t.Fatalf("the batch at %d is damaged, or lies below %d", b.BaseOffset(), first)
			}
			first = b.NextOffset()
		}
		if next != first {
			t.Fatalf("it goes on at %d, and the last batch ends at %d", next, first)
		}
	})
}

// The source has lost the offsets from 1 on after they were verified, and has given them to other records.
func TestADifferenceInTheTailIsListedFromWhereItBegins(t *testing.T) {
	var source, copied []entry
	for offset := range int64(5) {
		source = append(source, entry{offset: offset, batch: offset, value: "other"})
		copied = append(copied, entry{offset: offset, batch: offset, value: "lost"})
	}
	source[0] = copied[0]
	got, err := Partition(Options{Source: sideOf(source, 5, 5), Copy: sideOf(copied, 5, 5), Verified: 5, Stable: 5})
	if diff := cmp.Diff([]Difference{{Kind: Changed, First: 1, Last: 4, Records: 4}}, got.Differences); diff != "" || err != nil {
		t.Error(diff, err)
	}
}
