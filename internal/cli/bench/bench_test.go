package bench

import (
	"math/rand/v2"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestBatchesAreKafkaBatches checks that the broker's own validation accepts the batches.
func TestBatchesAreKafkaBatches(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, codec := range []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
		b, err := buildBatch(rng, 100, 16384, codec)
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := record.Parse(b.wire)
		if err != nil {
			t.Fatalf("%s: %v", codec, err)
		}
		if err := parsed.Verify(); err != nil {
			t.Errorf("%s: %v", codec, err)
		}
		n := int64(0)
		for r, err := range parsed.Records(1 << 20) {
			if err != nil || len(r.Value) != 100 || r.Offset != n {
				t.Fatalf("%s: record %d: %v %+v", codec, n, err, r)
			}
			n++
		}
		if n != b.records || parsed.Codec() != codec {
			t.Errorf("%s: %d records of %d, codec %v", codec, n, b.records, parsed.Codec())
		}
	}
}

func TestScanCountsWholeBatches(t *testing.T) {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: 10})
	b.Append(1, nil, []byte("a"))
	b.Append(1, nil, []byte("b"))
	one, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	data := append(append([]byte{}, one...), one[:20]...)
	records, size, after := scan(data, 11)
	if records != 2 || size != int64(len(one)) || after != 12 {
		t.Errorf("scan = %d, %d, %d", records, size, after)
	}
	if records, _, after := scan(data, 12); records != 0 || after != 12 {
		t.Errorf("a batch before the offset counts: %d, %d", records, after)
	}
}
