package wire

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// fullAndEmpty returns a batch with one record, and what compaction leaves of it.
func fullAndEmpty(t testing.TB) (full, empty []byte) {
	t.Helper()
	builder := record.NewBuilder(record.BuilderOptions{BaseOffset: 7})
	builder.Append(1000, []byte("k"), []byte("v"))
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	return b, record.AppendEmpty(nil, b)
}

// blockInMemory is a file like those of tiered storage.
type blockInMemory struct{ *memFile }

func (b blockInMemory) Content() []byte { return b.data }

// withoutEmpty returns what a consumer gets of data, which lies in the middle of a file.
func withoutEmpty(t testing.TB, data []byte, inMemory bool) []byte {
	t.Helper()
	file := &memFile{data: slices.Concat([]byte("before"), data, []byte("after"))}
	r := Range{File: file, Pos: int64(len("before")), Len: len(data)}
	if inMemory {
		r.File = blockInMemory{file}
	}
	found := FindEmptyBatches(r)
	var p Payload
	p.AppendWithoutEmpty(r, &found)
	out := payloadBytes(t, &p)
	if file.released != 1 {
		t.Errorf("the file was released %d times", file.released)
	}
	return out
}

func TestEmptyBatchesAreLeftOut(t *testing.T) {
	full, empty := fullAndEmpty(t)
	badChecksum := slices.Clone(empty)
	badChecksum[30] ^= 1
	badMagic := slices.Clone(full)
	badMagic[16] = 9
	for name, c := range map[string]struct{ log, want []byte }{
		"none":               {slices.Concat(full, full[:70]), slices.Concat(full, full[:70])},
		"everywhere":         {slices.Concat(empty, full, empty, empty, full, full, empty), slices.Concat(full, full, full)},
		"nothing else":       {slices.Concat(empty, empty, full[:65]), empty},
		"a damaged checksum": {slices.Concat(empty, badChecksum, full), slices.Concat(badChecksum, full)},
		"a damaged header":   {slices.Concat(empty, badMagic, full), slices.Concat(badMagic, full)},
		"too many ranges":    {bytes.Repeat(slices.Concat(full, empty), maxKeptRanges+5), bytes.Repeat(full, maxKeptRanges)},
	} {
		for _, inMemory := range []bool{false, true} {
			if got := withoutEmpty(t, c.log, inMemory); !bytes.Equal(got, c.want) {
				t.Errorf("%s, in memory %v: %d bytes are sent, want %d", name, inMemory, len(got), len(c.want))
			}
		}
	}
}

func FuzzFindEmptyBatches(f *testing.F) {
	full, empty := fullAndEmpty(f)
	f.Add(slices.Concat(empty, full, empty, full[:30]))
	f.Fuzz(func(t *testing.T, data []byte) {
		got := withoutEmpty(t, data, false)
		if len(got) > len(data) || len(got) == 0 && len(data) > 0 || !bytes.Equal(got, withoutEmpty(t, data, true)) {
			t.Errorf("%x is sent as %x", data, got)
		}
	})
}
