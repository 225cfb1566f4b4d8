package cleaner

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit/allocs"
)

// A header takes two bytes in a batch and forty when it is decoded. A compressed batch of 13 KB
// can hold 60 million.
func TestLearningDecodesNoHeaders(t *testing.T) {
	builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	builder.Append(1, []byte("key"), nil, make([]record.Header, 500_000)...)
	built, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	const limit = 8 << 20
	var more bool
	got := allocs.Bytes(limit, func() {
		r := &Round{}
		r.UseMap(make([]byte, 4096), 0.9)
		more, err = r.Learn(built)
	})
	if !more || err != nil || got > limit {
		t.Errorf("Learn: %v, %v, and %d MiB allocated", more, err, got>>20)
	}
}
