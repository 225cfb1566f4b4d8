package record

import (
	"bytes"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestBatchesThatJavaCannotReadAreRefused(t *testing.T) {
	for _, odd := range testkit.OddBatches(t, 1) {
		want := kerrors.InvalidRecord
		if odd.Portable {
			want = kerrors.None
		}
		for _, target := range []Codec{CodecProducer, Gzip} {
			_, err := Validate(bytes.Clone(odd.Bytes), ValidateOptions{TargetCodec: target, Origin: OriginClient, ProduceVersion: 9, NowMs: 1})
			if kerrors.CodeOf(err) != want {
				t.Errorf("%s, stored as %v: %v, want %s", odd.Name, target, err, want.Name())
			}
		}
	}
}

// Logs that earlier releases wrote may hold such batches.
func TestStoredBatchesThatJavaCannotReadStayReadable(t *testing.T) {
	for _, odd := range testkit.OddBatches(t, 1) {
		read := 0
		for _, err := range Batch(odd.Bytes).Records(DefaultDecompressLimitBytes) {
			if err != nil {
				t.Fatalf("%s: %v", odd.Name, err)
			}
			read++
		}
		if read != testkit.OddBatchRecords {
			t.Errorf("%s: %d records", odd.Name, read)
		}
		if _, err := Validate(odd.Bytes, ValidateOptions{TargetCodec: CodecProducer, Origin: OriginReplication, NowMs: 1}); err != nil {
			t.Errorf("%s, from a leader: %v", odd.Name, err)
		}
	}
}

// FuzzPortable: the checks survive any bytes, and accept all that we write.
func FuzzPortable(f *testing.F) {
	for _, odd := range testkit.OddBatches(f, 1) {
		f.Add(uint8(Batch(odd.Bytes).Codec()), Batch(odd.Bytes).RecordBytes())
	}
	f.Fuzz(func(t *testing.T, id uint8, data []byte) {
		codec := Codec(id % uint8(Zstd+1))
		_ = checkPortable(codec, data)
		packed, err := Compress(nil, codec, LevelDefault, data)
		if err == nil {
			err = checkPortable(codec, packed)
		}
		if err != nil {
			t.Fatalf("%v: %v", codec, err)
		}
	})
}
