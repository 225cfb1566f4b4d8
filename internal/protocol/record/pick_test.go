package record

import (
	"errors"
	"math"
	"reflect"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit/allocs"
)

func TestPickHoldsOnlyTheWantedRecords(t *testing.T) {
	const count, wanted, large = 50_000, 49_990, 7
	for codec := None; codec <= Zstd; codec++ {
		builder := NewBuilder(BuilderOptions{Codec: codec, Level: LevelDefault})
		for i := range int64(count) {
			value := make([]byte, 100)
			if i == large {
				value = make([]byte, 70_000)
			}
			builder.Append(i, []byte("k"), value, Header{Key: "h", Value: []byte("v")})
		}
		b, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		var got []Record
		var errs []error
		pick := func() {
			got, errs = nil, nil
			for r, err := range b.Pick(1<<30, 1000, func(offset int64) bool { return offset == wanted || offset == large }) {
				got, errs = append(got, r), append(errs, err)
			}
		}
		most := math.MaxInt
		if codec == None || codec == Gzip { // the others have large windows, which come from pools that may be empty
			most = builder.SizeBytes() / 4
		}
		if used := allocs.Bytes(most, pick); used > most {
			t.Errorf("%s: %d bytes for one record of a batch of %d", codec, used, builder.SizeBytes())
		}
		want := []Record{{Offset: large}, {Offset: wanted, Timestamp: wanted, Key: []byte("k"), Value: make([]byte, 100), Headers: []Header{{"h", []byte("v")}}}}
		if !reflect.DeepEqual(got, want) || !errors.Is(errs[0], ErrTooLarge) || errs[1] != nil {
			t.Errorf("%s: %+v with %v", codec, got, errs)
		}
	}
}
